/** Tests output files: how tasks write them, the recorder that watches them, and their readers. */

import { execFileSync } from "node:child_process";
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  unlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { OutputReader, type ReadFrom } from "../../../src/agent/logs/output-reader.js";
import { OutputRecorder } from "../../../src/agent/logs/output-recorder.js";

const KEPT_BYTES = 64 * 1024;
const ALL: ReadFrom = { lines: undefined, sinceNanos: 0n };

interface Bed {
  readonly recorder: OutputRecorder;
  readonly folder: string;
  readonly path: string;
  /** Replaces the recorder with a new one, as an agent restart does. */
  restart(): Promise<OutputRecorder>;
}

async function bed(t: ExecutionContext): Promise<Bed> {
  const folder = mkdtempSync(join(tmpdir(), "tswarm-logs-"));
  const make = async () => {
    const recorder = new OutputRecorder({ folder, keptBytes: KEPT_BYTES, log: (line) => t.fail(line) });
    await recorder.start();
    return recorder;
  };
  mkdirSync(join(folder, "task1"));
  let current = await make();
  t.teardown(async () => {
    await current.stop();
    rmSync(folder, { recursive: true });
  });
  return {
    folder,
    path: join(folder, "task1", "stdout"),
    get recorder() {
      return current;
    },
    restart: async () => {
      await current.stop();
      current = await make();
      return current;
    },
  };
}

/** Reads all lines from the position `from`, as text. */
async function read({ recorder }: Bed, from: ReadFrom = ALL): Promise<readonly string[]> {
  const file = recorder.file("task1", "stdout")!;
  const reader = (await OutputReader.open(file, from))!;
  const lines: string[] = [];
  try {
    while (reader.hasMore()) for (const { data } of await reader.next()) lines.push(data.toString());
    const rest = await reader.rest();
    if (rest) lines.push(rest.data.toString());
  } finally {
    await reader.close();
  }
  return lines;
}

/** Appends text as if it had been written at `second`. Readers see the content and the modification time change atomically. */
function writeAt(path: string, text: string, second: number): void {
  const before = existsSync(path) ? readFileSync(path, "utf8") : "";
  writeFileSync(`${path}.new`, before + text);
  utimesSync(`${path}.new`, second, second);
  renameSync(`${path}.new`, path);
}

test("inotify reports writes, also in a new folder; each line carries the time of its write", async (t) => {
  const world = await bed(t);
  mkdirSync(join(world.folder, "task2"));
  const path = join(world.folder, "task2", "stderr");
  appendFileSync(path, "one\n");
  await until("it is seen", () => world.recorder.file("task2", "stderr")?.sizeBytes === 4);
  const file = world.recorder.file("task2", "stderr")!;
  let grown = 0;
  const end = file.onGrowth(() => grown++);
  const first = statSync(path, { bigint: true }).mtimeNs;
  appendFileSync(path, "two\n");
  await until("it has grown", () => grown > 0);
  end();
  const reader = (await OutputReader.open(file, ALL))!;
  const [one, two] = await reader.next();
  await reader.close();
  t.deepEqual([one!.data.toString(), two!.data.toString()], ["one\n", "two\n"]);
  t.is(one!.nanos, first);
  t.is(two!.nanos, statSync(path, { bigint: true }).mtimeNs);
});

test("a restarted agent keeps earlier timestamps; output written in between gets the time of the last write", async (t) => {
  const world = await bed(t);
  for (const second of [1000, 2000]) {
    writeAt(world.path, `at ${second}\n`, second);
    await world.recorder.file("task1", "stdout")!.refresh();
  }
  await world.recorder.stop();
  writeAt(world.path, "unseen\n", 3000);
  writeAt(world.path, "unseen too\n", 4000);
  const file = (await world.restart()).file("task1", "stdout")!;
  const reader = (await OutputReader.open(file, ALL))!;
  const lines = await reader.next();
  await reader.close();
  t.deepEqual(
    lines.map(({ data, nanos }) => [data.toString(), nanos / 1_000_000_000n]),
    [
      ["at 1000\n", 1000n],
      ["at 2000\n", 2000n],
      ["unseen\n", 4000n],
      ["unseen too\n", 4000n],
    ],
  );
});

