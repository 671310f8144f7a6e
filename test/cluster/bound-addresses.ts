/** Servers that bind the address of their host name. `why` has to name just those that a real client cannot reach. */
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { type Fault, untilProblems } from "../monitoring/faults/fault.js";

const SERVER = `const host = process.argv[1];
for (const port of [8001, 8002]) {
  require("net").createServer((socket) => socket.on("error", () => {}).end("a")).listen(port, host);
  const udp = require("dgram").createSocket("udp4", (_, from) => udp.send("a", from.port, from.address)).bind(port, host);
}`;
/** Prints the ports that answer, once as many as expected have. */
const CLIENT = `const [host, base, expected] = process.argv.slice(1);
const found = new Set();
setInterval(() => {
  for (const at of [1, 2]) {
    const note = (protocol) => () => found.add(8000 + at + "/" + protocol);
    require("net").connect(+base + at, host).on("data", note("tcp")).on("error", () => {});
    require("dgram").createSocket("udp4", note("udp")).send("q", +base + at, host);
  }
}, 200);
setInterval(() => (found.size >= expected || process.uptime() > 30) && process.exit(console.log([...found].sort().join())), 500);`;

const ALL = ["8001/tcp", "8001/udp", "8002/tcp", "8002/udp"];
/** Port 8001 is on the routing mesh, and 8002 in host mode. */
const SERVERS = [
  { name: "overlay", base: 8100, ports: ALL, refused: ALL, flags: ["--network", "bound"] },
  { name: "mesh", base: 8200, ports: ALL, refused: ["8002/tcp"], flags: [] },
  { name: "bridge", base: 8300, ports: ALL.slice(2), refused: [], flags: [] },
];

function create(cluster: Cluster, { name, base, ports, flags }: (typeof SERVERS)[number]): void {
  const published = ports.map((port) => {
    const [target, protocol] = port.split("/");
    const mode = target === "8001" ? "ingress" : "host";
    return `--publish=published=${base + Number(target) - 8000},target=${target},protocol=${protocol},mode=${mode}`;
  });
  const command = ["sh", "-c", 'exec "$0" -e "$1" $(hostname -i)', process.execPath, SERVER];
  cluster.control(["service", "create", "--detach", "--name", name, ...flags, ...published, "--", ...command]);
}

export const BOUND_ADDRESSES: Fault = {
  name: "a server that binds $(hostname -i)",
  async cause(cluster) {
    cluster.control(["network", "create", "bound"]);
    for (const server of SERVERS) create(cluster, server);
  },
  problem: /^service overlay: .*connections are refused: .*does not listen on 0.0.0.0.* to a single address/,
  command: /^tsctl service inspect overlay$/,
  async helps(_, cluster, t) {
    for (const { name, base, ports, refused } of SERVERS) {
      await cluster.until(`${name} runs`, () => cluster.runningTasks(name) === 1);
      const answering = ports.filter((port) => !refused.includes(port));
      const words = [cluster.host("host1").address, base, answering.length].map(String);
      t.is(cluster.run("client", [process.execPath, "-e", CLIENT, ...words]).trim(), answering.join(), name);
      await untilProblems(cluster, `why names the refused ports of ${name}`, (all) => {
        const cause = all.find(({ subject }) => subject.name === name)?.cause ?? "";
        return ports.filter((port) => cause.includes(port)).join() === refused.join();
      });
    }
  },
};
