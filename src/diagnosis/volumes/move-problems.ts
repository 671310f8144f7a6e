/** Finds moves of volumes that have failed or cannot finish. This module is pure. */
import { VolumeMove_Phase as Phase, type VolumeMove } from "../../api/generated/tswarm/v1/volume_pins.js";
import { timestampMs } from "../../api/time.js";
import { wasCanceled } from "../../model/status/sentence-facts.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { hasFailed } from "../../operations/volumes/follow-move.js";
import type { Problem } from "../problem.js";
import { namedSubject, nodeArgument, readable, serviceSubject, tsctl } from "../wording.js";

/** For how long a failed move is shown. The volume's services go on as before it. */
const FAILURE_SHOWN_MS = 900_000;
/** For how long a move may keep its services stopped. */
const MAX_PAUSE_MS = 300_000;

export function moveProblems(snapshot: ClusterSnapshot, nowMs: number): readonly Problem[] {
  const { moves = [], uses = [] } = snapshot.pins ?? {};
  // Only the last move of a volume counts.
  const oldestFirst = [...moves].sort((a, b) => timestampMs(a.since) - timestampMs(b.since));
  const lastMoves = new Map(oldestFirst.map((move) => [move.volumes[0]?.name ?? "", move]));
  return [...lastMoves].flatMap(([name, move]) => {
    const fault = faultOf(snapshot, name, move, nowMs);
    if (!fault) return [];
    const users = uses.filter(({ volume }) => move.volumes.some((one) => one.name === volume));
    const services = [...new Set(users.flatMap(({ serviceId }) => snapshot.services.get(serviceId) ?? []))];
    const subject = namedSubject("volume", name);
    const about = { subject, affected: services.map(serviceSubject), sinceMs: timestampMs(move.since) || undefined };
    return { key: `volume/${name}/move`, ...about, ...fault, cause: readable(snapshot, fault.cause) };
  });
}

function faultOf(
  snapshot: ClusterSnapshot,
  name: string,
  move: VolumeMove,
  nowMs: number,
): Pick<Problem, "kind" | "severity" | "summary" | "cause" | "command"> | undefined {
  const { phase, error, toNodeName } = move;
  const ageMs = nowMs - timestampMs(move.since);
  const inspect = tsctl("volume inspect", name);
  if (hasFailed(move)) {
    if (ageMs >= FAILURE_SHOWN_MS || wasCanceled(move)) return undefined;
    const target = snapshot.nodes.get(move.toNodeId);
    const command = target ? tsctl("volume move --to", nodeArgument(snapshot, target), name) : inspect;
    const summary = `its move to ${toNodeName} has failed, and it stays on ${move.fromNodeName}`;
    return { kind: "move-failed", severity: "warning", summary, cause: error, command };
  }
  if (phase === Phase.SWITCHED && error !== "") {
    const summary = `it has moved to ${toNodeName}, but the clean-up after the move has failed`;
    return { kind: "move-stuck", severity: "warning", summary, cause: error, command: inspect };
  }
  if ((phase !== Phase.STOPPING && phase !== Phase.FINISHING) || ageMs < MAX_PAUSE_MS) return undefined;
  return {
    kind: "move-stuck",
    severity: "error",
    summary: `its move to ${toNodeName} keeps its services stopped`,
    cause:
      phase === Phase.STOPPING
        ? "the move is waiting for a task that uses the volume to stop, and that task is still running"
        : "the last changes are still being copied",
    command: tsctl("volume move --cancel", name),
  };
}
