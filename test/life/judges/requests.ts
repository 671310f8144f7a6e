/** Judges the requests of a working life. This module is pure. */
import { clock, overlap, type Request, type Span } from "../record.js";

export interface Excuses {
  readonly powerLosses: readonly Span[];
  readonly gatewayMoves: readonly Span[];
}

/** Whether a request got what is due to it. */
export function isAnswered({ kind, status }: Request): boolean {
  return status === (kind === "stranger" ? 401 : 200);
}

/**
 * Describes the requests that must not have failed, and the strangers who were let in. A request may fail while a host is without power, and a write
 * while the database changes its primary. A connection through the VPN cannot outlive its gateway, which has translated its address; a new one must succeed.
 */
export function wrongRequests(requests: readonly Request[], { powerLosses, gatewayMoves }: Excuses): readonly string[] {
  const changes = primaryChanges(requests);
  const isExcused = (request: Request) => {
    const { kind, status, connectedMs } = request;
    if (kind === "stranger" && status === 200) return false;
    if (powerLosses.some((loss) => overlap(loss, request))) return true;
    if (kind === "write") return changes.some((change) => overlap(change, request));
    if (kind !== "vpn" || connectedMs === undefined) return false;
    return gatewayMoves.some(({ fromMs, toMs }) => fromMs <= connectedMs && connectedMs <= toMs);
  };
  return requests
    .filter((request) => !isAnswered(request) && !isExcused(request))
    .map(({ fromMs, toMs, kind, address, status, text }) => {
      return `${clock(fromMs)} ${kind} at ${address}, after ${toMs - fromMs} ms: ${status} ${text}`;
    });
}

/** A standby that has just been promoted may lack its name for this long: see "replication" in bench/RESULTS.md. */
const NAME_FOLLOWS_MS = 3000;

/** Returns the times from the last write that one primary has acknowledged, until the name leads to the next one on all nodes. */
export function primaryChanges(requests: readonly Request[]): readonly Span[] {
  const writes = acknowledged(requests).toSorted(
    (one, other) => one.text.localeCompare(other.text) || one.toMs - other.toMs,
  );
  return writes.slice(1).flatMap((next, at) => {
    const last = writes[at]!;
    return last.text === next.text ? [] : { fromMs: last.fromMs, toMs: next.toMs + NAME_FOLLOWS_MS };
  });
}

export function acknowledged(requests: readonly Request[]): readonly Request[] {
  return requests.filter((request) => request.kind === "write" && isAnswered(request));
}

/** Returns the ids of the writes that were acknowledged before a time, and are not among the rows. */
export function lostWrites(
  requests: readonly Request[],
  rows: ReadonlySet<number>,
  beforeMs = Infinity,
): readonly number[] {
  return acknowledged(requests).flatMap(({ id, toMs }) => (toMs < beforeMs && !rows.has(id) ? id : []));
}
