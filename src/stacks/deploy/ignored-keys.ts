/** Decides which newly supported Compose keys running services keep ignoring, so that an upgrade restarts nothing. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import { hasHooks } from "../../model/hooks/lifecycle-hooks.js";
import { serviceNetworks } from "../../model/service-spec.js";
import { ownerName } from "../../model/sidecars.js";
import { APPLY_FLAG } from "../../model/stacks/ignored-by-docker.js";
import { cleanPath } from "../../model/volumes/volume-directories.js";
import { containerOf, mountsOf } from "../../model/workload.js";
import { ClientError } from "../../operations/failure.js";
import { type LiveObjects, nameOf } from "../../rollout/plan/live-stack.js";
import { namingOf } from "../../rollout/plan/references.js";
import { isolatedNetwork, type NewKey, SHM_PATH, type Stack, type StackService } from "../../rollout/stack.js";

export interface IgnoredKey {
  /** The name of the service in the file. */
  readonly service: string;
  readonly key: NewKey["key"];
  readonly warning: string;
}

/**
 * Lists the keys that existing services have never had. One that another client has dropped applies again.
 * @param isMigrated tells whether a service was created under Docker
 * @param revisions the earlier specifications of services, by their ids
 */
export function ignoredKeys(
  stack: Stack,
  live: LiveObjects,
  isMigrated: (service: Service) => boolean,
  revisions: ReadonlyMap<string, readonly Service["spec"][]> = new Map(),
): readonly IgnoredKey[] {
  return stack.services.flatMap((wanted) => {
    const name = nameOf(wanted);
    const present = live.services.find((one) => nameOf(one) === name);
    if (!present) return [];
    const earlier = [present.previousSpec, ...(revisions.get(present.id) ?? [])].filter((spec) => spec !== undefined);
    return (wanted.newKeys ?? [])
      .filter(({ key }) => !DOCKER_ONLY.includes(key) || isMigrated(present))
      .filter((one) => !hasKey(one, present, wanted, live))
      .filter((one) => one.refusal || !earlier.some((spec) => hasKey(one, { ...present, spec }, wanted, live)))
      .map(({ key, refusal }) => ({
        service: wanted.name,
        key,
        warning: refusal
          ? `${refusal}; service ${name} is already deployed without ${key}, and keeps running that way`
          : `service ${name} keeps running without ${key}, although the Compose file sets that key; earlier deployments ignored the key, so it is not applied to the existing service unless you ask; to apply the key, deploy again with ${APPLY_FLAG}, which replaces the service's tasks`,
      }));
  });
}

/** The keys that only Docker ignores: every version of tswarm has applied them. */
const DOCKER_ONLY: readonly NewKey["key"][] = ["tmpfs", "oom_score_adj"];

/** Returns whether a key is in effect, with any value. */
function hasKey({ key, targets = [] }: NewKey, present: Service, wanted: StackService, live: LiveObjects): boolean {
  const mounts = mountsOf(present.spec);
  switch (key) {
    case "network_mode": {
      if (ownerName(present.spec?.task) !== undefined) return true;
      const names = serviceNetworks(present.spec).map(({ target }) => namingOf(live).network(target));
      return names.includes("host") || names.includes(isolatedNetwork(nameOf(present)));
    }
    case "shm_size":
      return mounts.some(({ target }) => cleanPath(target) === SHM_PATH);
    case "tmpfs": {
      const ofOtherKeys = mountsOf(wanted.spec)
        .map(({ target }) => target)
        .filter((target) => !targets.includes(target));
      return mounts.some(({ type, target }) => type === MountType.TMPFS && !ofOtherKeys.includes(target));
    }
    case "oom_score_adj":
      return containerOf(present.spec?.task)?.oomScoreAdj !== 0;
    case "post_start":
    case "pre_stop":
      return hasHooks(present.spec?.task);
    default:
      return false;
  }
}

/** @throws ClientError that names the first key that can neither take effect nor be ignored, and counts the others */
export function checkNewKeys({ services }: Stack): void {
  const [first, ...others] = services.flatMap(({ newKeys = [] }) => newKeys.flatMap(({ refusal }) => refusal ?? []));
  if (first === undefined) return;
  const more = others.length > 0 ? `; "tsctl stack config" lists ${others.length} more` : "";
  throw new ClientError(`nothing was changed: ${first}${more}`);
}
