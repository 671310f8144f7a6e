/** Tests that an agent of the release b1ce8b26, which cannot restrict a port, opens none: not from a manager's word, and not from a later agent's files. */
import { join } from "node:path";
import test from "ava";
import { ask } from "../agent/mesh/ask.js";
import { SOURCE } from "../agent/mesh/web-mesh.js";
import { releasedBuild } from "../cluster/released-build.js";
import { running, withCluster } from "../cluster/with-cluster.js";

const RESTRICTED = [5432, 6000];
const OPEN = 8080;

test("a downgraded agent keeps restricted ports closed, and opens them again when it is upgraded", async (t) => {
  await withCluster(t, "pv", { hosts: ["host1", "host2"], clients: ["client"] }, async (cluster) => {
    const { address, namespace } = cluster.host("host2");
    const answers = async (from: string, to: string, port: number) =>
      (await ask(from, "tcp", to, port, 1, { patienceMs: 2000 }))[0]!.startsWith("db ");
    const fromOutside = (port: number) => answers(cluster.host("client").namespace, address, port);
    const untilLocal = async () => {
      for (const port of RESTRICTED)
        await cluster.until(`${port} answers`, () => answers(namespace, "127.0.0.1", port));
    };
    const ports = [`${OPEN}:80`, "127.0.0.1:5432:80", "published=6000,target=80,mode=host,host_ip=127.0.0.1"];
    cluster.control([
      ...["service", "create", "--quiet", "--update-monitor", "100ms", "--name", "db"],
      ...["--constraint", "node.hostname==host2", ...ports.flatMap((port) => ["--publish", port])],
      ...["--", process.execPath, join(SOURCE, "echo-server.mjs"), "db", "80"],
    ]);
    await untilLocal();
    const before = running(cluster, "db").map(({ id }) => id);

    await cluster.install("host2", releasedBuild());
    await cluster.until("the older agent has registered", () =>
      cluster.outcome(["net", "check"]).stderr.includes("db is not published on node host2"),
    );
    await cluster.until("the open port answers", () => fromOutside(OPEN));
    for (const port of RESTRICTED) {
      await cluster.until(`${port} is closed`, async () => !(await answers(namespace, "127.0.0.1", port)));
      t.false(await fromOutside(port), String(port));
    }

    await cluster.install("host2");
    await untilLocal();
    t.deepEqual(await Promise.all(RESTRICTED.map(fromOutside)), [false, false]);
    t.deepEqual(
      running(cluster, "db").map(({ id }) => id),
      before,
    );
  });
});
