/** Tests that an agent of the previous release opens no restricted port: not from a later manager's word, and not from a later agent's files. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { ask } from "../agent/mesh/ask.js";
import { SOURCE } from "../agent/mesh/web-mesh.js";
import { releasedBuild } from "../cluster/released-build.js";
import { running, withCluster } from "../cluster/with-cluster.js";

const RESTRICTED = [5432, 6000];
const OPEN = 8080;

test("restricted ports stay restricted on an agent that is upgraded, and taken back", async (t) => {
  const build = releasedBuild();
  await withCluster(t, "pv", { hosts: ["host1", "host2"], clients: ["client"], build }, async (cluster) => {
    await cluster.install("host1");
    await cluster.untilReady();
    const { address, namespace } = cluster.host("host2");
    const answers = async (from: string, to: string, port: number) =>
      (await ask(from, "tcp", to, port, 1, { patienceMs: 2000 }))[0]!.startsWith("db ");
    const fromOutside = (port: number) => answers(cluster.host("client").namespace, address, port);
    const assertRestricted = async () => {
      await cluster.until("the open port answers", () => fromOutside(OPEN));
      for (const port of RESTRICTED)
        await cluster.until(`${port} answers`, () => answers(namespace, "127.0.0.1", port));
      t.deepEqual(await Promise.all(RESTRICTED.map(fromOutside)), [false, false]);
    };
    const ports = [`${OPEN}:80`, "127.0.0.1:5432:80", "published=6000,target=80,mode=host,host_ip=127.0.0.1"];
    cluster.control([
      ...["service", "create", "--quiet", "--update-monitor", "100ms", "--name", "db"],
      ...["--constraint", "node.hostname==host2", ...ports.flatMap((port) => ["--publish", port])],
      ...["--", process.execPath, join(SOURCE, "echo-server.mjs"), "db", "80"],
    ]);
    await assertRestricted();
    const taskIds = () => running(cluster, "db").map(({ id }) => id);
    const before = taskIds();

    for (const next of [undefined, build]) {
      const sessions = () =>
        readFileSync(join(cluster.directory, "host2.log"), "utf8").match(
          /session \w+ with the dispatcher is established/g,
        )!.length;
      const known = sessions();
      await cluster.install("host2", next);
      await cluster.until("the agent has a session", () => sessions() > known);
      await assertRestricted();
    }
    t.deepEqual(taskIds(), before);
  });
});
