/** Tests that load balancers and DNS leave dead tasks and unreachable nodes, with both drivers. The manager is frozen meanwhile, so it cannot help. */

import type { ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { VXLAN_PORT } from "../../scripts/fabric/host-fabric.js";
import { passed } from "../../scripts/fabric/poll.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { missingProbe } from "../kernel/probes.js";
import { ask, Rotation } from "./rotation.js";
import { withCluster } from "./with-cluster.js";

const H1 = "host1";
const H2 = "host2";
const H3 = "host3";
const ALL = [H1, H2, H3];
/** Twice as long as it takes to find a dead node. */
const NOTICE_MS = 1700;

/** Turns the preference on, replaces all tasks under load, and turns it off. */
async function preferSameNode(t: ExecutionContext, cluster: Cluster, rotation: Rotation): Promise<void> {
  const update = (flags: string) => cluster.outcomeMeanwhile(`service update --verify 0s ${flags} web`.split(" "));
  const held = await rotation.hold(H1, H3);
  t.like(await update("--load-balancer-prefer same-node"), { status: 0 });
  for (const host of ALL) await rotation.until([host], [host], ALL.length);
  t.is(await ask(held), H3, "a task that is not preferred keeps its connections");
  held.destroy();
  await cluster.until("net inspect shows a task that is not preferred", () =>
    / 0 +\d+ +not preferred$/m.test(cluster.outcome(["net", "inspect", "shop"]).stdout),
  );

  let isUpdating = true;
  const updated = update("--force --update-monitor 100ms").finally(() => (isUpdating = false));
  const answers = new Set<string>();
  while (isUpdating) {
    const socket = rotation.connectTo(H1);
    answers.add(await ask(socket));
    socket.destroy();
  }
  t.like(await updated, { status: 0 });
  t.deepEqual(
    [...answers].filter((one) => !ALL.includes(one)),
    [],
    "no connection fails while the own task is replaced",
  );
  rotation.findTasks();
  await rotation.until([H1], [H1], ALL.length);
  t.like(await update("--load-balancer-prefer any-node"), { status: 0 });
  await rotation.until(ALL, ALL);
}

for (const driver of ["nftables", "ipvs"] as const) {
  kernelTest.serial(
    `with ${driver}, new connections avoid a closed tunnel, a dead task and a host without power, but not a frozen agent`,
    { needs: [driver, "vxlan"], long: driver === "ipvs" },
    async (t) => {
      const setting = { hosts: ALL, clients: ["client"], daemonArguments: ["--load-balancer", driver] };
      await withCluster(t, "fo", { ...setting, timeoutMs: 120_000 }, async (cluster) => {
        cluster.control(["network", "create", "shop"]);
        const rotation = new Rotation(cluster);
        await rotation.until(ALL, ALL);
        await preferSameNode(t, cluster, rotation);
        const held = await rotation.hold(H1, H3);
        t.teardown(() => void held.destroy());
        const waiting = await rotation.hold(H1, H3, "connectFrom");
        t.teardown(() => void waiting.destroy());
        cluster.pauseManager(H1);

        process.kill(cluster.pid(H3), "SIGSTOP");
        try {
          await passed(NOTICE_MS);
          await rotation.until([H1, H2], ALL);
        } finally {
          process.kill(cluster.pid(H3), "SIGCONT");
        }

        const open = cluster.block(H3, { port: VXLAN_PORT, direction: "in" });
        const early = ALL.map(() => rotation.connectTo(H1));
        const answers = await Promise.all(early.map((socket) => ask(socket)));
        for (const socket of early) socket.destroy();
        t.deepEqual([...new Set(answers)].sort(), [H1, H2], "the SYN that went to host3 is repeated to another host");
        await rotation.until([H1, H2], [H1, H2]);
        await rotation.until([H3], [H3]);
        open();
        await rotation.until(ALL, ALL);
        t.is(await ask(held), H3, "an established connection outlives the outage");
        t.is(await ask(waiting), H3, "so does one to the virtual IP");

        rotation.kill(H2);
        await rotation.until([H1, H3], [H1, H3]);
        await cluster.install(H3);
        await rotation.until([H3], [H1, H3]);

        await cluster.powerOff(H3);
        await rotation.until([H1], [H1]);
        t.false(waiting.destroyed, "a task that is only unreachable keeps its connections");

        cluster.continueManager(H1);
        await cluster.until("host3 is down", () => /host3 +Down/.test(cluster.outcome(["node", "ls"]).stdout));
        t.is(await ask(held), "ECONNRESET");
        if (missingProbe(["ending-sockets"])) return;
        await cluster.until("a caller that sends nothing has lost its connection", () => waiting.destroyed);
        t.like(waiting.errored, { code: "ECONNABORTED" });
      });
    },
  );
}
