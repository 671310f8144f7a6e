import test from "ava";
import { Network, type Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { PortConfig_PublishMode as PublishMode } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { describe } from "../../../src/diagnosis/explain/describe.js";
import { PREDEFINED_LABEL } from "../../../src/model/network/node-local-networks.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { AGENT_LABELS } from "../../agent-labels.js";
import { NOW_MS, node, service, task } from "../sample-cluster.js";

const current = (name: string) => node(name, {}, { ...AGENT_LABELS, "tswarm.addresses": "eth0=2001:db8::1,lo=::1" });
const docker = (name: string) => node(name, { description: { engine: { engineVersion: "28.5.2" } } });
const many = (count: number) => Array.from({ length: count }, (_, index) => current(`h${index + 1}`));
const BRIDGE = Network.fromPartial({
  spec: { annotations: { name: "bridge", labels: { [PREDEFINED_LABEL]: "true" } } },
});
const NAT =
  "all clients of port 25 appear to its tasks with an internal address instead of their own, since the routing mesh needs source NAT";
const ENGINE =
  "IPv6 clients of port 26 appear to its tasks with an internal address instead of their own, where Docker's own proxy accepts them: h1";

const CASES: readonly (readonly [
  title: string,
  nodes: readonly Node[],
  texts: readonly string[],
  network?: Network,
])[] = [
  ["512 nodes", many(512), []],
  ["513 nodes", many(513), [`${NAT} in a cluster of more than 512 nodes`]],
  ["a node of Docker", [current("h1"), docker("h2")], [`${NAT} while the cluster has nodes of Docker: h2`]],
  ["a task on a node of Docker", [docker("h1")], [`${NAT} while the cluster has nodes of Docker: h1`, ENGINE]],
  ["the network bridge", [current("h1")], [ENGINE], BRIDGE],
];

for (const [title, nodes, texts, network] of CASES) {
  test(`which clients look like neighbours: ${title}`, (t) => {
    const ports = [{ publishedPort: 25 }, { publishedPort: 26, publishMode: PublishMode.HOST }];
    const mail = service("mail", {}, { endpoint: { ports } });
    const networks = network ? [{ network, addresses: [], aliases: [], driverAttachmentOpts: {} }] : [];
    const snapshot = snapshotOf({ nodes, services: [mail], tasks: [{ ...task(mail), networks }] });
    const { findings } = describe(snapshot, { kind: "service", id: mail.id }, NOW_MS);
    t.deepEqual(
      findings.flatMap(({ source, text }) => (source === "data plane" ? text : [])),
      [...texts],
    );
  });
}
