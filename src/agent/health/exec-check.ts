/** Runs one check as a further command in a task. */
import type { ExecSession, ExecSpec } from "../runtime/contract.js";
import type { CheckResult } from "./health-text.js";

/** How much of a check's output is kept: as much as an engine keeps. */
const OUTPUT_BYTES = 4096;

export interface CommandRunner {
  exec(spec: ExecSpec): Promise<ExecSession>;
}

/**
 * Runs a check, and resolves when it has ended.
 * @param signal kills the check with its descendants
 * @throws Error when the runtime cannot run it
 */
export async function execCheck(
  task: CommandRunner,
  command: readonly string[],
  signal: AbortSignal,
): Promise<CheckResult> {
  const session = await task.exec({ command, env: [], dir: "", user: "", stdin: false });
  const end = () => session.close();
  if (signal.aborted) end();
  else signal.addEventListener("abort", end, { once: true });
  try {
    const outputs = await Promise.all([session.stdout, session.stderr].map(readHead));
    const status = await session.exit;
    return { status: signal.aborted ? undefined : status, output: outputs.join("").slice(0, OUTPUT_BYTES) };
  } finally {
    signal.removeEventListener("abort", end);
  }
}

async function readHead(stream: AsyncIterable<Buffer>): Promise<string> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of stream) {
    if (bytes < OUTPUT_BYTES) parts.push(part);
    bytes += part.length;
  }
  return Buffer.concat(parts).toString("utf8");
}
