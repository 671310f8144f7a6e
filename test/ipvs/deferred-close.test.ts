import { setImmediate } from "node:timers/promises";
import test from "ava";
import { closeLater, closePending } from "../../ipvs/deferred-close.js";

function sockets(count: number) {
  const closed: number[] = [];
  const list = Array.from({ length: count }, (_, index) => ({ [Symbol.dispose]: () => closed.push(index) }));
  return { closed, list: list as unknown as Disposable[] };
}

test.serial("deferred sockets are closed after the current work, once each and in order", async (t) => {
  const { closed, list } = sockets(3);
  for (const socket of list) closeLater(socket);
  t.deepEqual(closed, []);
  await setImmediate();
  t.deepEqual(closed, [0, 1, 2]);
  closePending();
  t.deepEqual(closed, [0, 1, 2]);
});

test.serial("closePending closes deferred sockets at once", (t) => {
  const { closed, list } = sockets(1);
  closeLater(list[0]!);
  closePending();
  t.deepEqual(closed, [0]);
});

test.serial("the number of sockets that wait to be closed is bounded", (t) => {
  const { closed, list } = sockets(513);
  for (const socket of list) closeLater(socket);
  t.is(closed.length, 512);
  closePending();
  t.is(closed.length, 513);
});
