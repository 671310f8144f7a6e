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

/** Explains how the services of these names can be newer than both the cluster's state and the user's files. */
export function oldFilesCause(names: string): string {
  return `the cluster was recovered from an old copy of its state, such as a backup; the running tasks of ${names} have newer settings than that copy, and these files would undo those settings`;
}

/** Names a hold and the ways out of it. @param outcome what has become of the request, such as "nothing was changed" */
export function holdText({ name, stack, isOfProject }: HeldService, outcome: string): string {
  const release = `to end the hold and accept the old settings, run "${tsctl("recovery release", stack || name)}"`;
  const deploy =
    stack &&
    `a deployment of your newest files with "tsctl ${isOfProject ? "up" : "stack deploy"}" ends the hold and keeps your newest settings; `;
  return `${outcome}, because service ${name} has been on hold since the cluster was recovered; the recovery brought back old settings, and the service may be running with newer ones; tswarm therefore does not change or remove its tasks until you end the hold; ${deploy}${release}; to see the details, run "tsctl why"`;
}
