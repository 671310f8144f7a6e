/** A swarm of one host moves by an import of Docker's state, and returns to that state. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { describeStep, stepsOf } from "../../src/migrate/move/steps.js";
import { IMAGE, MovingHosts } from "./moving-hosts.js";
import { withHosts } from "./with-hosts.js";

for (const flags of [[], ["--autolock"]]) {
  test.serial(`the only host moves there and back, also when killed: swarm init ${flags.join(" ")}`, (t) =>
    withHosts(t, "oh", { hosts: ["m"] }, async (cluster, swarm) => {
      const hosts = new MovingHosts(cluster, swarm);
      // Only tswarmd could tell that the host has not moved.
      t.like(await hosts.migrate("m", ["status"]), { status: 1 });
      await swarm.form(["m"], [], ...flags);
      await hosts.prepare();
      await swarm.docker("m", ["secret", "create", "password", "-"], "correct horse");
      await hosts.createService("m", "reader", "--secret", "password", "--mount", "type=tmpfs,target=/data");
      await hosts.exec("m", "db", "echo kept >/data/row");
      const facts = async () => ({
        nodes: await hosts.nodes("m"),
        token: await hosts.docker("m", "swarm", "join-token", "--quiet", "manager"),
        unlockKey: flags.length > 0 && (await hosts.docker("m", "swarm", "unlock-key", "--quiet")),
        data: await hosts.exec("m", "reader", "cat /run/secrets/password; wget -qO- http://db/row"),
      });
      const before = await facts();
      t.is(before.data, "correct horsekept");
      const finish = async (...args: string[]) => {
        const { status, output } = await hosts.migrate("m", [...args, "--yes"]);
        if (status !== 0) throw new Error(output);
        t.is((await swarm.nodeId("m")) === "", args[0] === "host");
        t.deepEqual(await facts(), before);
      };
      const outline = { goal: "tswarm", isOnlyHost: true, wasManager: true } as const;
      const killed = stepsOf(outline).map((step) => ({ signalAt: `${describeStep(step, outline)} ...` }));
      for (const at of killed) {
        await hosts.migrate("m", ["host", "--yes"], at);
        await finish("back");
      }
      for (const at of killed) await hosts.migrate("m", ["host", "--yes"], at);
      await finish("host");

      await hosts.docker("m", "network", "create", "--driver", "overlay", "later");
      const refused = await hosts.migrate("m", ["back", "--yes"]);
      t.is(refused.status, 1);
      t.regex(
        refused.output.replace(/\s+/g, " "),
        /loses the changes to network later To accept that, add --discard-changes/,
      );
      await finish("back", "--discard-changes");
    }),
  );
}

test.serial("the only host returns after deployments of an unchanged file, and not after a changed one", (t) =>
  withHosts(t, "od", { hosts: ["m"] }, async (cluster, swarm) => {
    const hosts = new MovingHosts(cluster, swarm);
    await swarm.form(["m"], []);
    await hosts.prepare();
    const file = join(cluster.directory, "compose.yaml");
    const write = (level: string) => {
      const healthcheck = { test: ["CMD", "true"], interval: "1s" };
      const deploy = {
        endpoint_mode: "dnsrr",
        resources: { limits: { memory: "64M" } },
        update_config: { delay: "1s" },
      };
      const web = { image: IMAGE, environment: { LEVEL: level }, volumes: ["pages:/data"], healthcheck, deploy };
      const services = { web: { ...web, secrets: ["key"] } };
      const stack = { version: "3.8", services, volumes: { pages: {} }, secrets: { key: { file: hosts.tokenFile } } };
      writeFileSync(file, JSON.stringify(stack));
    };
    const deploy = ["stack", "deploy", "--compose-file", file, "shop"];
    write("info");
    await hosts.docker("m", ...deploy);
    t.like(await hosts.migrate("m", ["host", "--yes"]), { status: 0 });
    const check = async () => (await hosts.migrate("m", ["check", "--back"])).output.replace(/\s+/g, " ");
    await hosts.docker("m", ...deploy);
    t.notRegex(await check(), /loses the changes/);
    write("debug");
    await hosts.docker("m", ...deploy);
    t.regex(await check(), /loses the changes to service shop_web To accept that, add --discard-changes/);
    write("info");
    t.like(await cluster.outcomeMeanwhile(deploy, "m"), { status: 0 });
    const { status, output } = await hosts.migrate("m", ["back", "--yes"]);
    t.is(status, 0, output);
  }),
);

test.serial("a host with its own docker_gwbridge stays within that subnet, and returns to it", (t) =>
  withHosts(t, "og", { hosts: ["m"] }, async (cluster, swarm) => {
    const hosts = new MovingHosts(cluster, swarm);
    const options = ["bridge.name=docker_gwbridge", "driver.mtu=1400"].map((one) => `--opt=com.docker.network.${one}`);
    await swarm.docker("m", ["network", "create", "--subnet", "10.11.0.0/24", ...options, "docker_gwbridge"]);
    await swarm.form(["m"], []);
    await hosts.prepare();
    const ping = `ping -c 1 ${cluster.host("m").address} >/dev/null && ip route`;
    const { status, output } = await hosts.migrate("m", ["host", "--yes"]);
    t.is(status, 0, output);
    t.regex(output.replace(/\s+/g, " "), /do not apply to tswarm's bridge tswarm0: com.docker.network.driver.mtu=1400/);
    t.regex(await hosts.exec("m", "db", ping), /default via 10.11.0.129 /);
    t.like(await hosts.migrate("m", ["back", "--yes"]), { status: 0 });
    t.regex(await hosts.exec("m", "db", ping), /default via 10.11.0.1 /);
  }),
);
