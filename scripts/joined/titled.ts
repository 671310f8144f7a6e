/**
 * What test files get when they import "ava" (see entry-file.ts). In a file that AVA runs by itself, this is AVA's
 * `test`. Files that share a process get one that collects their tests and hooks. They then run one after the other,
 * each as AVA would run it: the hooks, the serial tests one by one, and then the other tests together.
 */
import { setImmediate } from "node:timers/promises";
import ava, { type ExecutionContext } from "ava";
import { measureFile } from "./file-times.js";

type Run = (t: ExecutionContext) => unknown;
type Kind = "serial" | "concurrent" | "skip" | "before" | "beforeEach" | "afterEach" | "after";

interface Declaration {
  readonly kind: Kind;
  readonly title: string;
  readonly run: Run;
}

/** A test file's name, which begins its titles, its URL, and what imports it. */
type JoinedFile = readonly [name: string, url: string, load: () => Promise<unknown>];

let test: unknown = ava;

export { test as default };

/** Imports the files, and declares their tests. */
export async function joinFiles(files: readonly JoinedFile[]): Promise<void> {
  const collected: Declaration[][] = [];
  const collect = (kind: Kind) => (first: string | Run, second?: Run) => {
    const [title, run] = typeof first === "string" ? [first, second!] : ["", first];
    collected.at(-1)!.push({ kind, title, run });
  };
  const chained = {
    skip: collect("skip"),
    before: collect("before"),
    beforeEach: collect("beforeEach"),
    afterEach: { always: collect("afterEach") },
    after: { always: collect("after") },
  };
  const meta = { file: "" };
  const serial = Object.assign(collect("serial"), chained);
  test = Object.assign(collect("concurrent"), chained, { serial, meta });
  for (const [, url, load] of files) {
    collected.push([]);
    meta.file = url;
    await load();
  }
  for (const [index, [name]] of files.entries()) declareFile(name, collected[index]!);
}

/** Resolves when the tests that AVA has started so far have ended, with their teardown. */
let ended: Promise<unknown> | undefined;

/**
 * AVA starts all tests at once, in this order, and each waits for its turn. Its durations include that wait, so
 * scripts/report leaves them out.
 */
function declareFile(name: string, declarations: readonly Declaration[]): void {
  const all = (kind: Kind) => declarations.filter((one) => one.kind === kind);
  const fullTitle = (title: string) => [...name.split("/"), title].join(" › ");
  const runHooks = async (kind: Kind, t: ExecutionContext) => {
    for (const { run } of all(kind)) await run(t);
    // A hook's time limit is not that of the test.
    t.timeout.clear();
  };
  const tests = [...all("serial"), ...all("concurrent")];
  if (tests.length + all("skip").length === 0) throw new Error(`test/${name}.test.ts declares no test`);
  let serialEnded: typeof ended;
  let prepared: Promise<void> | undefined;
  let recordTimes: (() => void) | undefined;
  let unfinished = 0;
  for (const { title } of all("skip")) ava.skip(fullTitle(title), () => {});
  for (const { kind, title, run } of tests) {
    ava(fullTitle(title), async (t) => {
      unfinished++;
      ended ??= setImmediate();
      if (kind === "concurrent") serialEnded ??= ended;
      const turn = serialEnded ?? ended;
      // AVA runs teardown functions in reverse order, also after one has failed. The pause lets it send the result.
      const end = new Promise((resolve) => t.teardown(() => resolve(setImmediate())));
      ended = Promise.all([ended, end]);
      t.teardown(async () => {
        if (--unfinished === 0) await runHooks("after", t).finally(recordTimes);
      });
      await turn;
      recordTimes ??= measureFile(name);
      prepared ??= runHooks("before", t);
      await prepared;
      t.teardown(() => runHooks("afterEach", t));
      await runHooks("beforeEach", t);
      await run(t);
    });
  }
}
