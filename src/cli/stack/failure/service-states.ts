/** Says what a failed deployment has done to each service, and which release the service runs. This module is pure. */
import { type Deployment, Deployment_State as State } from "../../../api/generated/tswarm/v1/deployments.js";
import type { RunningReleases_Entry as Entry, Release } from "../../../api/generated/tswarm/v1/releases.js";
import { isFoundRelease, releaseName } from "../../../model/stacks/releases.js";
import { readUpdateFailure } from "../../../model/status/update-report.js";
import { firstFew } from "../../../model/text/format.js";

const MAX_NAMED_SERVICES = 20;

export type Predicate = readonly [ofOne: string, ofSeveral: string];

export interface ServiceState {
  readonly service: string;
  readonly predicate: Predicate;
}

/** Another client may have changed it. */
const NOT_CHANGED = "not changed by this command";

const DOWN: Predicate = ["is down (no running task)", "are down (no running task)"];
const RETURNING: Predicate = [
  "is back on its earlier settings, but is down (no running task)",
  "are back on their earlier settings, but are down (no running task)",
];
const UNCHANGED: Predicate = [`was ${NOT_CHANGED}`, `were ${NOT_CHANGED}`];
export const STOPPED: Predicate = [
  'is stopped (no running task), as "tsctl stop" had left it before this deployment',
  'are stopped (no running task), as "tsctl stop" had left them before this deployment',
];
export const REMOVED: Predicate = [
  "was new, and the rollback has removed it",
  "were new, and the rollback has removed them",
];

/** Names the services that the deployment has created, updated or stopped. */
export function changedServices({ changes }: Deployment): readonly string[] {
  return changes.filter(({ kind, action }) => kind === "service" && action !== "removed").map(({ name }) => name);
}

/**
 * Returns the state of each service: first the one that has failed, then those that the deployment has changed.
 * @param altered the services that still store the settings of the failed deployment
 */
export function serviceStates(
  deployment: Deployment,
  entries: readonly Entry[],
  altered: readonly string[],
  releases: readonly Release[],
): readonly ServiceState[] {
  const changed = changedServices(deployment);
  const rank = ({ service }: Entry): number =>
    service === deployment.failure?.service ? 0 : changed.includes(service) ? 1 : 2;
  const describe = deployment.restores ? afterManualRollback : afterRelease;
  const whileDown = ({ service }: Entry): Predicate =>
    !deployment.restores && wasUpdated(deployment, service) && !altered.includes(service) ? RETURNING : DOWN;
  return entries
    .toSorted((one, other) => rank(one) - rank(other))
    .map((entry) => ({
      service: entry.service,
      predicate: entry.isDown
        ? whileDown(entry)
        : describe(deployment, releases, entry, changed.includes(entry.service), altered.includes(entry.service)),
    }));
}

/** Returns a sentence if all services are in the same state, and otherwise a list with one item for each state. */
export function stateList(states: readonly ServiceState[]): readonly string[] {
  const groups = [...Map.groupBy(states, ({ predicate }) => predicate[0]).values()];
  if (groups.length === 1) return [sentenceAbout(namesOf(states), states[0]!.predicate)];
  return [
    "The state of the services:",
    ...groups.map((alike) => `- ${serviceList(namesOf(alike))} ${alike[0]!.predicate[alike.length > 1 ? 1 : 0]}.`),
  ];
}

export function sentenceAbout(services: readonly string[], [ofOne, ofSeveral]: Predicate): string {
  const names = serviceList(services);
  return services.length > 1 ? `The services ${names} ${ofSeveral}.` : `The service ${names} ${ofOne}.`;
}

/** Names far more services than a sentence usually does, because a user looks here for the state of each. */
export function serviceList(services: readonly string[]): string {
  return firstFew(services.toSorted(), MAX_NAMED_SERVICES);
}

export function releasesText(numbers: readonly number[], releases: readonly Release[]): string {
  const found = numbers.filter((number) => isFoundRelease(releases, number));
  const known = numbers.filter((number) => number > 0 && !found.includes(number));
  const ofReleases = known.length > 0 ? [`release${known.length > 1 ? "s" : ""} ${known.join(" and ")}`] : [];
  const ofOthers = numbers.includes(0) ? ["a version that belongs to no release"] : [];
  return [...ofReleases, ...found.map((number) => releaseName(number, true)), ...ofOthers].join(" and ");
}

function wasUpdated({ changes }: Deployment, service: string): boolean {
  return changes.some(({ kind, name, action }) => kind === "service" && name === service && action === "updated");
}

function namesOf(states: readonly ServiceState[]): readonly string[] {
  return states.map(({ service }) => service);
}

function mixText(numbers: readonly number[], releases: readonly Release[]): string {
  return `${numbers.length > 1 ? "a mix of " : ""}${releasesText(numbers, releases)}`;
}

function running(participle: string, versions: string): Predicate {
  return [`was ${participle}, and runs ${versions}`, `were ${participle}, and run ${versions}`];
}

function afterRelease(
  deployment: Deployment,
  releases: readonly Release[],
  { service, numbers }: Entry,
  isChanged: boolean,
  isAltered: boolean,
): Predicate {
  const { release, state, failure, undoChanges } = deployment;
  const versions = mixText(numbers, releases);
  const hasFailed = service === failure?.service;
  const hasNew = release > 0 && numbers.includes(release);
  const isWrittenBack = undoChanges.some(({ kind, name }) => kind === "service" && name === service);
  if (hasNew && isWrittenBack && state === State.INTERRUPTED)
    return [`is being rolled back, and still runs ${versions}`, `are being rolled back, and still run ${versions}`];
  if (hasNew && numbers.length === 1) {
    // A job that has failed, or a server that nobody can reach, does not count as down.
    if (hasFailed) return [`is left at the failed release ${release}`, `are left at the failed release ${release}`];
    // A release also records the services that its deployment has left as other clients made them.
    const version = isChanged ? `the new release ${release}` : `the same version as before release ${release}`;
    return [`runs ${version}`, `run ${version}`];
  }
  if (!isChanged) return running(NOT_CHANGED, versions);
  if (hasNew) return running(state === State.ROLLED_BACK ? "partly rolled back" : "partly updated", versions);
  const isUndone = isWrittenBack || (hasFailed && readUpdateFailure(failure).kind === "rolled-back");
  if (isUndone) return running("rolled back", versions);
  // The service has begun a rollback by itself, which may not have finished.
  if (!isAltered)
    return [
      `is back on its earlier settings, and runs ${versions}`,
      `are back on their earlier settings, and run ${versions}`,
    ];
  return [`was given new settings, but still runs ${versions}`, `were given new settings, but still run ${versions}`];
}

/** The number under which a rollback by hand is recorded would only confuse, so it is shown as the restored one. */
function afterManualRollback(
  { release, restores }: Deployment,
  releases: readonly Release[],
  { numbers }: Entry,
  isChanged: boolean,
): Predicate {
  const shown = [...new Set(numbers.map((number) => (number > 0 && number === release ? restores : number)))];
  if (isChanged && shown.includes(restores))
    return running(shown.length > 1 ? "partly rolled back" : "rolled back", mixText(shown, releases));
  return numbers.includes(release) || shown.includes(restores)
    ? UNCHANGED
    : running("not rolled back", mixText(shown, releases));
}
