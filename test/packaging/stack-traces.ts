/** Checks that the programs and threads of an installation print the TypeScript file and line of an error. */
import { spawnSync } from "node:child_process";
import type { ExecutionContext } from "ava";
import { sourceText } from "../sources.js";

/** @param home the directory that contains build/ */
export function checkStackTraces(t: ExecutionContext, node: string, home: string): void {
  /** Runs code that ends with an error, and returns the source line of the trace's first frame in src/. */
  const failingLine = (code: string, ...args: string[]) => {
    const { stderr } = spawnSync(node, ["--eval", code, "--", "program", ...args], { encoding: "utf8" });
    const [, path, line] = /[ (](src\/\S+\.ts):(\d+):\d+/.exec(stderr) ?? [];
    if (!path) throw new Error(`the trace names no TypeScript file: ${stderr}`);
    return sourceText(path).split("\n")[Number(line) - 1]!;
  };
  const broken = (what: string, program: string) =>
    `${what} = () => { throw new TypeError("broken"); }; import("${home}/build/src/${program}")`;
  t.regex(failingLine(broken("process.stdout.write", "cli/tsctl.cjs"), "--version"), /stdout\.write\(/);
  t.regex(failingLine(broken("process.argv.slice", "manager/main.js")), /process\.argv\.slice\(/);
  t.regex(failingLine(broken("process.exit", "daemon/main.js"), "--no-such-flag"), /process\.exit\(/);
  // The thread is started without its data.
  t.regex(failingLine(`new worker_threads.Worker("${home}/build/bundles/engine-api.cjs")`), /workerData/);
}
