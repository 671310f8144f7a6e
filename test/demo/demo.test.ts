/** The demo as a person runs it. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { resolve } from "node:path";
import test from "ava";
import { displayWidth } from "../../src/cli/render/table.js";
import { tracesOnMachine } from "../leaks/traces.js";
import { IS_SOAK } from "../soak.js";

const DEMO = resolve(import.meta.dirname, "../../scripts/demo/main.js");

class Run {
  output = "";
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown[]>;

  constructor(...flags: readonly string[]) {
    this.#child = spawn(process.execPath, [DEMO, ...flags], { stdio: ["ignore", "pipe", "pipe"] });
    this.#ended = once(this.#child, "close");
    for (const stream of [this.#child.stdout!, this.#child.stderr!]) {
      stream.setEncoding("utf8").on("data", (text: string) => {
        this.output += text;
      });
    }
  }

  async until(text: string): Promise<void> {
    while (!this.output.includes(text)) await once(this.#child.stdout!, "data");
  }

  interrupt(): void {
    this.#child.kill("SIGINT");
  }

  /** @returns the exit status */
  async end(): Promise<number> {
    const [status] = await this.#ended;
    return status as number;
  }

  /** The resources on this machine that are named after this run of the demo. */
  get traces(): readonly string[] {
    return tracesOnMachine().filter((line) => line.includes(`-d${this.#child.pid! % 100_000}-`));
  }
}

// The whole demo takes minutes. It checks its own claims about the cluster on every run.
if (IS_SOAK)
  test.serial("no line of the demo is cut off, or wider than 80 columns", async (t) => {
    t.timeout(900_000);
    const run = new Run();
    await run.end();
    t.regex(run.output, /^(?:Everything held|Not kept), in /m, "it has shown all of its steps");
    const lines = run.output.split("\n");
    t.deepEqual(
      lines.filter((line) => line.includes("…") || displayWidth(line) > 80),
      [],
    );
  });

test.serial("Ctrl-C ends the demo while engines start, and nothing stays", async (t) => {
  t.timeout(600_000);
  const run = new Run();
  await run.until("Docker Engine of its own");
  run.interrupt();
  t.is(await run.end(), 130, run.output);
  t.notRegex(run.output, /failed/);
  t.deepEqual(run.traces, []);
});
