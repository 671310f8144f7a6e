import test from "ava";
import * as fc from "fast-check";
import { PriorityQueue } from "../../src/async/priority-queue.js";
import { forAll } from "../for-all.js";

interface Item {
  rank: number;
}

const isBefore = (a: Item, b: Item): boolean => a.rank < b.rank;
const command = fc.oneof(
  fc.record({ kind: fc.constant("push" as const), rank: fc.nat(30) }),
  fc.record({ kind: fc.constant("pop" as const) }),
  fc.record({ kind: fc.constant("put back" as const), by: fc.nat(30) }),
);

test("whatever is pushed, popped and put back, the least item is on top", async (t) => {
  await forAll(t, [fc.array(fc.nat(30)), fc.array(command, { maxLength: 100 })], (ranks, commands) => {
    const first = ranks.map((rank) => ({ rank }));
    const queue = new PriorityQueue<Item>(isBefore, first);
    const model = new Set<Item>(first);
    for (const one of commands) {
      const { top } = queue;
      if (one.kind === "push") {
        const item = { rank: one.rank };
        queue.push(item);
        model.add(item);
      } else if (one.kind === "pop") {
        if (queue.pop() !== top) return false;
        model.delete(top!);
      } else if (top) {
        top.rank += one.by;
        queue.topChanged();
      }
      const least = Math.min(...[...model].map(({ rank }) => rank));
      if (queue.size !== model.size || (queue.top?.rank ?? Number.POSITIVE_INFINITY) !== least) return false;
    }
    return true;
  });
});

test("an empty queue has no top, and the given items stay as they were", (t) => {
  const items = [3, 1, 2];
  const queue = new PriorityQueue<number>((a, b) => a < b, items);
  t.deepEqual([queue.pop(), queue.pop(), queue.pop(), queue.pop()], [1, 2, 3, undefined]);
  t.is(queue.top, undefined);
  t.deepEqual(items, [3, 1, 2]);
});
