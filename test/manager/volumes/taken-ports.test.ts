/** Tests which new ports the leader refuses, when programs and containers listen on node b. */
import test from "ava";
import { Network, Node, Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { FindUsersResponse } from "../../../src/api/generated/tswarm/v1/volumes.js";
import { type Circumstances, claimsOf, findingsOf } from "../../../src/manager/features/storage/standalone/findings.js";
import { STACK_LABEL } from "../../../src/model/labels/stack-labels.js";
import { PREDEFINED_LABEL } from "../../../src/model/network/node-local-networks.js";
import { MemoryProposer } from "../../../src/store/proposer.js";
import { Store } from "../../../src/store/store.js";
import { ManualClock } from "../manual-clock.js";
import { on, type SpecDraft, specOf } from "./volume-world.js";

const SOCKETS = ["22/tcp 0.0.0.0", "25/tcp 0.0.0.0", "5432/tcp 127.0.0.1", "53/udp 10.9.0.1", "81/tcp ::"];
const ANSWER = FindUsersResponse.fromPartial({
  sockets: { all: SOCKETS.map((text) => ({ port: text.split(" ")[0]!, address: text.split(" ")[1]! })) },
  containers: [{ name: "old", project: "shop", ports: [{ port: "8080/tcp", address: "127.0.0.1" }] }],
});
const HOST_NETWORK = Network.fromPartial({
  id: "host",
  spec: { annotations: { name: "host", labels: { [PREDEFINED_LABEL]: "true" } } },
});

interface PortDraft extends SpecDraft {
  readonly address?: string;
  readonly protocol?: Protocol;
  readonly publishMode?: PublishMode;
}

function port(publishedPort: number, { address, protocol, publishMode, labels, ...rest }: PortDraft = {}): SpecDraft {
  return {
    endpoint: { ports: [{ publishedPort, targetPort: 80, protocol, publishMode }] },
    labels: { ...labels, ...(address && { "tswarm.publish-on": `${address}:${publishedPort}` }) },
    ...rest,
  };
}

const IN_HOST_MODE = { publishMode: PublishMode.HOST };
const IN_STACK = { labels: { [STACK_LABEL]: "shop" } };
const ON_HOST_NETWORK = { task: { networks: [{ target: "host" }] } };
const REFUSED = /^refused: port \S+ would take the connections of /;
const NOTHING = /^$/;

interface Setting extends Partial<Circumstances> {
  readonly before?: SpecDraft;
  /** Another service, and its specification before that. */
  readonly other?: readonly [SpecDraft, SpecDraft?];
  /** The service of a task on node b that is on the network "host". */
  readonly hostTaskOf?: string;
  readonly nodeAddress?: string;
  readonly answer?: FindUsersResponse;
}

const CASES: readonly (readonly [string, SpecDraft, RegExp, Setting?])[] = [
  ["a free port", port(26), NOTHING],
  ["a program on all addresses", port(25), /node b, which listens on 0.0.0.0:25; publish another port or stop the/],
  ["its port for another protocol", port(25, { protocol: Protocol.UDP }), NOTHING],
  ["a program on the loopback", port(5432), /on 127.0.0.1:5432; .* as in 10.0.0.2:5432:80,/],
  ["the address that was named", port(5432, { address: "10.0.0.2" }), NOTHING],
  ["a port that is meant for the loopback", port(5432, { address: "127.0.0.1" }), /as in 127.0.0.2:5432:80,/],
  ["a node with a public address", port(5432), /as in 203.0.113.2:/, { nodeAddress: "203.0.113.2" }],
  ["a database there", port(5432, { image: "postgres:17" }), /as in 127.0.0.2:/, { nodeAddress: "203.0.113.2" }],
  [
    "a program on the node's address",
    port(53, { protocol: Protocol.UDP }),
    /as in 127.0.0.1:53:80\/udp,/,
    { nodeAddress: "10.9.0.1" },
  ],
  ["a program on IPv6 alone", port(81), NOTHING],
  ["a native port beside it", port(81, { labels: { "tswarm.ports.ipv6": "native" } }), REFUSED],
  ["a container", port(8080), /^refused: .* of container old on node b, .* stop the container first$/],
  ["host mode", port(25, IN_HOST_MODE), /keep the service off that node with a constraint/],
  ["host mode on another node", port(25, { ...IN_HOST_MODE, task: on("a") }), NOTHING],
  ["ingress mode on another node", port(25, { task: on("a") }), REFUSED],
  ["host mode on the host's network", port(25, { ...IN_HOST_MODE, ...ON_HOST_NETWORK }), NOTHING],
  ["sshd in host mode", port(22, IN_HOST_MODE), REFUSED],
  ["sshd, on purpose", port(22, { labels: { "tswarm.takes-ssh-port": "yes" } }), NOTHING],
  ["another program, with that label", port(25, { labels: { "tswarm.takes-ssh-port": "yes" } }), REFUSED],
  ["a port that the service has", port(25, { image: "two" }), NOTHING, { before: port(25) }],
  ["a port that gets narrower", port(25, { address: "127.0.0.1" }), NOTHING, { before: port(25) }],
  ["a port that gets wider", port(5432), REFUSED, { before: port(5432, { address: "10.0.0.2" }) }],
  ["a port that leaves host mode", port(25), REFUSED, { before: port(25, { ...IN_HOST_MODE, task: on("a") }) }],
  ["a port that another service is giving up", port(25), NOTHING, { other: [port(25)] }],
  ["one that it has just given up", port(25, IN_STACK), NOTHING, { other: [IN_STACK, port(25)], stack: "shop" }],
  ["one that a stranger has given up", port(25, IN_STACK), REFUSED, { other: [{}, port(25)], stack: "shop" }],
  ["a service that leaves the host's network", port(25), NOTHING, { before: ON_HOST_NETWORK, hostTaskOf: "web" }],
  ["a service that stays there", port(25), REFUSED, { other: [ON_HOST_NETWORK], hostTaskOf: "other" }],
  ["one that is pruned", port(25), NOTHING, { other: [ON_HOST_NETWORK], hostTaskOf: "other", removedIds: ["other"] }],
  ["one that was just removed", port(25), NOTHING, { hostTaskOf: "gone" }],
  ["a takeover", port(25), /^port 25\/tcp would take/, { isTakeover: true }],
  [
    "a node that does not answer",
    port(25),
    /last reported to listen on port 25; publish another/,
    { answer: FindUsersResponse.fromPartial({ listeners: "tcp/25" }) },
  ],
  ["an answer that is newer than the report", port(26), NOTHING, { answer: { ...ANSWER, listeners: "tcp/26" } }],
];

for (const [title, draft, expected, setting = {}] of CASES) {
  test(title, async (t) => {
    const { before, other, hostTaskOf, nodeAddress = "10.0.0.2", answer = ANSWER, ...circumstances } = setting;
    const specFor = (name: string, one: SpecDraft | undefined) => one && specOf(name, { ...one, volumes: [] });
    const change = { spec: specFor("web", draft), before: specFor("web", before) };
    const labels = { "tswarm.addresses": `eth0=${nodeAddress}`, "tswarm.ssh-ports": "22" };
    const description = { hostname: "b", engine: { labels } };
    const node = Node.fromPartial({ id: "b", spec: {}, description, status: { addr: nodeAddress } });
    const store = new Store(new MemoryProposer(), new ManualClock());
    await store.update((tx) => {
      tx.create("network", HOST_NETWORK);
      if (before) tx.create("service", Service.fromPartial({ id: "web", spec: change.before }));
      const [spec, previousSpec] = other?.map((one) => specFor("other", one)) ?? [];
      if (spec) tx.create("service", Service.fromPartial({ id: "other", spec, previousSpec }));
      const running = { desiredState: TaskState.RUNNING, status: { state: TaskState.RUNNING } };
      const task = { id: "t1", nodeId: "b", networks: [{ network: HOST_NETWORK }], ...running };
      if (hostTaskOf) tx.create("task", Task.fromPartial({ ...task, serviceId: hostTaskOf }));
    });
    const [found] = store.view((read) =>
      claimsOf([change], read).map((claim) =>
        findingsOf(claim, [{ node, ...answer }], read, { changes: [change], ...circumstances }),
      ),
    );
    t.regex(found?.refusal ? `refused: ${found.refusal}` : (found?.warnings.join() ?? ""), expected);
  });
}
