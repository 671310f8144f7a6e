import test from "ava";
import { StateOutbox } from "../../../../src/agent/gossip/states/state-outbox.js";

const VERSION = { revision: 5, sequence: 1 };

function outboxFor(...nodeIds: readonly string[]): StateOutbox {
  const outbox = new StateOutbox();
  outbox.put("n1", VERSION, Buffer.from("first"), new Map(nodeIds.map((id) => [id, id])));
  return outbox;
}

/** Returns everything that is sent from a time on, as "TIME ADDRESS PAYLOAD". */
function sent(outbox: StateOutbox, fromMs = 0): readonly string[] {
  const lines: string[] = [];
  for (let nowMs: number | undefined = fromMs; nowMs !== undefined;) {
    const { deliveries, nextMs } = outbox.take(nowMs);
    for (const { address, payload } of deliveries) lines.push(`${nowMs} ${address} ${payload}`);
    nowMs = nextMs;
  }
  return lines;
}

test("a node that never confirms gets five messages within a second, and none after two minutes", (t) => {
  const times = sent(outboxFor("b")).map((line) => Number.parseInt(line, 10));
  t.deepEqual(times.slice(0, 6), [0, 200, 400, 600, 800, 1200]);
  t.deepEqual([times.length, times.at(-1)], [13, 102_800]);
});

test("only a node's own receipt for the current states ends the repetitions", (t) => {
  const outbox = outboxFor("b", "c");
  outbox.confirmed({ nodeId: "b", networkId: "n1", ...VERSION }, "b");
  outbox.confirmed({ nodeId: "c", networkId: "n1", ...VERSION }, "b");
  outbox.confirmed({ nodeId: "c", networkId: "n1", ...VERSION, sequence: 0 }, "c");
  outbox.confirmed({ nodeId: "c", networkId: "n2", ...VERSION }, "c");
  t.deepEqual(new Set(sent(outbox).map((line) => line.split(" ")[1])), new Set(["c"]));
});

test("newer states replace those that wait", (t) => {
  const outbox = outboxFor("b");
  outbox.take(0);
  outbox.put("n1", { ...VERSION, sequence: 2 }, Buffer.from("second"), new Map([["b", "b"]]));
  t.deepEqual(sent(outbox, 10).slice(0, 2), ["10 b second", "210 b second"]);
});

test("a node that is back gets what it has missed, unless this node has left the network", (t) => {
  const outbox = outboxFor("b");
  sent(outbox);
  outbox.prune(new Set(["n1"]));
  outbox.retry("b");
  t.is(sent(outbox, 1e6)[0], "1000000 b first");
  outbox.prune(new Set());
  outbox.retry("b");
  t.deepEqual(sent(outbox, 2e6), []);
});

test("a thousand nodes all get their first message within half a second, a hundred at a time", (t) => {
  const first = sent(outboxFor(...Array.from({ length: 1000 }, (_, index) => `n${index}`))).slice(0, 1000);
  t.is(new Set(first.map((line) => line.split(" ")[1])).size, 1000);
  t.is(first.filter((line) => line.startsWith("0 ")).length, 100);
  t.regex(first.at(-1)!, /^450 /);
});
