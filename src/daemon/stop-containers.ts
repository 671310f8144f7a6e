/**
 * `stop-containers.js STATE_DIR` stops the containers of the node's tasks when the host shuts down, each with its own stop signal and grace
 * period. The engine does not do that with live-restore, and systemd kills it after 90 seconds otherwise.
 */

import { existsSync } from "node:fs";
import { EngineClient } from "../agent/engine/engine-client.js";
import { isStatus } from "../agent/engine/engine-error.js";
import type { ContainerSummary } from "../agent/engine/engine-types.js";
import { hasRuntime, rememberedEngine } from "../agent/engine/oci-runtime.js";
import { logLine } from "../log/log-line.js";
import { NODE_LABEL, TASK_LABEL } from "../model/labels/spec-labels.js";
import { readMembership } from "./state/membership.js";

/** How long the engine may take to answer a question, so that a hung one does not hold up the shutdown. */
const ANSWER_TIMEOUT_MS = 20_000;
/** The StopTimeout of a container that has none. */
const DEFAULT_STOP_TIMEOUT_SECONDS = 10;
/** The longest delay that setTimeout supports. */
const MAX_TIMEOUT_MS = 2 ** 31 - 1;
/** The second round finds containers whose start was under way during the first. */
const ROUNDS = 2;

async function main(stateDir: string | undefined): Promise<void> {
  if (!stateDir) throw new Error("missing argument: the state directory");
  const socketPath = rememberedEngine(stateDir);
  if (socketPath === undefined || !existsSync(socketPath) || !hasRuntime(stateDir)) return;
  const nodeId = readMembership(stateDir)?.nodeId;
  if (nodeId === undefined) return;
  const client = new EngineClient(socketPath);
  try {
    for (let round = 0; round < ROUNDS; round++) await stopAll(client, nodeId);
  } finally {
    client.close();
  }
}

/** Stops the containers of tasks at once. Those that hold the volumes of processes have no task label, and stay. */
async function stopAll(client: EngineClient, nodeId: string): Promise<void> {
  const filters = JSON.stringify({ label: [`${NODE_LABEL}=${nodeId}`, TASK_LABEL] });
  const request = { path: "/containers/json", query: { filters }, timeoutMs: ANSWER_TIMEOUT_MS };
  const running = await client.json<readonly ContainerSummary[]>(request);
  await Promise.all(running.map(({ Id: id }) => stop(client, id).catch(report)));
}

async function stop(client: EngineClient, id: string): Promise<void> {
  type Details = { readonly Config: { readonly StopTimeout?: number } };
  try {
    const details = await client.json<Details>({ path: `/containers/${id}/json`, timeoutMs: ANSWER_TIMEOUT_MS });
    const graceMs = (details.Config.StopTimeout ?? DEFAULT_STOP_TIMEOUT_SECONDS) * 1000;
    const timeoutMs = Math.min(graceMs + ANSWER_TIMEOUT_MS, MAX_TIMEOUT_MS);
    // A stream has a connection of its own: in the pool, containers would wait for each other's grace periods.
    (await client.stream({ method: "POST", path: `/containers/${id}/stop`, timeoutMs })).destroy();
  } catch (error) {
    if (!isStatus(error, 404)) throw new Error(`container ${id.slice(0, 12)}: ${(error as Error).message}`);
  }
}

function report(error: Error): void {
  process.stderr.write(`tswarmd: cannot stop the containers of tasks: ${logLine(error.message)}\n`);
  process.exitCode = 1;
}

main(process.argv[2]).catch(report);
