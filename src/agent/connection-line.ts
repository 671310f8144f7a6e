/** Words a failed connection to a manager for the node's log. Only the wording depends on these patterns. Pure. */
import { plainConnectionError } from "../log/connection-error.js";

/** The name of the call and gRPC's status, as in "stream: UNAVAILABLE: " and "14 UNAVAILABLE: ". */
const STATUS = /^(?:(?:stream|heartbeat|status update): |\d+ )[A-Z_]+: /;
const REMOVED = /\bnode (?:\S+ )?was removed from (?:swarm|the cluster)/;
/** Docker's words for a lost quorum, which our managers follow with the particulars. */
const NO_LEADER = /The swarm does not have a leader\..*? half of the managers are online\. ?(.*)$/s;
/** Managers address their callers, and tell them to try again. The reader of the log is not the caller. */
const REWORDINGS: readonly (readonly [RegExp, string])[] = [
  [
    /^node \S+ exceeded rate limit count of registrations$/,
    "the manager refused, because this node has reconnected too often",
  ],
  [/^this manager is no longer the leader: try again.*/, "the cluster's leader has stepped down"],
  [/: try another manager$/, ""],
  [/\bthis manager\b/g, "the manager"],
  [/\bthe dispatcher closed the stream$/, "the manager closed the connection"],
  [/\.$/, ""],
];

/**
 * @param effect what has happened to this node, as a clause
 * @param error the message of the call's error
 * @param next what tswarmd does about it
 */
export function connectionLine(effect: string, error: string, next: string): string {
  if (REMOVED.test(error)) {
    return 'the managers refuse this node, because it was removed from the cluster; to use the node again, run "tsctl leave" on it, which stops its tasks, and then join with a token';
  }
  const particulars = NO_LEADER.exec(error)?.[1];
  if (particulars === undefined) return `${effect}: ${reworded(error)}; ${next}`;
  const details = reworded(particulars).replace(/^[A-Z]/, (letter) => letter.toLowerCase());
  return `the cluster has no leader, so ${effect}; ${next}${details && `; ${details}`}`;
}

function reworded(error: string): string {
  const cause = plainConnectionError(error).replace(STATUS, "").trim();
  return REWORDINGS.reduce((text, [pattern, words]) => text.replace(pattern, words), cause);
}
