/** Applies the leader's guards in the client while one of Docker's managers leads, so that a deployment is refused before its first write. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { checkFeatureChanges, checkUnderDocker, type ServiceChange } from "../../manager/docker-guards/feature-use.js";
import { FEATURES } from "../../manager/features.js";
import { StatusError } from "../../rpc/status-error.js";
import { Overlay } from "../../store/overlay.js";

export type SpecWrite = ServiceChange;

/** @returns the reason why the write is refused; undefined if it is not */
export function refusalUnder(managers: readonly Node[], write: SpecWrite): string | undefined {
  const read = new Overlay({ get: () => undefined, all: () => [], find: () => [] });
  for (const node of managers) read.put("node", node);
  try {
    checkUnderDocker(read, { ...write, features: FEATURES });
    checkFeatureChanges(read, { ...write, features: FEATURES }, "");
    return undefined;
  } catch (error) {
    if (error instanceof StatusError) return error.message;
    throw error;
  }
}
