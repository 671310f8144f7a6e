/** A whole cluster whose load balancer is IPVS. It runs in User-Mode Linux, since many kernels lack IPVS. */
import type { Socket } from "node:net";
import { setTimeout as wait } from "node:timers/promises";
import test, { type ExecutionContext } from "ava";
import { connectTcp, openNamespace } from "../../netns/index.js";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { inUserModeLinux } from "../bed/in-user-mode-linux.js";
import { virtualIp } from "../deployments/request-load.js";
import {
  FRESH_HOSTS,
  formIpvsCluster,
  ingressSandbox,
  PATIENT,
  runInSandbox,
  sandboxOn,
  untilCarried,
} from "./ipvs-hosts.js";
import { ask, Rotation } from "./rotation.js";
import { running } from "./with-cluster.js";

const H1 = "host1";
const H2 = "host2";
/** Each host costs over a minute of processor time in that machine. */
const ALL = [H1, H2];
const REQUEST_INTERVAL_MS = 500;

/** Sends two requests on each connection, so that one is always open. @returns the answering hosts, and the errors */
async function askUntil(end: AbortSignal, connect: () => Socket): Promise<readonly string[]> {
  const answers: string[] = [];
  while (!end.aborted) {
    const socket = connect();
    answers.push(await ask(socket));
    await wait(REQUEST_INTERVAL_MS);
    answers.push(socket.writable ? await ask(socket) : "closed");
    socket.destroy();
  }
  return answers;
}

async function checkUpdate(t: ExecutionContext, cluster: Cluster, web: Rotation): Promise<void> {
  using caller = openNamespace(sandboxOn(cluster, "caller", H1));
  const address = virtualIp(cluster, "web");
  const old = running(cluster, "web").map(({ id }) => id);
  const ways = [...ALL.map((host) => () => web.connectTo(host)), () => connectTcp(caller, { address, port: 80 })];
  const end = new AbortController();
  const loads = Promise.all(ways.map((connect) => askUntil(end.signal, connect)));
  const update = await cluster.outcomeMeanwhile(["service", "update", "--quiet", "--force", ...PATIENT, "web"]);
  end.abort();
  for (const answers of await loads) t.deepEqual([...new Set(answers)].sort(), ALL);
  t.is(update.status, 0, update.stderr);
  t.is(running(cluster, "web").filter(({ id }) => !old.includes(id)).length, ALL.length);
  web.findTasks();
}

async function checkRepair(t: ExecutionContext, cluster: Cluster, web: Rotation): Promise<void> {
  const sandboxesOf = (host: string) => [ingressSandbox(cluster, host), sandboxOn(cluster, "web", host)];
  for (const sandbox of sandboxesOf(H2)) runInSandbox(sandbox, "ipvsadm", "--clear");
  for (const sandbox of sandboxesOf(H1)) runInSandbox(sandbox, "iptables", "-t", "mangle", "--flush");
  await web.until(ALL, ALL);
  for (const sandbox of ALL.flatMap(sandboxesOf)) await untilCarried(cluster, sandbox, ALL.length);
  t.regex(runInSandbox(ingressSandbox(cluster, H2), "ipvsadm", "-ln"), /^FWM +\d+ rr.*\n( +-> .* Masq .*\n){2}/m);
  await cluster.until("no drift is left", () => {
    return cluster.outcome(["net", "inspect", "web", "--exit-code", ...PATIENT]).status === 0;
  });
}

inUserModeLinux(import.meta.filename, () => {
  test("fwmark services carry a published port and a virtual IP through an update, drift and a dead host", async (t) => {
    const cluster = await Cluster.start({ ...FRESH_HOSTS, tag: "ipvs", hosts: ALL });
    try {
      await formIpvsCluster(cluster);
      cluster.control(["network", "create", "shop", ...PATIENT]);
      const caller = ["--name", "caller", "--network", "shop", "--constraint", `node.hostname==${H1}`];
      cluster.control(["service", "create", ...caller, ...PATIENT, "--", "sleep", "infinity"]);
      const web = new Rotation(cluster, ["--publish", "8080:80", ...PATIENT]);
      await web.until(ALL, ALL);
      await checkUpdate(t, cluster, web);
      await checkRepair(t, cluster, web);

      // A node avoids a dead host without the manager's help.
      cluster.pauseManager(H1);
      await cluster.powerOff(H2);
      await web.until([H1], [H1]);
    } catch (error) {
      t.log(cluster.logs());
      throw error;
    } finally {
      // All else goes with the machine.
      for (const host of ALL) await cluster.powerOff(host);
    }
  });
});
