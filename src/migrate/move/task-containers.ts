/** Finds and stops the containers of a node's tasks. Both sides give them the same label. */
import type { EngineClient } from "../../agent/engine/engine-client.js";

/** The engine answers when the container has stopped, which may take its whole stop grace period. */
const STOP_TIMEOUT_MS = 600_000;

export async function runningTaskContainers(engine: EngineClient, nodeId: string): Promise<readonly string[]> {
  const filters = JSON.stringify({ label: [`com.docker.swarm.node.id=${nodeId}`] });
  const found = await engine.json<readonly { readonly Id: string }[]>({ path: "/containers/json", query: { filters } });
  return found.map(({ Id }) => Id);
}

export async function stopTaskContainers(engine: EngineClient, nodeId: string): Promise<void> {
  const stop = (id: string) =>
    engine.json({ method: "POST", path: `/containers/${id}/stop`, timeoutMs: STOP_TIMEOUT_MS });
  await Promise.all((await runningTaskContainers(engine, nodeId)).map(stop));
}
