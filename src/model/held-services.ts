/** What managers and clients must agree on about a service that is held since a recovery. The module is pure. */
import type { HeldService } from "../api/generated/tswarm/v1/recovery.js";
import { tsctl } from "./text/shell-quote.js";

/**
 * Whether files that describe a service as the recovered state does are older than the version that a node runs.
 * @param mayChangeSecrets a new password of a route changes only a secret, so such files may be the newest
 */
export function outdatesState(held: HeldService, mayChangeSecrets: boolean): boolean {
  return held.newerNodeIds.length > 0 && (held.hasNewerTasks || (held.newerDigest !== "" && !mayChangeSecrets));
}

/** Says what is wrong with files that are older than the running services of these names. */
export function oldFilesText(names: readonly string[]): string {
  const running = names.length === 1 ? `service ${names[0]} is` : `services ${names.join(", ")} are`;
  return `your Compose files would undo newer settings that ${running} running with`;
}

export const OLD_FILES_CAUSE = "tswarm checks for this because the cluster was recovered, for example from a backup";
export const OLD_FILES_REMEDY =
  'deploy your newest Compose files instead, and first repeat each "tsctl env set" that the recovery has undone';
export const OLD_FILES_ANYWAY = "to give up the newer settings and deploy these files, first run";

/** Refuses the removal of a held service's stack. Whoever removes it needs no advice on keeping its settings. */
export function heldRemovalText({ name, stack }: HeldService): string {
  return `nothing was removed, because service ${name} has been on hold since the cluster was recovered; the recovered state may be older than what runs on the nodes, so tswarm leaves these tasks alone until you have checked them; to remove the stack anyway, lift the hold with "${tsctl("recovery release", stack || name)}", and then repeat your command`;
}

/** Names a hold and the ways out of it. @param outcome what has become of the request, such as "nothing was changed" */
export function holdText({ name, stack, isOfProject }: HeldService, outcome: string): string {
  const release = `to end the hold with the recovered settings, run "${tsctl("recovery release", stack || name)}"`;
  const deploy =
    stack && `the hold ends when you deploy your current files with "tsctl ${isOfProject ? "up" : "stack deploy"}"; `;
  return `${outcome}, because service ${name} has been on hold since the cluster was recovered; the recovered settings may be out of date, so tswarm leaves the running tasks of the service alone until you end the hold; ${deploy}${release}; to see the details, run "tsctl why"`;
}
