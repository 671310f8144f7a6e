/** Tests how the pieces of a stream are joined into messages. */
import test from "ava";
import { MESSAGE_BYTES as FULL, Gatherer } from "../../src/async/gather.js";

for (const [what, pieces, wanted] of [
  ["nothing is sent for empty pieces", [0, 0], []],
  ["small pieces are sent together at the end", [512, 3, 509], [1024]],
  ["a message is sent as soon as it is full", [FULL - 1, 1, FULL, 5], [FULL, FULL, 5]],
  ["a piece is never split", [512, FULL], [512 + FULL]],
] as const) {
  test(what, async (t) => {
    const added = pieces.map((size, at) => Buffer.alloc(size, at));
    const sent: Buffer[] = [];
    const gatherer = new Gatherer(async (data) => void sent.push(data));
    for (const piece of added) await gatherer.add(piece);
    await gatherer.flush();
    t.deepEqual(
      sent.map(({ length }) => length),
      [...wanted] as number[],
    );
    t.true(Buffer.concat(sent).equals(Buffer.concat(added)));
  });
}
