/**
 * A directory's rows, with those primaries taken out of rotation that others have replaced. This node decides that alone, because the node of such a
 * primary may be unable to say anything.
 */

import { EndpointState, type PrimaryClaim, RotationRole, type RowUpdate } from "../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { setTimer } from "../../async/timeout.js";
import { newestClaim } from "../../model/readiness/primary-claims.js";
import { highestTerm } from "../../model/readiness/rotation.js";
import type { Endpoint, EndpointDirectory } from "../cluster-view.js";
import { isBackend, serviceKey } from "../network/rows/row-table.js";
import { AmendedDirectory } from "./amended-directory.js";

/** How long a primary in doubt keeps its connections. One of several that pass for good needs this time to pass again, and to say so. */
export const DOUBT_MS = 2000;

export type PrimaryDemotion = "doubted" | "replaced";

/**
 * Returns the verdicts by row id. A primary without one is as its node says.
 * @param rows those of one service on one network
 * @param stored the claim in the service's row
 */
export function judgePrimaries(rows: readonly Endpoint[], stored?: PrimaryClaim): ReadonlyMap<string, PrimaryDemotion> {
  const claim = newestClaim([stored, ...rows.map(({ rotation }) => rotation?.claim)]);
  const term = highestTerm(rows);
  const primaries = rows.filter((row) => row.rotation?.role === RotationRole.ROLE_PRIMARY && isBackend(row));
  const hasAlternative = primaries.some(
    (row) => row.rotation!.term === term && row.state === EndpointState.ENDPOINT_ACTIVE && !row.isUnreachable,
  );
  const verdicts = new Map<string, PrimaryDemotion>();
  for (const { id, taskId, rotation, isUnreachable } of primaries) {
    // A row that a leader has built has the term 0, and no claim.
    const isSingle = claim !== undefined && (rotation!.claim !== undefined || rotation!.term === 0);
    const ownTerm = Math.max(rotation!.term, isSingle ? claim.term : 0);
    if (isSingle && claim.taskId !== taskId) verdicts.set(id, "replaced");
    else if (ownTerm < term) verdicts.set(id, isUnreachable ? "replaced" : "doubted");
    else if (isUnreachable && hasAlternative) verdicts.set(id, "doubted");
  }
  return verdicts;
}

export class PrimaryDirectory {
  readonly rows: AmendedDirectory;
  readonly #source: Required<EndpointDirectory>;
  /** The source's rows that have a rotation, by id. */
  readonly #rotated = new Map<string, Endpoint>();
  /** When each primary with a verdict loses its connections, by row id. */
  #endsMs: ReadonlyMap<string, number> = new Map();
  #judgedMs = 0;
  #timer: NodeJS.Timeout | undefined;

  /** @param source a directory that has no rows yet */
  constructor(source: Required<EndpointDirectory>) {
    this.#source = source;
    // This listener comes first, so that no row is ever passed on without its verdict.
    source.onChange((update) => this.#changed(update));
    // Verdicts are not saved, because the next run could not take them back.
    this.rows = new AmendedDirectory(
      source,
      (row) => this.#amend(row),
      () => source.snapshot(),
    );
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  #changed({ complete, services, endpoints, removedEndpointIds }: RowUpdate): void {
    const ids = [...(complete ? this.#rotated.keys() : removedEndpointIds), ...endpoints.map(({ id }) => id)];
    const rows = this.#source.view().endpoints;
    let isChanged = services.length > 0 && this.#rotated.size > 0;
    for (const id of ids) {
      const row = rows.get(id);
      isChanged ||= row?.rotation !== undefined || this.#rotated.has(id);
      if (row?.rotation) this.#rotated.set(id, row);
      else this.#rotated.delete(id);
    }
    if (isChanged) this.#judge();
  }

  #judge(): void {
    const nowMs = performance.now();
    const byService = new Map<string, Endpoint[]>();
    for (const row of this.#rotated.values()) getOrAdd(byService, serviceKey(row), () => []).push(row);
    const endsMs = new Map<string, number>();
    for (const [key, rows] of byService) {
      for (const [id, verdict] of judgePrimaries(rows, this.#source.view().services.get(key)?.claim)) {
        const endMs = verdict === "replaced" ? nowMs : nowMs + DOUBT_MS;
        endsMs.set(id, Math.min(endMs, this.#endsMs.get(id) ?? endMs));
      }
    }
    this.#endsMs = endsMs;
    this.#judgedMs = nowMs;
    clearTimeout(this.#timer);
    const coming = [...endsMs.values()].filter((endMs) => endMs > nowMs);
    if (coming.length > 0) this.#timer = setTimer(() => this.#judge(), Math.min(...coming) - nowMs);
    this.rows.reconsiderRows([...this.#rotated.values()]);
  }

  #amend(row: Endpoint): Endpoint {
    const endMs = this.#endsMs.get(row.id);
    if (endMs === undefined) return row;
    return {
      ...row,
      state: endMs > this.#judgedMs ? EndpointState.ENDPOINT_DRAINING : EndpointState.ENDPOINT_CONNECTED,
    };
  }
}
