/** What one member does with the messages of Docker's members, and whose rows it believes. */
import test from "ava";
import type { GroupMember } from "../../../../src/agent/gossip/group.js";
import { type Beliefs, believedRows } from "../../../../src/agent/gossip/networkdb/believed-rows.js";
import type { BulkSync, Change, TableChange } from "../../../../src/agent/gossip/networkdb/messages.js";
import { NetworkDbMachine, type Output } from "../../../../src/agent/gossip/networkdb/networkdb-machine.js";
import { entriesOf } from "../../../../src/agent/gossip/networkdb/tables.js";
import { NetworkEvent_Type, TableEvent_Type } from "../../../../src/api/generated/docker/libnetwork/networkdb.js";
import { EndpointState } from "../../../../src/api/generated/tswarm/v1/link.js";
import { capturedMessage } from "./captured.js";
import { changesOf, NETWORK, taskRow } from "./rows.js";

const D = "dddddddddddd";
const E = "eeeeeeeeeeee";
const EPOCH_MS = 1e12;
const ADDRESSES: Readonly<Record<string, string>> = { [D]: "192.168.0.2", [E]: "192.168.0.3", ours: "192.168.0.4" };

/** A member with one task, among two of Docker's and one of ours that are all on its network. */
class Member {
  readonly machine: NetworkDbMachine;

  constructor(roomBytes?: number) {
    this.machine = new NetworkDbMachine({ name: "me", random: () => 0, epochMs: EPOCH_MS, roomBytes }, 0);
    this.machine.setOwn(new Map([["net", entriesOf("me", NETWORK, [taskRow("me", 5)])]]));
    for (const name of Object.keys(ADDRESSES)) {
      this.sees(name, "alive");
      this.hears(network(name, "JOIN", 1));
    }
  }

  sees(name: string, state: GroupMember["state"], address = ADDRESSES[name]!): void {
    this.machine.memberChanged({ name, address, state, ageMs: 0 }, 0);
  }

  hears(...changes: readonly Change[]): Output[] {
    this.machine.receive({ kind: "changes", changes }, 0);
    return this.machine.drain();
  }

  /** Runs the first step of a sync with D. @returns the request */
  request(nowMs: number): BulkSync {
    this.machine.tick(nowMs);
    this.machine.drain();
    this.machine.receive({ kind: "pushPull", lTime: 1, nodeName: D, networks: [] }, nowMs);
    return (this.machine.drain()[0] as Extract<Output, { kind: "stream" }>).message as BulkSync;
  }

  answered(request: BulkSync, changes: readonly Change[]): Output[] {
    this.machine.receive({ ...request, nodeName: D, unsolicited: false, lTime: request.lTime + 1, changes }, 0);
    return this.machine.drain();
  }

  get isInSync(): boolean {
    return this.machine.isInSync(this.machine.members.find(({ name }) => name === D)!);
  }

  rows(more: Partial<Beliefs> = {}): string[] {
    const known = { tunnelAddress: "192.168.0.1", members: this.machine.members, networks: [NETWORK] };
    return believedRows({ ...known, dockerNodes: undefined, ...more }).rows.map(
      ({ endpoint }) => `${endpoint.address} ${EndpointState[endpoint.state]}${endpoint.isUnreachable ? " away" : ""}`,
    );
  }
}

function network(nodeName: string, type: "JOIN" | "LEAVE", lTime: number): Change {
  return { kind: "network", type: NetworkEvent_Type[type], lTime, nodeName, networkId: "net" };
}

/** Docker gives both entries of an endpoint one key. */
function dockerTask(name: string, number: number, lTime: number, more = {}): TableChange[] {
  return changesOf(name, [taskRow(name, number, more)], lTime).map((one) => ({ ...one, key: `key${number}` }));
}

const deleted = (entry: TableChange, lTime: number) => ({ ...entry, type: TableEvent_Type.DELETE, lTime });
const summary = (outputs: readonly Output[]) => outputs.map((one) => `${one.kind} ${"to" in one ? one.to.name : ""}`);
const changesIn = (output: Output | undefined) => (output as { readonly message: BulkSync }).message.changes;
const ACTIVE = ["10.0.1.6 ENDPOINT_ACTIVE"];

test("Docker's request is answered with a later time, and with the join before the entries", (t) => {
  const { machine } = new Member();
  const request = { ...(capturedMessage("bulk sync, request") as BulkSync), nodeName: D, networks: ["net"] };
  machine.receive({ ...request, lTime: 2 * EPOCH_MS }, 0);
  const outputs = machine.drain();
  t.like(outputs, [{ kind: "stream", to: { name: D }, message: { unsolicited: false, lTime: 2 * EPOCH_MS + 1 } }]);
  t.deepEqual(
    changesIn(outputs[0]).map((one) => (one.kind === "table" ? one.tableName : one.kind)),
    ["network", "overlay_peer_table", "endpoint_table"],
  );
});

test("a sync is repeated until Docker's answer has this node's entries, and again after a refutation", (t) => {
  const member = new Member();
  member.answered(member.request(0), []);
  t.false(member.isInSync);
  const request = member.request(1000);
  member.answered(request, request.changes);
  t.true(member.isInSync);
  member.machine.refuted();
  t.false(member.isInSync);
});

test("the answer to a request does not make up for a later message that was lost", (t) => {
  const member = new Member();
  const request = member.request(0);
  member.machine.deliveryFailed(D);
  member.answered(request, request.changes);
  t.false(member.isInSync);
});

