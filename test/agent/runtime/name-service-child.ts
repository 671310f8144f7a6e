/**
 * Runs as an agent on a host with nscd(8), in a mount namespace with a private /run/nscd: see sandbox.test.ts. Prints how the host and a task
 * resolve a name that is only in the task's /etc/hosts.
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { until } from "../../../scripts/fabric/poll.js";
import type { TaskSandbox } from "../../../src/agent/runtime/contract.js";
import { ProcessExecutor } from "../../../src/agent/runtime/process/process-executor.js";
import { processTask } from "./task-bed.js";

const order = JSON.parse(process.argv[2]!) as { stateDir: string; nodeId: string; sandbox: TaskSandbox };
const daemon = spawn("nscd", ["--foreground"], { stdio: "ignore" });
const executor = new ProcessExecutor({ ...order, log: (line) => console.error(line) });
try {
  await until(() => spawnSync("nscd", ["--statistics"], { stdio: "ignore" }).status === 0);
  const task = executor.controller(processTask("one", ["sleep", "600"]));
  await task.prepare();
  const { pid } = await task.start(order.sandbox);
  const look = (program: string, ...args: readonly string[]) =>
    spawnSync(program, [...args, "getent", "hosts", "web-one"], { encoding: "utf8" }).stdout.split(" ")[0] || "unknown";
  console.log(`host: ${look("env")}`);
  console.log(`task: ${look("nsenter", `--target=${pid}`, "--mount", "--")}`);
  await executor.purge("one");
} finally {
  const ended = once(daemon, "exit");
  daemon.kill("SIGTERM");
  await ended;
}
