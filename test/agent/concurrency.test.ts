import test from "ava";
import { ReadCoalescer, WriteCoalescer } from "../../src/agent/concurrency.js";

/** A fake file whose writes complete only when the test lets them. */
class SlowFile {
  content = 0;
  written: number[] = [];
  readonly #ends: { resolve(): void; reject(error: Error): void }[] = [];

  async write(): Promise<void> {
    const { content } = this;
    await new Promise<void>((resolve, reject) => this.#ends.push({ resolve, reject }));
    this.written.push(content);
  }

  get underWay(): number {
    return this.#ends.length;
  }

  async end(error?: Error): Promise<void> {
    const end = this.#ends.shift()!;
    if (error) end.reject(error);
    else end.resolve();
    await settled();
  }
}

const settled = () => new Promise<void>((resolve) => setImmediate(resolve));

test("each caller waits for a write that includes its change; concurrent callers share one", async (t) => {
  const file = new SlowFile();
  const writes = new WriteCoalescer(() => file.write());
  const resolved: number[] = [];
  const change = () => {
    const content = ++file.content;
    void writes.request().then(() => resolved.push(content));
  };
  change();
  await settled();
  for (let i = 0; i < 10; i++) change();
  await settled();
  t.is(file.underWay, 1, "one at a time");
  await file.end();
  t.deepEqual(resolved, [1]);
  t.is(file.underWay, 1);
  await file.end();
  t.deepEqual(file.written, [1, 11]);
  t.deepEqual(
    resolved,
    Array.from({ length: 11 }, (_, i) => i + 1),
  );
  t.is(file.underWay, 0, "and then none");
});

test("a failed write rejects its callers, and the next write is still attempted", async (t) => {
  const file = new SlowFile();
  const writes = new WriteCoalescer(() => file.write());
  const first = writes.request();
  await settled();
  const second = writes.request();
  const failed = t.throwsAsync(first, { message: "the disk is full" });
  await file.end(new Error("the disk is full"));
  await failed;
  await file.end();
  await t.notThrowsAsync(second);
});

test("reads that arrive during a read share the next one, also after a failure", async (t) => {
  const coalescer = new ReadCoalescer<number>();
  let reads = 0;
  const read = async () => {
    if (++reads === 1) throw new Error("the first read fails");
    return reads;
  };
  const [first, ...others] = [1, 2, 3].map(() => coalescer.request("image", read));
  await t.throwsAsync(first!, { message: "the first read fails" });
  t.deepEqual(await Promise.all(others), [2, 2]);
  t.deepEqual(await Promise.all(["image", "other"].map((key) => coalescer.request(key, read))), [3, 4]);
});
