import test from "ava";
import * as fc from "fast-check";
import { NodeStatus_State as NodeState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import {
  NodeLiveness,
  type NodeStatusChange,
  type SessionHolder,
} from "../../../src/manager/dispatcher/node-liveness.js";
import { forAll } from "../../for-all.js";

const PERIOD = 1000;
const settings = { periodMs: PERIOD, graceFactor: 3, takeoverFactor: 6 };
const START = 1_000_000;
const A: SessionHolder = { managerId: "a" };
const B: SessionHolder = { managerId: "b" };

const before = (...ids: string[]) => ids.map((id) => ({ id, isDown: false, downSinceMs: 0 }));
const text = (verdicts: readonly NodeStatusChange[]) =>
  verdicts.map(({ nodeId, state }) => `${nodeId} ${NodeState[state]}`);

test("after a takeover a node is unknown after two periods and down after six, unless it comes or is claimed", (t) => {
  const census = new NodeLiveness(() => settings);
  census.begin([...before("n1", "n2", "n3"), { id: "old", isDown: true, downSinceMs: 0 }], START);
  t.deepEqual(text(census.sweep(START + 1999, false)), []);
  t.deepEqual(census.claimed(["n1", "old", "gone"], A!), ["old", "gone"], "what is down begins anew");
  t.deepEqual(text(census.sweep(START + 2000, false)), ["n2 UNKNOWN", "n3 UNKNOWN"]);
  t.is(census.arrived("n2", A!), undefined);
  t.deepEqual(text(census.sweep(START + 6000, false)), ["n3 DOWN"]);
  t.deepEqual(text(census.sweep(START + 600_000, false)), []);
  t.is(census.nextMs, undefined);
});

test("a session that ended: disconnected after a period, down when its grace is over", (t) => {
  const census = new NodeLiveness(() => settings);
  census.begin(before("n1", "n2"), START);
  for (const id of ["n1", "n2"]) census.arrived(id, A!);
  census.left("n1", A!, 2400, START);
  census.left("n2", A!, 0, START);
  t.deepEqual(text(census.sweep(START, false)), ["n2 DOWN"], "it was silent for all its grace");
  t.deepEqual(text(census.sweep(START + 1000, false)), ["n1 DISCONNECTED"]);
  t.deepEqual(text(census.sweep(START + 2400, false)), ["n1 DOWN"]);
  t.is(census.arrived("n1", B!), undefined, "it comes back");
  t.is(census.holderOf("n1"), B);
});

test("a node that has moved is not lost with the manager that it was with", (t) => {
  const census = new NodeLiveness(() => settings);
  census.begin(before("n1", "n2", "n3"), START);
  for (const id of ["n1", "n2", "n3"]) census.arrived(id, A!);
  t.is(census.arrived("n1", B!), A, "who had it until now is told");
  census.left("n1", A!, 0, START);
  t.deepEqual(census.claimed(["n1", "n2"], A!), ["n1"]);
  census.holderGone(A!, START + 500);
  census.removed("n3");
  t.deepEqual(text(census.sweep(START + 1500, false)), ["n2 DISCONNECTED"]);
  t.deepEqual(text(census.sweep(START + 3500, false)), ["n2 DOWN"]);
  t.is(census.nextMs, undefined);
});

test("a manager that was suspended gives all nodes a new grace period", (t) => {
  const census = new NodeLiveness(() => settings);
  census.begin(before("n1"), START);
  t.deepEqual(text(census.sweep(START + 60_000, true)), []);
  t.deepEqual(text(census.sweep(START + 62_999, false)), ["n1 DISCONNECTED"]);
  t.deepEqual(text(census.sweep(START + 63_000, false)), ["n1 DOWN"]);
});

test("nodes beyond the partition guard's limit become unknown instead of down, and are checked again", (t) => {
  const census = new NodeLiveness(() => settings);
  const ids = Array.from({ length: 10 }, (_, i) => `n${i}`);
  census.begin(before(...ids), START);
  for (const id of ids) census.arrived(id, A!);
  census.holderGone(A!, START);
  census.sweep(START + 1000, false);
  const states = (verdicts: readonly NodeStatusChange[], state: NodeState) =>
    verdicts.filter((one) => one.state === state);
  const first = census.sweep(START + 3000, false);
  t.is(states(first, NodeState.DOWN).length, 5);
  const withheld = states(first, NodeState.UNKNOWN);
  t.is(withheld.length, 5);
  t.regex(withheld[0]!.message, /too many nodes/);
  t.deepEqual(census.sweep(START + 200_000, false), []);
  census.arrived(withheld[0]!.nodeId, B!);
  const later = census.sweep(census.nextMs!, false);
  t.is(states(later, NodeState.DOWN).length + states(later, NodeState.UNKNOWN).length, 4);
  t.true(states(later, NodeState.DOWN).length > 0, "the losses of the first window do not count for ever");
});

const USUAL = { ...settings, periodMs: 5000 };
const early = (census: NodeLiveness, ids: readonly string[]) =>
  census.hostsDied(ids, START).map(({ change, holder }) => `${text([change])} at ${holder?.managerId ?? "nobody"}`);

test("a dead host's node is down at once if its session is lost or overdue", (t) => {
  const census = new NodeLiveness(() => USUAL);
  const ids = ["awaited", "left", "overdue", "on time", "heard again", "moved", "idle1", "idle2"];
  census.begin(before(...ids), START);
  for (const id of ids.slice(1)) census.arrived(id, A!);
  census.left("left", A!, 15_000, START);
  for (const id of ["overdue", "heard again", "moved"]) census.overdue(id, A!, true);
  census.overdue("heard again", A!, false);
  census.arrived("moved", B!);
  census.overdue("moved", A!, true);
  t.deepEqual(early(census, [...ids, "unknown"]), [
    "awaited DOWN at nobody",
    "left DOWN at nobody",
    "overdue DOWN at a",
  ]);
  t.deepEqual(early(census, ids), []);
  t.deepEqual(census.claimed(["overdue"], A!), ["overdue"]);
  t.is(census.nextMs, undefined);
});

test("dead hosts count towards the partition guard's limit, and those beyond it keep their deadlines", (t) => {
  const census = new NodeLiveness(() => USUAL);
  const ids = ["n1", "n2", "n3", "n4"];
  census.begin(before(...ids), START);
  census.arrived("n4", A!);
  t.is(early(census, ids).length, 2);
  t.deepEqual(early(census, ids), []);
  t.deepEqual(text(census.sweep(START + 30_000, false)), ["n3 UNKNOWN"]);
});

test("a heartbeat period that the operator has set is not cut short for a dead host", (t) => {
  for (const periodMs of [2000, 60_000]) {
    const census = new NodeLiveness(() => ({ ...settings, periodMs }));
    census.begin(before("n1"), START);
    t.deepEqual(early(census, ["n1"]), []);
  }
});

const event = fc.record({
  kind: fc.constantFrom("arrive", "claim", "left", "gone", "remove", "pass" as const),
  node: fc.nat(11),
  holder: fc.nat(1),
  ms: fc.nat(2500),
});

test("a node with a session is never declared down, one without is detected in time, and losses are bounded", async (t) => {
  await forAll(t, [fc.array(event, { maxLength: 150 })], (events) => {
    const census = new NodeLiveness(() => settings);
    const ids = Array.from({ length: 12 }, (_, i) => `n${i}`);
    census.begin(before(...ids), START);
    const held = new Map<string, SessionHolder>();
    const known = new Set(ids);
    const down = new Map<string, number>();
    /** For each node, the time since which no manager has reported it alive. */
    const silent = new Map(ids.map((id) => [id, START]));
    let now = START;
    for (const { kind, node, holder: number, ms } of events) {
      const id = `n${node}`;
      const holder = number === 0 ? A! : B!;
      if (kind === "arrive") {
        census.arrived(id, holder);
        held.set(id, holder);
        known.add(id);
        down.delete(id);
        silent.delete(id);
      } else if (kind === "claim") {
        const isOver = census.claimed([id], holder).length > 0;
        const isOthers = held.has(id) && held.get(id) !== holder;
        if (isOver !== (!known.has(id) || down.has(id) || isOthers)) throw new Error(`${id}: wrongly claimed`);
        if (!isOver) {
          held.set(id, holder);
          silent.delete(id);
        }
      } else if (kind === "left") {
        census.left(id, holder, ms, now);
        if (held.get(id) === holder) {
          held.delete(id);
          silent.set(id, now);
        }
      } else if (kind === "gone") {
        census.holderGone(holder, now);
        for (const [other, by] of held) {
          if (by !== holder) continue;
          held.delete(other);
          silent.set(other, now);
        }
      } else if (kind === "remove") {
        census.removed(id);
        known.delete(id);
        held.delete(id);
        down.delete(id);
        silent.delete(id);
      } else {
        now += ms;
        for (const { nodeId, state } of census.sweep(now, false)) {
          if (held.has(nodeId) || !known.has(nodeId)) throw new Error(`${nodeId} is given up though it is held`);
          if (state === NodeState.DOWN) down.set(nodeId, now);
        }
        if (down.size > Math.max(2, known.size / 2 + 1)) throw new Error("too many are down");
        for (const [other, sinceMs] of silent) {
          const isSeen = down.has(other) || census.nextMs !== undefined;
          if (now > sinceMs + 6200 && !isSeen) throw new Error(`${other} is forgotten`);
        }
      }
    }
    return true;
  });
});

/** The node n1 has announced a restart, and its session has ended right after a heartbeat. */
function restarting(): NodeLiveness {
  const census = new NodeLiveness(() => settings);
  census.arrived("n1", A!);
  census.announced("n1", true, START);
  census.left("n1", A!, 3 * PERIOD, START);
  return census;
}

test("an announced restart has two minutes, also when the announcement is withdrawn meanwhile", (t) => {
  const census = restarting();
  t.like(census.sweep(START + PERIOD, false), [{ message: "tswarmd is restarting" }]);
  census.announced("n1", false, START + 2000);
  t.deepEqual(text(census.sweep(START + 119_000, false)), []);
  t.deepEqual(text(census.sweep(START + 120_000, false)), ["n1 DOWN"]);
});

test("a restarting host that answers no probes has the deadline of any other", (t) => {
  const census = restarting();
  census.sweep(START + PERIOD, false);
  census.hostSilent("n1", START + 2000);
  census.announced("n1", true, START + 2000);
  t.deepEqual(text(census.sweep(START + 2000, false)), ["n1 DISCONNECTED"]);
  t.deepEqual(text(census.sweep(START + 3000, false)), ["n1 DOWN"]);
});

test("an announcement counts when it comes after the session's end, but revives no node that is down", (t) => {
  const census = new NodeLiveness(() => settings);
  census.begin([...before("n1"), { id: "old", isDown: true, downSinceMs: 0 }], START);
  for (const id of ["n1", "old"]) census.announced(id, true, START);
  t.deepEqual(text(census.sweep(START + 119_000, false)), ["n1 DISCONNECTED"]);
  t.deepEqual(text(census.sweep(START + 120_000, false)), ["n1 DOWN"]);
});

test("a new leader gives a restart what is left of its time", (t) => {
  const census = new NodeLiveness(() => settings);
  census.begin([{ id: "n1", isDown: false, downSinceMs: 0, restartingSinceMs: START - 100_000 }], START);
  t.deepEqual(text(census.sweep(START + 19_000, false)), ["n1 DISCONNECTED"]);
  t.deepEqual(text(census.sweep(START + 20_000, false)), ["n1 DOWN"]);
});
