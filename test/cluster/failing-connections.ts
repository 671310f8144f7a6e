/** Stages five ordinary faults of connections between tasks that run well, and asks for their causes. */
import { once } from "node:events";
import type { ExecutionContext } from "ava";
import { type Cluster, CONTROL } from "../../scripts/fabric/cluster.js";

const SERVERS = `
  net.createServer((socket) => socket.destroy()).listen(5432);
  net.createServer().listen(6379, "127.0.0.1");`;
/** Never accepts, because its thread waits. */
const STUCK = `net.createServer().listen({ port: 5672, backlog: 2 }, () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0));`;

function caller(ends: readonly string[]): string {
  return `setInterval(() => {
    for (const [host, port] of ${JSON.stringify(ends.map((end) => end.split(":")))}) {
      const socket = net.connect(port, host).on("error", () => {}).resume();
      setTimeout(() => socket.destroy(), 3000);
    }
  }, 300);`;
}

export async function failingConnections(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const outside = `${cluster.host("client").address}:4443`;
  const create = (name: string, host: string, script: string): string =>
    cluster.control([
      ...["service", "create", "--detach", "--name", name, "--network", "faults"],
      ...["--constraint", `node.hostname==${host}`, "--", process.execPath, "-e", script],
    ]);
  const untilShown = async (args: readonly string[], patterns: readonly RegExp[]): Promise<void> => {
    let text = "";
    const isShown = (): boolean => {
      text = cluster.control(args);
      return patterns.every((pattern) => pattern.test(text.replace(/\s+/g, " ")));
    };
    await cluster.until(`${args.join(" ")} shows ${patterns.join(", ")}`, isShown).finally(() => t.log(text));
  };
  cluster.control(["network", "create", "faults"]);
  cluster.run("client", [
    "nft",
    "table inet faults { chain in { type filter hook input priority 0; tcp dport 4443 drop; }; }",
  ]);
  try {
    create("db", "host2", SERVERS);
    create("queue", "host3", STUCK);
    create("web", "host1", caller(["db:5432", "db:5433", "db:6379", "dbb:5432", outside]));
    create("worker", "host1", caller(["queue:5672"]));
    await untilShown(
      ["why", "web"],
      [
        /connections to db:5433 are refused Cause: nothing listens on port 5433 of db/,
        /db listens only on 127\.0\.0\.1:6379/,
        /the name dbb is not found Cause: .*Did you mean db\?/,
        new RegExp(`connections to ${outside} get no answer`),
      ],
    );
    await untilShown(
      ["why", "worker.1"],
      [/service queue, which it calls, drops connections to port 5672 Cause: .* backlog of 2 has overflowed/],
    );
    await untilShown(
      ["net", "inspect", "db"],
      [
        /^db has a problem: connections from web to db:\d+ are refused\. .* Service db .* LISTENS ON .* \[::\]:5432 1\/1/,
        /web 5433\/tcp 0 0 \d+ refused/,
        /no drift $/,
      ],
    );
    t.notRegex(cluster.control(["why"]), /dbb|refused|backlog/, "they are no problems of the cluster");
    await watch(t, cluster, outside);
    cluster.control(["service", "rm", "db", "queue", "web", "worker"]);
    cluster.control(["network", "rm", "faults"]);
  } finally {
    cluster.run("client", ["nft", "delete table inet faults"]);
  }
}

async function watch(t: ExecutionContext, cluster: Cluster, outside: string): Promise<void> {
  const command = [process.execPath, CONTROL, "-s", cluster.socketOf("host1"), "net", "inspect", "web", "--watch"];
  const child = cluster.spawn("host1", command);
  const ended = once(child, "exit");
  let text = "";
  child.stdout!.on("data", (bytes: Buffer) => {
    text += bytes.toString();
  });
  const lines = ["db:5432  connected", "db:5433  refused", "dbb  name not found", `${outside}  unanswered`];
  try {
    await cluster.until("each outcome is printed", () => lines.every((line) => text.includes(`  web.1 -> ${line}\n`)));
  } finally {
    t.log(text.split("\n", 20).join("\n"));
    child.kill("SIGINT");
  }
  t.deepEqual(await ended, [130, null]);
}
