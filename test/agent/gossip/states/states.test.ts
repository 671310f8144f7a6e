/** Tests what a node believes of the states that arrive by gossip, with real certificates, up to the rows that its data plane gets. */
import test from "ava";
import type { Endpoint } from "../../../../src/agent/cluster-view.js";
import { stateLists } from "../../../../src/agent/gossip/states/endpoint-states.js";
import { signerOf, signStates } from "../../../../src/agent/gossip/states/signatures.js";
import { StateReceiver } from "../../../../src/agent/gossip/states/state-receiver.js";
import { StateSender } from "../../../../src/agent/gossip/states/state-sender.js";
import { AmendedDirectory } from "../../../../src/agent/link/amended-directory.js";
import { RelayDirectory } from "../../../../src/agent/link/relay-directory.js";
import { RowTable } from "../../../../src/agent/network/rows/row-table.js";
import { NodeRole } from "../../../../src/api/generated/docker/swarmkit/v1/types.js";
import {
  type EndpointStates,
  GossipMessage,
  type SignedStates,
} from "../../../../src/api/generated/tswarm/v1/gossip.js";
import { EndpointState, type RowUpdate } from "../../../../src/api/generated/tswarm/v1/link.js";
import { Authority, CLUSTER } from "../../../security/authority.js";
import { endpoint, update } from "../../network/rows.js";

const { ENDPOINT_CONNECTED: CONNECTED, ENDPOINT_DRAINING: DRAINING } = EndpointState;
const [ME, OWNER, OTHER] = ["me", "owner", "other"].map((name) => name.padEnd(25, "0")) as [string, string, string];
const authority = new Authority();
const identity = authority.worker(ME);
const ownerCertificate = authority.certificate(OWNER, NodeRole.WORKER);
const otherCertificate = authority.certificate(OTHER, NodeRole.MANAGER);

const a = endpoint({ id: "a/n1", nodeId: OWNER, revision: 10 });
const b = endpoint({ id: "b/n1", nodeId: OWNER, revision: 11 });
const foreign = endpoint({ id: "x/n1", nodeId: OTHER, tunnelAddress: "192.0.2.3" });
const UNCHANGED = "a active, b active, x active";

function signed(rows: readonly Endpoint[], over: Partial<EndpointStates> = {}, by = ownerCertificate): SignedStates {
  const header = { nodeId: OWNER, networkId: "n1", tunnelAddress: a.tunnelAddress, revision: 20, sequence: 1 };
  return signStates({ ...header, ...stateLists(rows), ...over }, signerOf(by));
}

function describe(endpoints: Iterable<Endpoint>): string {
  const each = [...endpoints].map(({ taskId, state }) => `${taskId} ${EndpointState[state]!.slice(9).toLowerCase()}`);
  return each.sort().join(", ");
}

class Receiver {
  readonly warnings: string[] = [];
  readonly relay = new RelayDirectory({ nodeId: ME, hostname: "me", tunnelAddress: "192.0.2.1" }, Promise.reject);
  readonly directory = new AmendedDirectory(this.relay, (row) => this.states.amendments.amend(row));
  nowMs = Date.now();
  readonly states: StateReceiver = new StateReceiver({
    nodeId: ME,
    identity,
    now: () => this.nowMs,
    steady: () => this.nowMs,
    log: (line: string) => void this.warnings.push(line),
    rows: () => this.relay.view().endpoints,
    onChange: (nodeId) => this.directory.reconsider(new Set([nodeId])),
  });
  readonly #dataPlane = new RowTable();