test("marks in memory and on disk give the same timestamps, before and after a restart", async (t) => {
  const world = await bed(t);
  const count = 300;
  let text = "";
  for (let second = 1; second <= count; second++) {
    writeAt(world.path, `${second}\n`, second);
    text += `${second}\n`;
    await world.recorder.file("task1", "stdout")!.refresh();
  }
  const times = async () => {
    const reader = (await OutputReader.open(world.recorder.file("task1", "stdout")!, ALL))!;
    const lines = await reader.next();
    await reader.close();
    t.is(lines.map(({ data }) => data.toString()).join(""), text);
    return lines.map(({ nanos }) => Number(nanos / 1_000_000_000n));
  };
  const expected = Array.from({ length: count }, (_, at) => at + 1);
  t.deepEqual(await times(), expected);
  await world.restart();
  t.deepEqual(await times(), expected);
  t.deepEqual(await read(world, { lines: undefined, sinceNanos: 299n * 1_000_000_000n }), ["299\n", "300\n"]);
});

test("tail and since select the expected lines", async (t) => {
  const world = await bed(t);
  for (const second of [1000, 2000, 3000]) {
    writeAt(world.path, `a${second}\nb${second}\n`, second);
    await world.recorder.file("task1", "stdout")!.refresh();
  }
  const since = (second: number) => ({ lines: undefined, sinceNanos: BigInt(second) * 1_000_000_000n });
  t.deepEqual(await read(world, { lines: 0, sinceNanos: 0n }), []);
  t.deepEqual(await read(world, { lines: 1, sinceNanos: 0n }), ["b3000\n"]);
  t.deepEqual(await read(world, { lines: 3, sinceNanos: 0n }), ["b2000\n", "a3000\n", "b3000\n"]);
  t.is((await read(world, { lines: 100, sinceNanos: 0n })).length, 6);
  t.deepEqual(await read(world, since(2001)), ["a3000\n", "b3000\n"]);
  t.is((await read(world, since(2000))).length, 4);
  t.deepEqual(await read(world, since(3001)), []);
  t.deepEqual(await read(world, { ...since(2000), lines: 1 }), ["b3000\n"]);
  appendFileSync(world.path, "no end");
  await world.recorder.file("task1", "stdout")!.refresh();
  t.deepEqual(await read(world, { lines: 2, sinceNanos: 0n }), ["b3000\n", "no end"]);
});

test("a line that is marked in the middle is whole, and has the time of its end", async (t) => {
  const world = await bed(t);
  const file = world.recorder.file("task1", "stdout")!;
  writeAt(world.path, "first\nhalf", 1000);
  await file.refresh();
  writeAt(world.path, " and half\n", 2000);
  await file.refresh();
  t.deepEqual(await read(world, { lines: undefined, sinceNanos: 1500n * 1_000_000_000n }), ["half and half\n"]);
});

test("a long line is split into pieces, wherever reading starts", async (t) => {
  const world = await bed(t);
  const long = "x".repeat(40_000);
  appendFileSync(world.path, `short\n${long}\nlast\n`);
  await world.recorder.file("task1", "stdout")!.refresh();
  const lines = await read(world);
  t.deepEqual(
    lines.map(({ length }) => length),
    [6, 16_384, 16_384, 40_001 - 32_768, 5],
  );
  t.is(lines.slice(1, 4).join(""), `${long}\n`);
  t.deepEqual(await read(world, { lines: 2, sinceNanos: 0n }), lines.slice(1));
});

