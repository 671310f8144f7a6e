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
  return `the cluster was recovered from an old copy of its state, such as a backup; meanwhile ${names} kept running, with settings that were deployed after that copy was made; your files still have the settings of the old copy`;
}

/** Names a hold and the ways out of it. @param outcome what has become of the request, such as "nothing was changed" */
export function holdText({ name, stack, isOfProject }: HeldService, outcome: string): string {
  const release = `accept the recovered settings with "${tsctl("recovery release", stack || name)}"`;
  const deploy = stack && `deploy your newest files with "tsctl ${isOfProject ? "up" : "stack deploy"}", or `;
  return `${outcome}, because service ${name} has been on hold since the cluster was recovered; tswarm does not change the tasks of a service on hold, because they may be newer than the recovered settings; see "tsctl why" for details; to end the hold, ${deploy}${release}`;
}
