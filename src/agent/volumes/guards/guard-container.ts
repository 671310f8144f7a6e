/**
 * A guard is a container that sleeps with one volume mounted. It has to run, because a prune removes the containers
 * that do not, and then their volumes.
 */
import { createHash } from "node:crypto";
import { NODE_LABEL } from "../../../model/labels/spec-labels.js";
import type { EngineClient } from "../../engine/engine-client.js";
import { ignoreGone, isStatus } from "../../engine/engine-error.js";
import { LOCAL_DRIVER, type Volume } from "../contract.js";
import { createHolder, holderConfig } from "../volume-holder.js";

const GUARD_LABEL = "com.tswarm.guards-volume";
/** A prune can remove a guard, or its image, before it has started. */
const ATTEMPTS = 5;

interface EngineVolume {
  readonly Driver: string;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly Options?: Readonly<Record<string, string>> | null;
}

export function isPruneGuard({ Labels }: { readonly Labels?: Readonly<Record<string, string>> | null }): boolean {
  return Labels?.[GUARD_LABEL] !== undefined;
}

/**
 * Starts a volume's guard, unless it runs. Only plain volumes get one: no prune deletes others.
 * @param newLabels those of a volume that was just created, and is still empty. If a prune has deleted it, the engine
 * creates it again together with the guard, so that it is in use from its first moment.
 * @throws EngineError
 */
export async function startGuard(
  client: EngineClient,
  nodeId: string,
  name: string,
  newLabels?: Volume["labels"],
): Promise<void> {
  const guard = guardName(nodeId, name);
  for (let attempt = 1; ; attempt++) {
    const found = await client.json<EngineVolume>({ path: `/volumes/${encodeURIComponent(name)}` }).catch(ignoreGone);
    const volume: EngineVolume | undefined = found ?? (newLabels && { Driver: LOCAL_DRIVER, Labels: newLabels });
    if (volume?.Driver !== LOCAL_DRIVER || Object.keys(volume.Options ?? {}).length > 0) return;
    const draft = { name, driver: LOCAL_DRIVER, options: {}, labels: volume.Labels ?? {} };
    try {
      await createHolder(client, guard, holderConfig({ [NODE_LABEL]: nodeId, [GUARD_LABEL]: name }, [draft])).catch(
        (error: unknown) => {
          if (!isStatus(error, 409)) throw error;
        },
      );
      await client.json({ method: "POST", path: `/containers/${guard}/start` });
      return;
    } catch (error) {
      if (attempt === ATTEMPTS || !isStatus(error, 404, 409)) throw error;
    }
  }
}

/** Removes a volume's guard if there is one, and never the volume. @throws EngineError */
export async function removeGuard(client: EngineClient, nodeId: string, name: string): Promise<void> {
  const request = { method: "DELETE", path: `/containers/${guardName(nodeId, name)}`, query: { force: "1" } } as const;
  await client.json(request).catch(ignoreGone);
}

function guardName(nodeId: string, volume: string): string {
  return `tswarm-guard-${createHash("sha256").update(`${nodeId}/${volume}`).digest("hex").slice(0, 16)}`;
}