test("what Docker holds of an earlier run is deleted with its value, and what it has deleted is outbid", (t) => {
  const member = new Member();
  const request = member.request(0);
  const [stale] = changesOf(D, [taskRow("me", 9)], 2 * EPOCH_MS).map((one) => ({ ...one, nodeName: "me" }));
  const own = request.changes[1] as TableChange;
  const outputs = member.answered(request, [stale!, deleted(own, own.lTime)]);
  t.deepEqual(summary(outputs), [`stream ${D}`, `stream ${E}`]);
  t.like(changesIn(outputs[0]), [
    { kind: "network" },
    { type: TableEvent_Type.DELETE, key: stale!.key, value: stale!.value, lTime: 2 * EPOCH_MS + 1 },
    { type: TableEvent_Type.CREATE, key: own.key, lTime: 2 * EPOCH_MS + 2 },
  ]);
});

test("one of our members is shown its deleted entry, which it must outbid if its clock has gone back", (t) => {
  const member = new Member();
  member.hears(...changesOf("ours", [taskRow("ours", 7)], 9), network("ours", "LEAVE", 10));
  const request = { lTime: 1, unsolicited: true, nodeName: "ours", networks: ["net"], changes: [] };
  member.machine.receive({ kind: "bulkSync", ...request }, 0);
  t.like(changesIn(member.machine.drain()[0]).at(-1), { nodeName: "ours", type: TableEvent_Type.DELETE, lTime: 9 });
});

test("Docker's news is passed on once, and that of our members never", (t) => {
  const member = new Member();
  t.deepEqual(summary(member.hears(...dockerTask(D, 6, 2))), [`datagram ${E}`, "datagram ours"]);
  t.deepEqual(member.hears(...dockerTask(D, 6, 2)), []);
  t.deepEqual(summary(member.hears(network(D, "LEAVE", 3))), ["broadcast "]);
  t.deepEqual(member.hears(...changesOf("ours", [taskRow("ours", 7)])), []);
});

test("a disabled task drains, and nothing older brings back what is deleted", (t) => {
  const member = new Member();
  member.hears(...dockerTask(D, 6, 3, { state: EndpointState.ENDPOINT_DRAINING }), ...dockerTask(D, 6, 2));
  t.deepEqual(member.rows(), ["10.0.1.6 ENDPOINT_DRAINING"]);
  member.hears(...dockerTask(D, 6, 2).map((one) => deleted(one, 4)), ...dockerTask(D, 6, 3));
  t.deepEqual(member.rows(), []);
});

const cases: readonly (readonly [string, (member: Member) => unknown, readonly string[], Partial<Beliefs>?])[] = [
  ["no manager names the nodes", () => {}, ACTIVE],
  [
    "the managers name its address",
    () => {},
    ACTIVE,
    { dockerNodes: [{ address: ADDRESSES[D]!, ingressAddress: "" }] },
  ],
  ["they name its ingress address", () => {}, ACTIVE, { dockerNodes: [{ address: "", ingressAddress: "10.0.1.6" }] }],
  ["they name others", () => {}, [], { dockerNodes: [{ address: ADDRESSES[E]!, ingressAddress: "10.0.1.7" }] }],
  ["they name none", () => {}, [], { dockerNodes: [] }],
  ["it was this host", () => {}, [], { tunnelAddress: "192.168.0.9" }],
  ["the network uses WireGuard", () => {}, [], { networks: [{ ...NETWORK, encryption: "wireguard" }] }],
  ["it is suspect", (member) => member.sees(D, "suspect"), ACTIVE],
  ["it is dead", (member) => member.sees(D, "dead"), ["10.0.1.6 ENDPOINT_ACTIVE away"]],
  ["it has long been dead", (member) => [member.sees(D, "dead"), member.machine.tick(30_000)], []],
  ["another has its address", (member) => [member.sees(D, "suspect"), member.sees("new", "alive", ADDRESSES[D])], []],
  ["it has left the network", (member) => member.hears(network(D, "LEAVE", 2), ...dockerTask(D, 7, 9)), []],
  ["it has left NetworkDB", (member) => member.hears({ kind: "node", type: 2, lTime: 2, nodeName: D }), []],
  ["it has left the group", (member) => member.sees(D, "left"), []],
];
for (const [name, happen, expected, beliefs] of cases) {
  test(`the rows of one of Docker's members when ${name}`, (t) => {
    const member = new Member();
    member.hears(...dockerTask(D, 6, 2));
    happen(member);
    t.deepEqual(member.rows(beliefs), [...expected]);
  });
}

test("entries of strangers, in the other kind's tables, or with a time that could not be outbid are dropped", (t) => {
  const member = new Member();
  member.hears(...dockerTask("ffffffffffff", 6, 2), ...dockerTask(D, 7, Number.MAX_SAFE_INTEGER));
  member.hears(...dockerTask(D, 8, 2).map((one) => ({ ...one, nodeName: "ours" })));
  t.deepEqual(member.rows(), []);
});

test("the tables have a limit, and a member that leaves frees its room", (t) => {
  const member = new Member(20_000);
  const fill = (name: string) => {
    for (let number = 10; number < 200; number++) member.hears(...dockerTask(name, number, 2));
    return member.rows().length;
  };
  const count = fill(D);
  t.true(count > 10 && count < 20 && member.machine.isNearlyFull);
  member.sees(D, "left");
  t.true(fill(E) >= count);
});

test("a member that leaves tells every other one", (t) => {
  const { machine } = new Member();
  machine.leave();
  const outputs = machine.drain();
  t.deepEqual(summary(outputs), [`datagram ${D}`, `datagram ${E}`, "datagram ours"]);
  t.like(changesIn(outputs[0]), [{ kind: "node", type: 2, nodeName: "me" }]);
});
