/** The list of volumes: what the cluster has pinned, joined with what the nodes last said that they have. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ifLostAdvice, missingAdvice } from "../../model/volumes/lost-data-advice.js";
import { restorableVolume } from "../../operations/backups/restores.js";
import { restoreCommand, statusOfCopy, volumeStatuses } from "../../operations/backups/wording.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { NO_PINS } from "../../operations/volumes/pins.js";
import { type KnownVolume, knownVolumes, type VolumeState } from "../../operations/volumes/volume-states.js";
import type { Route } from "../protocol.js";
import { type BackupRow, backupRow, clusterBackupRows } from "./backups.js";
import { cut, type Reference } from "./objects.js";
import { mapPage, type Page, pageOf, searchOf } from "./paging.js";
import { needsAttention, type Status } from "./tone.js";
import type { ComputedPart, View } from "./view.js";
import { type Answers, askForVolumes, NO_ANSWERS } from "./volume-answers.js";

/** A larger cluster is asked one node at a time, and otherwise shows only its pinned volumes. */
const MAX_ASKED_NODES = 50;
/** The pins and the nodes' answers are joined at this interval, which makes no call. */
const JOIN_INTERVAL_MS = 500;
const MAX_NAMED = 5;

export interface VolumeRow {
  readonly name: string;
  readonly node: Reference;
  readonly status: Status;
  readonly driver: string;
  readonly sizeBytes: number | undefined;
  readonly services: readonly Reference[];
  /** What to do about its state. */
  readonly advice: string;
  readonly backup: BackupRow | undefined;
}

export interface VolumesData {
  readonly page: Page<VolumeRow>;
  /** Why the list may be incomplete. */
  readonly gaps: readonly string[];
  readonly isAsking: boolean;
  /** The name of the only node whose volumes are listed. */
  readonly node: string | undefined;
  readonly clusterBackups: readonly BackupRow[];
}

const STATES: Readonly<Record<VolumeState, Status>> = {
  pinned: { tone: "ok", text: "Pinned" },
  moving: { tone: "busy", text: "Moving" },
  restoring: { tone: "busy", text: "Restoring" },
  unpinned: { tone: "idle", text: "Not pinned" },
  remote: { tone: "idle", text: "Remote" },
  "per-node": { tone: "idle", text: "Per node" },
  released: { tone: "idle", text: "Released" },
  "old-copy": { tone: "idle", text: "Old copy" },
  stray: { tone: "warning", text: "Stray copy" },
  undecided: { tone: "warning", text: "Undecided" },
  missing: { tone: "error", text: "Missing" },
  unreachable: { tone: "error", text: "Node down" },
  "node-removed": { tone: "error", text: "Node removed" },
};

function adviceOf({ state, name, node, holder, move }: KnownVolume, restoring: string | undefined): string {
  const choose = `choose a copy with "tsctl volume pin ${name} --node NODE"`;
  switch (state) {
    case "moving":
      return `it moves from ${move?.fromNodeName} to ${move?.toNodeName}`;
    case "stray":
      return `services use the copy on ${holder}`;
    case "undecided":
      return `several nodes have a copy: ${choose}`;
    case "missing":
      return `${choose}, or ${missingAdvice(name, restoring)}`;
    case "unreachable":
      return `bring ${node} back; ${ifLostAdvice("it", name, restoring)}`;
    case "node-removed":
      return `${choose}; ${ifLostAdvice("the data", name, restoring)}`;
    default:
      return "";
  }
}

function chosenNodes({ nodes }: ClusterSnapshot, { node }: Route): readonly Node[] {
  return [...nodes.values()].filter(({ id }) => node === undefined || id === node);
}

/** @param answers undefined while the nodes have not answered */
export function volumesData(snapshot: ClusterSnapshot, answers: Answers | undefined, route: Route): VolumesData {
  const pins = snapshot.pins ?? NO_PINS;
  const nodes = chosenNodes(snapshot, route);
  const down = new Set(nodes.filter(({ status }) => status?.state === NodeState.DOWN).map(({ id }) => id));
  const { volumes: listed, problems, silentNodeIds, nodeIds } = answers ?? NO_ANSWERS;
  const volumes = listed.filter(({ nodeId }) => !down.has(nodeId));
  const unheard = nodes.map(({ id }) => id).filter((id) => down.has(id) || silentNodeIds.has(id) || !nodeIds.has(id));
  const isWholeCluster = route.node === undefined;
  const matches = searchOf(route);
  const serviceIds = new Map(pins.uses.map(({ serviceName, serviceId }) => [serviceName, serviceId]));
  const backups = volumeStatuses(snapshot.backups);
  const backupOf = (volume: KnownVolume) => {
    const status = statusOfCopy(backups, volume);
    return status && backupRow(status);
  };
  const urgency = (one: KnownVolume) => (needsAttention(STATES[one.state].tone) ? 2 : backupOf(one)?.problem ? 1 : 0);
  const known = knownVolumes({ volumes, nodes, isWholeCluster, silentNodeIds: new Set(unheard) }, pins)
    // Of a node that is up and has not answered, the pin is all that is known.
    .map((one): KnownVolume => {
      if (one.state !== "unreachable" || down.has(one.nodeId)) return one;
      return { ...one, state: one.move ? "moving" : "pinned" };
    })
    .filter(({ name, node, services, state }) => matches(() => [name, node, STATES[state].text, ...services]))
    .sort((a, b) => urgency(b) - urgency(a));
  const gaps = [
    ...(snapshot.pins
      ? []
      : ["this list may be incomplete, because the leader has not reported which volumes are pinned to a node"]),
    ...(nodes.length > MAX_ASKED_NODES
      ? [
          "in a cluster of this size, only pinned volumes are listed; to see all volumes of a node, open that node's page",
        ]
      : []),
    ...problems.slice(0, MAX_NAMED).map((problem) => cut(problem)),
  ];
  const page = mapPage(pageOf(known, route), (volume) => ({
    name: volume.name,
    node: { id: volume.nodeId, name: volume.node },
    status: STATES[volume.state],
    driver: volume.driver,
    sizeBytes: volume.usage?.sizeBytes,
    services: volume.services.slice(0, MAX_NAMED).map((name) => ({ id: serviceIds.get(name) ?? "", name })),
    advice: adviceOf(
      volume,
      restoreCommand(backups.get(volume.name)) ?? restorableVolume(snapshot.backups, volume.name)?.command,
    ),
    backup: backupOf(volume),
  }));
  return {
    page,
    gaps,
    isAsking: !answers,
    node: isWholeCluster ? undefined : (nodes[0]?.description?.hostname ?? route.node),
    clusterBackups: isWholeCluster ? clusterBackupRows(snapshot) : [],
  };
}

function volumesPart(): ComputedPart {
  let isNew = true;
  return {
    intervalMs: JOIN_INTERVAL_MS,
    compute(context) {
      const snapshot = context.snapshot();
      const { route } = context;
      const chosen = chosenNodes(snapshot, route);
      const answers = askForVolumes(context, chosen.length > MAX_ASKED_NODES ? [] : chosen, isNew);
      isNew = false;
      return volumesData(snapshot, answers, route);
    },
  };
}

/** The route's `node` chooses one node. */
export const volumesView: View = () => ({ volumes: volumesPart() });
