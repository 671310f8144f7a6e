/** Tells the writes and deployments that end a hold from those that leave it or are refused. The module is pure. */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { HeldDeployment, HeldService } from "../../../../api/generated/tswarm/v1/recovery.js";
import type { ProjectValue } from "../../../../api/generated/tswarm/v1/replaced_values.js";
import { WhenHeld } from "../../../../api/generated/tswarm/v1/service_images.js";
import {
  OLD_FILES_ANYWAY,
  OLD_FILES_CAUSE,
  OLD_FILES_REMEDY,
  oldFilesText,
  outdatesState,
} from "../../../../model/held-services.js";
import { digestAt, taskValues, valueNames } from "../../../../model/task-values.js";
import { tsctl } from "../../../../model/text/shell-quote.js";
import { failedPrecondition, type StatusError } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import { recoveryOf } from "../../../recovery-holds.js";
import { routeSecrets } from "../../ingress/route-secrets.js";
import { digestOf, readDigest } from "./service-digest.js";

/** Whether an update is a person's decision about the holds of its name. @throws StatusError for old files */
export function decidesHold(
  stored: Service,
  written: Service,
  whenHeld: WhenHeld | undefined,
  read: StoreReader,
): boolean {
  // The nodes may have a service of this name that was removed and created again, and so has another id.
  const held = recoveryOf(read)?.services.filter(({ name }) => name === serviceName(written)) ?? [];
  const own = held.find(({ id }) => id === written.id);
  if (whenHeld !== WhenHeld.END_HOLD) return own !== undefined && deploysAgain(own, stored, written, read);
  // Old files also lead to a write if they force it, or have another number of replicas.
  const isOutdated = own && outdatesState(own, routeSecrets(read, written.spec).length > 0);
  if (isOutdated && digestOf(written, read) === digestOf(stored, read)) throw oldFiles(own);
  refuseOldValues(stored, written, read);
  return held.length > 0;
}

/** The newest files bring back an old password too, if it comes from a variable that the cluster stores. @throws StatusError */
export function refuseOldValues(stored: Service, written: Pick<Service, "spec">, read: StoreReader): void {
  const held = recoveryOf(read)?.services.find(({ id }) => id === stored.id);
  const old = held ? oldValues(held, stored, written) : [];
  if (!held || old.length === 0) return;
  throw failedPrecondition(
    `service ${held.name} runs with a newer value of ${valueNames(old)} than this deployment has; ` +
      `${OLD_FILES_CAUSE}; ${OLD_FILES_REMEDY}; ${OLD_FILES_ANYWAY} "${tsctl("recovery release", held.name)}"`,
  );
}

/** Lists the values that a write keeps from the recovered state, although a node runs newer ones. */
function oldValues(held: HeldService, stored: Service, written: Pick<Service, "spec">): readonly ProjectValue[] {
  if (held.newerNodeIds.length === 0) return [];
  const [before, after] = [taskValues(stored.spec?.task), taskValues(written.spec?.task)];
  const isKept = (value: ProjectValue): boolean => digestAt(after, value) === digestAt(before, value);
  return held.newerValues.filter(isKept);
}

/** @throws StatusError if a deployment would leave a service as the state has it, although a node has a newer one */
export function refuseOldFiles(read: StoreReader, { keptNames, changesSecrets }: HeldDeployment): void {
  const held = recoveryOf(read)?.services.find(
    (one) => keptNames.includes(one.name) && outdatesState(one, changesSecrets),
  );
  if (held) throw oldFiles(held);
}

function oldFiles({ name }: HeldService): StatusError {
  return failedPrecondition(
    `${oldFilesText([name])}; ${OLD_FILES_CAUSE}; ${OLD_FILES_REMEDY}; ` +
      `${OLD_FILES_ANYWAY} "${tsctl("recovery release", name)}"`,
  );
}

/**
 * Whether an update deploys a held service again. Any other, such as scaling or a new label, builds on the recovered
 * specification, which may lack an allow list or have an old password.
 */
export function deploysAgain(held: HeldService, stored: Service, written: Service, read: StoreReader): boolean {
  if (held.isUnconfirmed || oldValues(held, stored, written).length > 0) return false;
  const [before, after] = [readDigest(digestOf(stored, read)), readDigest(digestOf(written, read))];
  const repeatsSettings = after.settings === (held.newerDigest || before.settings);
  const changesTasks = after.tasks !== before.tasks;
  return repeatsSettings && (held.hasNewerTasks ? changesTasks : held.newerDigest !== "");
}
