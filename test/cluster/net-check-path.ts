/** Steps for `tsctl net check FROM TO:PORT`, on a cluster of three hosts whose global service web is on the network shop. */
import type { ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import type { checksJson } from "../../src/cli/net/path/render.js";
import { running } from "./with-cluster.js";

/** It ends when it gets data, and has a port for each way of listening wrongly. Nothing accepts on the last. */
const DB = `
  const net = require("net");
  const listen = (options) => net.createServer((socket) => socket.on("data", () => process.exit(1))).listen(options);
  listen({ port: 5433, host: "127.0.0.1" });
  require("dgram").createSocket("udp4").bind(5434);
  const stuck = () => {
    require("net").createServer().listen({ port: 5435, host: "0.0.0.0", backlog: 1 }, () => {
      require("worker_threads").parentPort.postMessage("");
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
    });
  };
  new (require("worker_threads").Worker)("(" + stuck + ")()", { eval: true }).on("message", () => {
    for (const _ of [1, 2, 3]) net.connect(5435, "127.0.0.1").on("error", () => {});
    listen({ port: 5432, host: "0.0.0.0" });
  });`;

/** Returns the exit status, and the last step of the first caller. */
export async function lastStep(cluster: Cluster, from: string, to: string): Promise<string> {
  const { status, stdout, stderr } = await cluster.outcomeMeanwhile(["net", "check", from, to, "--format", "json"]);
  if (stdout === "") return `${status} ${stderr}`;
  const { step, result, found } = (JSON.parse(stdout) as { checks: ReturnType<typeof checksJson> }).checks[0]!.steps.at(
    -1,
  )!;
  return `${status} ${step} ${result}: ${found}`;
}

export async function checkConnections(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const create = ["service", "create", "--detach", "--name", "db", "--network", "shop"];
  cluster.control([...create, "--constraint", "node.hostname==host2", "--", process.execPath, "-e", DB]);
  const last = (to: string) => lastStep(cluster, "web.host1", to);
  const works = "0 listener ok: db.1 listens on 0.0.0.0:5432";
  await cluster.until("web reaches db", async () => (await last("db:5432")) === works);
  const [before] = running(cluster, "db");
  const causes = {
    "db:5433": "1 listener failed: db.1 listens only on 127.0.0.1:5433, which no other task can reach",
    "tasks.db:5434": "1 listener failed: db.1 listens on port 5434 for UDP only",
    "db:5435": "1 listener failed: the backlog of db.1 on port 5435 is full: 2 connections wait to be accepted",
    "tasks.wbe:80": "1 name failed: no service is called wbe; the nearest name is web",
    "web:8080":
      "1 listener failed: 8080 is the published port, which is open only on the nodes' addresses; between tasks the port is 80",
  };
  t.deepEqual(await Promise.all(Object.keys(causes).map(last)), Object.values(causes));
  t.deepEqual(running(cluster, "db"), [before!]);
  t.regex(
    cluster.control(["events", "--until", "0s", "--since", "1h"]),
    /task check .*a network check \(tsctl net check\) was started in task web\.\S+ on host1/,
  );
  cluster.control(["service", "rm", "db"]);
}