  constructor() {
    this.directory.onChange((change) => this.#dataPlane.apply(change));
    this.relayed({ complete: true, endpoints: [a, b, foreign] });
  }

  /** The rows as the data plane has them. The view must agree. */
  get rows(): string {
    const [applied, viewed] = [this.#dataPlane, this.directory.view()].map(({ endpoints }) =>
      describe(endpoints.values()),
    );
    return applied === viewed ? applied! : `${applied}, but the view has ${viewed}`;
  }

  relayed(change: Partial<RowUpdate>): void {
    this.relay.received({ message: { $case: "rows", value: update(change) } });
    this.states.amendments.prune(this.relay.view().endpoints);
  }

  /** Returns whether the message is confirmed. */
  hears(message: SignedStates, from = "192.0.2.2"): boolean {
    return this.states.receive(message, from) !== undefined;
  }
}

test("the owner's states change and remove its rows, and add none", (t) => {
  const node = new Receiver();
  t.true(node.hears(signed([{ ...a, state: DRAINING }, endpoint({ id: "new/n1" })])));
  t.is(node.rows, "a draining, x active");
  t.is(describe(node.directory.snapshot().endpoints), "a draining, x active", "also after a restart");
});

const expired = authority.certificate(OWNER, NodeRole.WORKER, { fromMs: 1e12, untilMs: 1e12 + 1000 });
const REFUSED: readonly (readonly [string, () => SignedStates, RegExp])[] = [
  ["another node's certificate", () => signed([], {}, otherCertificate), /is for node "other0*", not for owner/],
  ["another node's key", () => signed([], {}, { ...ownerCertificate, keyPem: otherCertificate.keyPem }), /signature/],
  ["another root", () => signed([], {}, new Authority().certificate(OWNER, NodeRole.WORKER)), /trusted root/],
  [
    "another cluster of the same root",
    () => signed([], {}, new Authority(CLUSTER.replace("c", "x"), authority.root).certificate(OWNER, NodeRole.WORKER)),
    /is for cluster/,
  ],
  ["an expired certificate", () => signed([], {}, expired), /expired/],
  ["altered states", () => ({ ...signed([a, b]), states: signed([]).states }), /the signature is wrong/],
  ["no certificate", () => ({ ...signed([]), certificates: [] }), /no certificate/],
  ["garbage", () => ({ ...signed([]), states: Buffer.from([0x0a, 0x7f]) }), /./],
];

for (const [title, message, reason] of REFUSED) {
  test(`a message with ${title} is refused`, (t) => {
    const node = new Receiver();
    t.false(node.hears(message(), "192.0.2.3"));
    t.is(node.rows, UNCHANGED);
    t.regex(node.warnings.join(), reason);
    t.true(node.hears(signed([a])), "the owner is still heard");
    t.is(node.rows, "a active, x active");
  });
}

const IGNORED: readonly (readonly [string, () => SignedStates])[] = [
  ["a node's states of its own", () => signed([foreign], { nodeId: OTHER }, otherCertificate)],
  ["the states of a copied machine", () => signed([], { tunnelAddress: "192.0.2.9" })],
  ["the states of another network", () => signed([], { networkId: "n2" })],
  ["states that are older than the rows", () => signed([], { revision: 9 })],
];

for (const [title, message] of IGNORED) {
  test(`${title} leave the owner's rows alone`, (t) => {
    const node = new Receiver();
    t.true(node.hears(message()));
    t.is(node.rows, UNCHANGED);
  });
}

test("an address that has sent a forgery is not heard for ten seconds", (t) => {
  const node = new Receiver();
  for (let count = 0; count < 3; count++) node.hears(signed([], {}, otherCertificate));
  t.is(node.warnings.length, 1);
  node.nowMs += 10_000;
  t.true(node.hears(signed([])));
});

test("a replayed message does not undo a later one", (t) => {
  const node = new Receiver();
  const drain = signed([{ ...a, state: DRAINING }, b]);
  const gone = signed([b], { sequence: 2 });
  const back = signed([a, b], { revision: 21, sequence: 1 });
  for (const message of [gone, drain]) node.hears(message);
  t.is(node.rows, "b active, x active");
  for (const message of [back, gone, drain]) node.hears(message);
  t.is(node.rows, UNCHANGED);
});

test("a gone task stays gone until the relay has a later row, and new tasks are never hidden", (t) => {
  const node = new Receiver();
  node.hears(signed([b]));
  node.relayed({ complete: true, endpoints: [a, b, foreign] });
  node.relayed({
    endpoints: [
      { ...a, state: DRAINING, revision: 20 },
      { ...a, id: "c/n1", taskId: "c", revision: 1 },
    ],
  });
  t.is(node.rows, "b active, c active, x active");
  node.relayed({ endpoints: [{ ...a, state: CONNECTED, revision: 21 }] });
  t.is(node.rows, "a connected, b active, c active, x active");
});

test("a node sends the end of its last task to the members of that network only, and a hundred tasks fit a datagram", async (t) => {
  const own = Array.from({ length: 100 }, (_, index) => ({ ...a, id: `t${index}/n2`, networkId: "n2" }));
  const others = [
    endpoint({ id: "m/n1", nodeId: ME, tunnelAddress: "192.0.2.1" }),
    { ...foreign, id: "x/n2", networkId: "n2" },
  ];
  const sent = new Map<string, Uint8Array>();
  let wake = () => {};
  const sender = new StateSender({
    nodeId: OWNER,
    tunnelAddress: a.tunnelAddress,
    certificate: () => ownerCertificate,
    rows: () => new Map(others.map((row) => [row.id, row])),
    group: {
      send: (address, payload) => {
        sent.set(address, payload);
        wake();
      },
    },
  });
  t.teardown(() => sender.stop());
  sender.rowsChanged(update({ endpoints: [...own, b] }));
  sender.rowsChanged(update({ removedEndpointIds: [b.id] }));
  await new Promise<void>((resolve) => {
    wake = resolve;
    sender.start();
  });
  t.deepEqual([...sent.keys()].sort(), ["192.0.2.1", "192.0.2.3"]);
  t.true(sent.get("192.0.2.3")!.length < 1350, `${sent.get("192.0.2.3")!.length} bytes`);
  const node = new Receiver();
  node.hears(GossipMessage.decode(sent.get("192.0.2.1")!).message!.value as SignedStates);
  t.is(node.rows, "x active");
});
