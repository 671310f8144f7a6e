/** Runs one health check of a container from the agent, through the engine's exec. */

import type { Clock } from "../../clock.js";
import type { ContainerDetails } from "../../engine/engine-types.js";
import type { HealthSpec, HealthTimes } from "../../health/health-spec.js";
import type { CheckResult } from "../../health/health-text.js";
import type { HealthCheck } from "../../health/health-watch.js";
import type { ExecSession, ExecSpec } from "../contract.js";

/** How much of a check's output is kept: as much as an engine keeps. */
const OUTPUT_BYTES = 4096;

export class ContainerExecCheck implements HealthCheck {
  readonly times: HealthTimes;
  readonly #command: readonly string[];
  readonly #startedMs: number;
  readonly #clock: Clock;
  readonly #container: { exec(spec: ExecSpec): Promise<ExecSession> };

  constructor(
    { command, times }: HealthSpec,
    { State: state }: ContainerDetails,
    clock: Clock,
    container: { exec(spec: ExecSpec): Promise<ExecSession> },
  ) {
    this.times = times;
    this.#command = command;
    this.#startedMs = Date.parse(state.StartedAt);
    this.#clock = clock;
    this.#container = container;
  }

  runsForMs(): number {
    return Math.max(0, this.#clock.now() - this.#startedMs);
  }

  async check(signal: AbortSignal): Promise<CheckResult> {
    const session = await this.#container.exec({ command: this.#command, env: [], dir: "", user: "", stdin: false });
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

  close(): void {}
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
