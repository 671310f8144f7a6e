/** Waits until the nodes enforce what a change has restricted. Such a change replaces no task, so convergence says nothing about it. */
import { isDeepStrictEqual } from "node:util";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { InspectorService, type ListUnconfirmedResponse } from "../../api/generated/tswarm/v1/link.js";
import { ALLOW_FROM_LABEL } from "../../model/network/allow-lists.js";
import { firstFew } from "../../model/text/format.js";
import { safeRollback } from "../../model/updates/safe-rollback.js";
import { type Connection, hasStatus } from "../connection.js";
import { ClientError } from "../failure.js";
import { nodeList } from "../name-list.js";
import { isTemporary } from "../patient-connection.js";
import { poll } from "../poll.js";
import { Status } from "../rpc-status.js";

/** Time for an agent that restarts or follows a new leader, and for the cluster to find that a host is off. */
const PATIENCE_MS = 15_000;
/** Time for a node that is linked, whose proxy may have to reload for many deployments on a busy host. */
const SLOW_NODE_MS = 90_000;
const QUIET_MS = 1000;
const MAX_NAMES = 5;

export interface AccessWrite {
  /** Absent for a new service, whose ports no node has opened before. */
  readonly before?: Service | undefined;
  /** Absent for a service that was left as it is. */
  readonly spec?: ServiceSpec | undefined;
}

/** Lists the ids of the services whose access some writes may narrow. */
export function narrowedServices(writes: readonly AccessWrite[]): readonly string[] {
  return writes.flatMap(({ before, spec }) => (before && mayNarrow(before.spec, spec) ? before.id : []));
}

/** As {@link narrowedServices}. A command that changes nothing may be a second attempt, so it answers for the last changes. */
export function servicesToConfirm(writes: readonly AccessWrite[]): readonly string[] {
  const changesSome = writes.some(({ before, spec }) => spec && !isDeepStrictEqual(before?.spec, spec));
  if (changesSome) return narrowedServices(writes);
  return writes.flatMap(({ before }) => (before && mayNarrow(before.previousSpec, before.spec) ? before.id : []));
}

/**
 * @param onWait called once if the nodes do not confirm at once
 * @throws ClientError if a node that still answers has not confirmed, or if the leader cannot be asked
 */
export async function confirmAccess(
  connection: Connection,
  serviceIds: readonly string[],
  onWait?: (line: string) => void,
): Promise<void> {
  if (serviceIds.length === 0) return;
  const options = { now: () => performance.now(), signal: new AbortController().signal, waitTimeoutMs: SLOW_NODE_MS };
  let absentSinceMs: number | undefined;
  const timer = setTimeout(() => onWait?.("waiting for the nodes to confirm the new restrictions"), QUIET_MS);
  let failure = "";
  const isConfirmed = await poll(options, async () => {
    let areLinked = false;
    try {
      const { entries } = await connection.call(InspectorService.listUnconfirmed, { serviceIds });
      if (entries.length === 0) return true;
      failure = unconfirmedText(entries);
      areLinked = entries.every(({ isLinked }) => isLinked);
    } catch (error) {
      // A leader of Docker's enforces no restriction. COMPAT(0.7.0): its leader lacks the call too.
      if (hasStatus(error, Status.UNIMPLEMENTED)) return true;
      if (!(error instanceof ClientError) || !isTemporary(error)) throw error;
      failure = `the new restrictions are stored, but the nodes could not be asked whether they enforce them; ${error.message}`;
    }
    absentSinceMs = areLinked ? undefined : (absentSinceMs ?? options.now());
    return absentSinceMs !== undefined && options.now() - absentSinceMs >= PATIENCE_MS ? false : undefined;
  }).finally(() => clearTimeout(timer));
  if (!isConfirmed) throw new ClientError(failure);
}

/** A rollback keeps whatever a change has restricted. The removal of a list may begin a database's default. */
function mayNarrow(before: ServiceSpec | undefined, after: ServiceSpec | undefined): boolean {
  if (!before || !after) return false;
  const [had, has] = [before, after].map((spec) => spec.annotations?.labels[ALLOW_FROM_LABEL]);
  return had !== has || safeRollback(after, before).spec !== before;
}

function unconfirmedText(entries: ListUnconfirmedResponse["entries"]): string {
  const services = firstFew([...new Set(entries.map(({ serviceName }) => serviceName))], MAX_NAMES);
  const nodes = nodeList([...new Set(entries.map(({ hostname }) => hostname))].sort());
  return (
    `the new restrictions of ${services} are stored, but ${nodes} may still apply the earlier ones; ` +
    "nothing was undone, and a node applies them as soon as it can; " +
    'to see what is wrong there, run "tsctl why"'
  );
}
