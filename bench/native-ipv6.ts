/** Measures a native IPv6 port beside the same port over IPv4. A client connects to host 1, and the task runs on host 2. */
import { join } from "node:path";
import { Cluster } from "../scripts/fabric/cluster.js";
import { type Figure, printFigures, spread } from "./table.js";
import { type Path, pairs, Traffic } from "./traffic.js";

const PAIRS = 12;
const CONNECTION_PORT = "5202";
const CONNECTIONS = join(import.meta.dirname, "new-connections.js");

const cluster = await Cluster.start({
  tag: "bn6",
  hosts: ["host1", "host2"],
  clients: ["client"],
  isClientInLan: true,
});
try {
  for (const [index, host] of ["host1", "client"].entries()) {
    cluster.run(host, ["ip", "address", "add", `2001:db8::${index + 1}/64`, "dev", "eth0", "nodad"]);
  }
  const create = (name: string, port: string, ...command: readonly string[]) =>
    cluster.control([
      ...["service", "create", "--name", name, "--constraint", "node.hostname==host2", "--publish", `${port}:${port}`],
      ...["--label", "tswarm.ports.ipv6=native", "--", ...command],
    ]);
  create("stream", "5201", "iperf3", "-s");
  create("connections", CONNECTION_PORT, process.execPath, CONNECTIONS, "server", CONNECTION_PORT);
  const client = cluster.host("client").namespace;
  const [six, four] = ["2001:db8::1", cluster.host("host1").address].map((address) => ({ client, address }));
  const stream = (path: Path) => new Traffic().throughput(path);
  const connections = async ({ address }: Path) =>
    Number(cluster.run("client", [process.execPath, CONNECTIONS, "client", CONNECTION_PORT, address, "2"]));
  const figures: Figure[] = [];
  for (const [what, measure, target] of [
    ["Gbit/s of one stream", stream, 95],
    ["new connections a second", connections, 90],
  ] as const) {
    const { first, second, percent } = await pairs(
      PAIRS,
      () => measure(six!),
      () => measure(four!),
    );
    figures.push({ what, value: spread(first), beside: `over IPv4 ${spread(second)}` });
    figures.push({ what: "of that, in each pair, %", value: spread(percent), beside: `target ≥ ${target}` });
  }
  printFigures(figures);
} finally {
  await cluster.remove();
}
