/** Decides which volumes must not be removed without force. This module is pure. */
import {
  type ListPinsResponse,
  VolumeMove_Phase as Phase,
  type VolumeMove,
  type VolumePin,
} from "../../api/generated/tswarm/v1/volume_pins.js";
import { firstFew } from "../text/format.js";
import { ANONYMOUS_NAME } from "./unpinned-data.js";

/** How long the source of a move keeps the old copy. */
export const OLD_COPY_KEPT_MS = 24 * 60 * 60 * 1000;
/** What follows a volume's name in that of the copy which a restore has replaced, before the time. */
export const BEFORE_RESTORE = ".before-restore-";
/** Why a prune spares an anonymous volume, which may be a database's only copy. */
export const HAS_TASK_FILES = "it has files that a task has written";
/** How many services a reason names, which keeps it on one line. */
const MAX_NAMED = 3;

/**
 * Returns a function that says why a node's copy of a volume is needed: "service db names it". It gives undefined for a copy that may be removed.
 */
export function volumeNeeds({
  pins,
  uses,
  moves,
}: Pick<ListPinsResponse, "pins" | "uses" | "moves">): (name: string, nodeId: string) => string | undefined {
  const services = servicesByVolume(uses);
  const ofMoves = new Map<string, string>();
  for (const { phase, volumes, fromNodeId, toNodeId, toNodeName } of moves) {
    if (phase === Phase.ABANDONED) continue;
    for (const { name, oldCopyName } of volumes) {
      ofMoves.set(`${fromNodeId}/${oldCopyName}`, `it is the old copy of volume ${name}, which is kept for a day`);
      if (phase === Phase.DONE) continue;
      const reason = phase === Phase.FAILED ? "its failed move is being undone" : `it is moving to node ${toNodeName}`;
      for (const nodeId of [fromNodeId, toNodeId]) ofMoves.set(`${nodeId}/${name}`, reason);
    }
  }
  const isRestoring = restoringVolumes(pins);
  return (name, nodeId) =>
    ofMoves.get(`${nodeId}/${name}`) ??
    (receivingMove(name, nodeId, moves) && "it is receiving the data of a move") ??
    namedBy(services.get(name) ?? []) ??
    (isRestoring(name) ? "it is being restored" : undefined) ??
    (isKeptByRestore(name) ? "it has the data from before a restore" : undefined);
}

/** As {@link volumeNeeds}, for prunes and lists of dangling volumes, which also spare what a rollback, a project or a replica needs. */
export function pruneNeeds(pins: ListPinsResponse): ReturnType<typeof volumeNeeds> {
  const whyNeeded = volumeNeeds(pins);
  const kept = new Set(pins.kept?.names);
  const written = new Set(pins.pins.flatMap(({ name, hasData }) => (hasData && ANONYMOUS_NAME.test(name) ? name : [])));
  return (name, nodeId) =>
    whyNeeded(name, nodeId) ??
    (kept.has(name) ? "a rollback or a project may need it" : undefined) ??
    (written.has(name) ? HAS_TASK_FILES : undefined);
}

/** Returns a function that tells whether a volume is being restored, or is being filled for that. */
export function restoringVolumes(pins: readonly VolumePin[]): (name: string) => boolean {
  const names = pins.filter(({ operation }) => operation === "restore").map(({ name }) => name);
  return (name) => names.some((restored) => name === restored || isStagingOf(name, restored));
}

/** Tells whether a restore has replaced this copy. It may have writes that no backup has. */
export function isKeptByRestore(name: string): boolean {
  return name.replace(/\d{14}$/, "").endsWith(BEFORE_RESTORE);
}

/** Tells whether a move or a restore has made this volume, as an old copy or for the data that is on its way. */
export function isPutAside(name: string): boolean {
  return isKeptByRestore(name) || /\.(?:moved-\d{14}|incoming-[0-9a-f]+)$/.test(name);
}

/** Whether a move may still succeed or fail: its pins have been neither switched to the target nor unlocked. */
export function isUnderWay({ phase }: VolumeMove): boolean {
  return phase <= Phase.FINISHING;
}

/** Returns the move that is copying a volume into this one. */
export function receivingMove(name: string, nodeId: string, moves: readonly VolumeMove[]): VolumeMove | undefined {
  return moves.find(
    ({ phase, toNodeId, volumes }) =>
      phase < Phase.SWITCHED && toNodeId === nodeId && volumes.some((volume) => isStagingOf(name, volume.name)),
  );
}

/** A node fills NAME.incoming-KEY before it gives that the name NAME. A long NAME is cut. */
function isStagingOf(name: string, volume: string): boolean {
  const stem = /^(.+)\.incoming-[0-9a-f]+$/.exec(name)?.[1];
  return stem !== undefined && volume.startsWith(stem);
}

/** Returns the names of the services that name each volume, in order. */
export function servicesByVolume(uses: ListPinsResponse["uses"]): ReadonlyMap<string, readonly string[]> {
  const found = new Map<string, Set<string>>();
  for (const { volume, serviceName } of uses)
    found.set(volume, (found.get(volume) ?? new Set<string>()).add(serviceName));
  return new Map([...found].map(([volume, names]) => [volume, [...names].sort()]));
}

function namedBy(services: readonly string[]): string | undefined {
  if (services.length <= 1) return services[0] && `service ${services[0]} references it`;
  return `services ${firstFew(services, MAX_NAMED)} reference it`;
}
