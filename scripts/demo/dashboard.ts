/** Serves the dashboard of the demo's cluster, and prints its links. */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { BUILD } from "../fabric/programs.js";
import type { Stage } from "./stage.js";

/** Runs `tsctl dashboard` until the signal is aborted. A link opens once, so each use prints the next. */
export function showDashboard(stage: Stage, socket: string, signal: AbortSignal): void {
  const tsctl = spawn(process.execPath, [join(BUILD, "src/cli/main.js"), "-s", socket, "dashboard"], {
    stdio: ["ignore", "pipe", "pipe"],
  });
  signal.addEventListener("abort", () => tsctl.kill());
  createInterface({ input: tsctl.stdout }).on("line", (link) => stage.say(`\nThe dashboard opens once at\n  ${link}`));
  createInterface({ input: tsctl.stderr }).on("line", (line) => line.startsWith("tsctl:") && stage.say(line));
}