test("of a file whose oldest part was punched out the rest is read, from the beginning of a line", async (t) => {
  const world = await bed(t);
  const total = 20_000;
  const text = (number: number) => `line ${number}\n`;
  for (let at = 0; at < total; at += 1000) {
    appendFileSync(world.path, Array.from({ length: 1000 }, (_, more) => text(at + more)).join(""));
  }
  await world.recorder.file("task1", "stdout")!.refresh();
  const { size } = statSync(world.path);
  const punched = Math.floor((size - KEPT_BYTES) / 4096) * 4096;
  execFileSync("fallocate", ["--punch-hole", "--offset", "0", "--length", String(punched), world.path]);
  const lines = await read(world);
  const first = Number(lines[0]!.slice(5));
  t.deepEqual(
    lines,
    Array.from({ length: total - first }, (_, more) => text(first + more)),
  );
  const bytes = lines.join("").length;
  t.true(bytes <= KEPT_BYTES && bytes > KEPT_BYTES - 20, `${bytes} of ${KEPT_BYTES}`);
});

test("a reader that falls behind the trimming learns how many bytes were dropped", async (t) => {
  const world = await bed(t);
  const file = world.recorder.file("task1", "stdout")!;
  const line = `${"y".repeat(99)}\n`;
  appendFileSync(world.path, line.repeat(600));
  await file.refresh();
  const reader = (await OutputReader.open(file, ALL))!;
  let bytes = 0;
  for (const { data } of await reader.next()) bytes += data.length;
  appendFileSync(world.path, line.repeat(3000));
  await file.refresh();
  const { size } = statSync(world.path);
  const punched = Math.floor((size - KEPT_BYTES) / 4096) * 4096;
  execFileSync("fallocate", ["--punch-hole", "--offset", "0", "--length", String(punched), world.path]);
  while (reader.hasMore()) {
    for (const { data } of await reader.next()) {
      t.is(data.toString(), line);
      bytes += data.length;
    }
  }
  await reader.close();
  t.true(reader.lostBytes > 0);
  t.true(Math.abs(size - bytes - reader.lostBytes) < 2 * line.length + 1, "no more than the cut lines besides");
});

test("a file that was emptied begins anew, and so do its times", async (t) => {
  const world = await bed(t);
  const file = world.recorder.file("task1", "stdout")!;
  appendFileSync(world.path, "a long first life\n");
  await file.refresh();
  const reader = (await OutputReader.open(file, ALL))!;
  t.is((await reader.next()).length, 1);
  truncateSync(world.path, 0);
  appendFileSync(world.path, "anew\n");
  await file.refresh();
  t.true(reader.hasMore());
  const [line] = await reader.next();
  await reader.close();
  t.deepEqual([line!.data.toString(), line!.nanos], ["anew\n", statSync(world.path, { bigint: true }).mtimeNs]);
});

test("an open reader finishes an unlinked file, and its folder is not recreated", async (t) => {
  const world = await bed(t);
  const file = world.recorder.file("task1", "stdout")!;
  appendFileSync(world.path, "one\n");
  await file.refresh();
  const reader = (await OutputReader.open(file, ALL))!;
  appendFileSync(world.path, "two\n");
  unlinkSync(world.path);
  rmSync(join(world.folder, "task1"), { recursive: true });
  await reader.refresh();
  t.deepEqual(
    (await reader.next()).map(({ data }) => data.toString()),
    ["one\n", "two\n"],
  );
  await reader.close();
  await world.recorder.resync();
  t.is(world.recorder.file("task1", "stdout"), undefined);
  t.deepEqual(readdirSync(world.folder), []);
});

test("a task that writes all the time costs few marks", async (t) => {
  const world = await bed(t);
  const file = world.recorder.file("task1", "stdout")!;
  for (let number = 0; number < 3000; number++) {
    appendFileSync(world.path, `${number}\n`);
    if (number % 10 === 0) await new Promise((resolve) => setImmediate(resolve));
  }
  await file.refresh();
  await file.close();
  const bytes = statSync(join(world.folder, "task1", "times", "stdout")).size;
  t.true(bytes > 0 && bytes <= 301 * 16, `${bytes} bytes`);
});
