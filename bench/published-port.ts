/**
 * Measures the cost of the rules that separate connections to a published port, route replies back the way they came, and keep them out of the host's
 * conntrack table. The same cluster is measured alternately with and without them.
 */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { Cluster } from "../scripts/fabric/cluster.js";
import { inNamespaceCommand } from "../scripts/fabric/host-fabric.js";
import { type Figure, printFigures, spread } from "./table.js";
import { pairs } from "./traffic.js";

const PAIRS = 12;
const STREAM_PORT = "5201";
const CONNECTION_PORT = "5202";
const CONNECTIONS = join(import.meta.dirname, "new-connections.js");
/** Matches the measured rules by the keys in their comments. */
const RULES = /comment "(?:return\/zone|return\/note\/gateway|mesh\/back|tunnel\/untracked\/\w+)"/;

/** Runs a program in a namespace. @throws with the program's output when it fails */
function run(namespace: string, command: readonly string[], input = ""): string {
  const [program, ...args] = inNamespaceCommand(namespace, command);
  const { status, stdout, stderr } = spawnSync(program!, args, { encoding: "utf8", input });
  if (status !== 0) throw new Error(`${command.join(" ")}: ${stderr}`);
  return stdout;
}

/** The ruleset of a namespace, with and without the measured rules. */
class Rules {
  readonly #namespace: string;
  readonly #whole: string;

  constructor(namespace: string) {
    this.#namespace = namespace;
    this.#whole = run(namespace, ["nft", "list", "table", "ip", "tswarm"]);
  }

  set(isWhole: boolean): void {
    const lines = this.#whole.split("\n").filter((line) => isWhole || !RULES.test(line));
    run(this.#namespace, ["nft", "-f", "-"], `delete table ip tswarm\n${lines.join("\n")}`);
    const setting = "/proc/sys/net/ipv4/tcp_early_demux";
    if (this.#whole.includes("return/zone")) run(this.#namespace, ["tee", setting], isWhole ? "0" : "1");
  }
}

const cluster = await Cluster.start({
  tag: "bpp",
  hosts: ["host1", "host2"],
  clients: ["client"],
  isClientInLan: true,
});
try {
  const create = (name: string, port: string, ...command: readonly string[]) =>
    cluster.control([
      ...["service", "create", "--name", name, "--constraint", "node.hostname==host2", "--publish", `${port}:${port}`],
      ...["--", ...command],
    ]);
  create("stream", STREAM_PORT, "iperf3", "-s", "-p", STREAM_PORT);
  create("connections", CONNECTION_PORT, process.execPath, CONNECTIONS, "server", CONNECTION_PORT);
  const { address } = cluster.host("host1");
  const client = cluster.host("client").namespace;
  const namespaces = run(client, ["ls", "/run/netns"]).split("\n");
  const own = ["host1", "host2"].map((host) => cluster.nodeId(host).slice(0, 8));
  const sandboxes = namespaces.filter((name) => own.some((id) => name.startsWith(`tsw-${id}-sbx-`)));
  // Stop the daemons so that they do not restore the removed rules.
  for (const host of ["host1", "host2"]) await cluster.stopDaemon(host);
  const rules = [...cluster.hosts.map(({ namespace }) => namespace), ...sandboxes].map((name) => new Rules(name));

  const measured = (isWhole: boolean, measure: () => number) => async () => {
    for (const one of rules) one.set(isWhole);
    return measure();
  };
  const stream = () => {
    const report = JSON.parse(run(client, ["iperf3", "-c", address, "-p", STREAM_PORT, "-t", "2", "-J"])) as {
      readonly end: { readonly sum_received: { readonly bits_per_second: number } };
    };
    return report.end.sum_received.bits_per_second / 1e9;
  };
  const connections = () =>
    Number(run(client, [process.execPath, CONNECTIONS, "client", CONNECTION_PORT, address, "2"]));
  const figures: Figure[] = [];
  for (const [what, measure] of [
    ["Gbit/s of one stream", stream],
    ["new connections a second", connections],
  ] as const) {
    const { first, second, percent } = await pairs(PAIRS, measured(true, measure), measured(false, measure));
    figures.push({ what, value: spread(first), beside: `without the rules ${spread(second)}` });
    figures.push({ what: "of that, in each pair, %", value: spread(percent), beside: "target ≥ 97" });
  }
  for (const one of rules) one.set(true);
  printFigures(figures);
} finally {
  await cluster.remove();
}
