/** Describes the states of volumes: for people, with the commands that help, and as JSON. */

import type { BackupOverview, BackupStatus } from "../../api/generated/tswarm/v1/backups.js";
import { VolumeMove_Phase as Phase } from "../../api/generated/tswarm/v1/volume_pins.js";
import { humanDuration, timestampMs } from "../../api/time.js";
import { about, type Finding, say, wordsOf } from "../../model/findings/finding.js";
import { ifLostAdvice, missingAdvice } from "../../model/volumes/lost-data-advice.js";
import { OLD_COPY_KEPT_MS } from "../../model/volumes/volume-needs.js";
import { restorableVolume } from "../../operations/backups/restores.js";
import { restoreCommand, volumeStatuses } from "../../operations/backups/wording.js";
import type { KnownVolume } from "../../operations/volumes/volume-states.js";
import { statusJson } from "../backup-target/status-text.js";
import { timeAgo, timestampText } from "../render/time-ago.js";
import { formatRoughSize } from "../values/amount.js";
import { volumeJson } from "./find-volumes.js";

const { warning } = about("volume");

/** Returns the space that a volume takes; empty when it was not measured. */
export function sizeText({ usage }: KnownVolume): string {
  return usage ? formatRoughSize(usage.sizeBytes) : "";
}

/** Returns when an old copy is removed, in milliseconds since 1970; undefined for other volumes, and before the copy is renamed. */
export function expiresMs({ state, move }: KnownVolume): number | undefined {
  return state === "old-copy" && move?.phase === Phase.DONE ? timestampMs(move.since) + OLD_COPY_KEPT_MS : undefined;
}

/** Describes a volume's state in a few words, for a table. */
export function stateText(volume: KnownVolume, nowMs: number): string {
  const { state, holder, move, nodeId } = volume;
  switch (state) {
    case "unpinned":
      return "";
    case "moving":
      return nodeId === move?.toNodeId ? `moving from ${move.fromNodeName}` : `moving to ${move?.toNodeName}`;
    case "stray":
      return `stray (pinned to ${holder})`;
    case "old-copy": {
      const endMs = expiresMs(volume);
      return endMs === undefined || endMs <= nowMs ? "old copy" : `old copy (${humanDuration(endMs - nowMs)} left)`;
    }
    case "missing":
      return "pinned, missing";
    case "unreachable":
      return "pinned, unreachable";
    case "node-removed":
      return "pinned, node removed";
    default:
      return state;
  }
}

/** Returns a line for each volume name that needs the operator. */
export function problemLines(
  volumes: readonly KnownVolume[],
  nowMs: number,
  overview?: BackupOverview,
): readonly string[] {
  const words = volumeFindings(volumes, nowMs, overview).map(wordsOf);
  return words.map(({ text, advice }) => `${text}: ${advice}`);
}

export function volumeFindings(volumes: readonly KnownVolume[], nowMs: number, overview?: BackupOverview): Finding[] {
  const undecided = volumes.filter(({ state }) => state === "undecided");
  const choices = [...Map.groupBy(undecided, ({ name }) => name)].map(([name, copies]) => {
    const found = say`volume ${name} is undecided between ${copies.map((copy) => copyText(copy, nowMs)).join(" and ")}`;
    return warning("undecided", found, say`choose with "tsctl volume pin ${name} --node NODE"`);
  });
  const statuses = volumeStatuses(overview);
  const commandOf = (name: string) => restoreCommand(statuses.get(name)) ?? restorableVolume(overview, name)?.command;
  const absences = volumes.flatMap(
    (volume) => rejoined(volume, volumes) ?? absence(volume, commandOf(volume.name)) ?? [],
  );
  return [...choices, ...absences];
}

/** A host that has left the cluster and joined again is another node, with the same name and the same volumes. */
function rejoined({ state, name, node }: KnownVolume, volumes: readonly KnownVolume[]): Finding | undefined {
  if (state !== "unreachable") return undefined;
  const copy = volumes.find((one) => one.state === "stray" && one.name === name && one.node === node);
  if (!copy) return undefined;
  const advice = say`if that host has joined again, use its copy with "tsctl volume pin ${name} --node ${copy.nodeId}"`;
  return warning(
    "rejoined",
    say`volume ${name} is pinned to an unreachable node named ${node}; a second node, also named ${node}, has a copy, as happens when a host leaves the cluster and joins again`,
    advice,
  );
}

function copyText(copy: KnownVolume, nowMs: number): string {
  const changed = copy.usage?.changedAt && `changed ${timeAgo(copy.usage.changedAt, nowMs)}`;
  const facts = [sizeText(copy), changed, !copy.isListed && "no response"].filter(Boolean);
  return facts.length === 0 ? copy.node : `${copy.node} (${facts.join(", ")})`;
}

function absence({ state, name, node }: KnownVolume, command: string | undefined): Finding | undefined {
  const choose = say`choose another copy with "tsctl volume pin ${name} --node NODE"`;
  if (state === "missing") {
    const advice = say`${choose}, or ${missingAdvice(name, command)}`;
    return warning(state, say`volume ${name} is missing on node ${node}`, advice);
  }
  if (state === "unreachable") {
    const advice = say`bring the node back; ${ifLostAdvice("it", name, command)}`;
    return warning(state, say`volume ${name} is on node ${node}, which is unreachable`, advice);
  }
  if (state !== "node-removed") return undefined;
  const advice = say`${choose}; ${ifLostAdvice("the data", name, command)}`;
  return warning(state, say`volume ${name} is on node ${node}, which was removed`, advice);
}

/** Returns a volume with its state as JSON; the keys are documented and must not change. */
export function knownVolumeJson(volume: KnownVolume, backup?: BackupStatus): Record<string, unknown> {
  const { usage, services, state, holder, move } = volume;
  const endMs = expiresMs(volume);
  return {
    ...volumeJson(volume),
    size: usage?.sizeBytes ?? null,
    changed: timestampText(usage?.changedAt),
    services,
    state,
    holder,
    movingTo: state === "moving" ? (move?.toNodeName ?? "") : "",
    expires: endMs === undefined ? "" : new Date(endMs).toISOString(),
    backup: statusJson(backup),
  };
}
