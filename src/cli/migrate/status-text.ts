/** Describes how far a migration has come, as data and as text. The module is pure. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { RaftMemberStatus_Reachability as Reachability } from "../../api/generated/docker/swarmkit/v1/types.js";
import { areHoldsWanted, holdChanges } from "../../migrate/holds.js";
import { type Leftover, leftovers } from "../../migrate/leftovers.js";
import type { MigrationRecord } from "../../migrate/move/move-folder.js";
import { commandFor, otherSide, SIDE_NAMES } from "../../migrate/move/steps.js";
import { hostOrder, hostsOf, isManager } from "../../migrate/order.js";
import { type Side, type Survey, sideOf } from "../../migrate/survey.js";
import { movedBy } from "../../migrate/temporary-manager.js";
import type { ThisHost } from "../../migrate/this-host.js";
import { asSentence, clausesOf } from "../../model/text/message-parts.js";
import { HOLD_LABEL, heldNode } from "../../model/volumes/migration-hold.js";
import { byName, nodeName, serviceName } from "../../operations/objects.js";
import { renderTable } from "../render/table.js";
import { availability, capital, nodeState } from "../render/words.js";
import { indented, proseWidth } from "./findings-text.js";
import { leftoverTexts } from "./leftovers-text.js";

/** The JSON of `tsctl migrate status`. A worker knows only itself. */
export type MigrationStatus = {
  readonly goal: Side;
  readonly thisHost: {
    readonly hostname: string;
    readonly nodeId: string;
    readonly side: Side | null;
    readonly move: Pick<MigrationRecord, "goal" | "step"> | null;
  };
} & Partial<ClusterStatus>;

interface ClusterStatus {
  readonly hosts: readonly HostStatus[];
  /** The names of the hosts that have still to move, the next one first. */
  readonly order: readonly string[];
  /** The services that are held, and those that should be and are not. */
  readonly holds: readonly { readonly service: string; readonly hostname: string; readonly isMissing: boolean }[];
  /** What tswarm has added to services, once no host runs it. */
  readonly leftovers: readonly Leftover[];
  /** The temporary nodes of moves that have not ended, with the hosts that they serve. */
  readonly temporaryNodes: readonly { readonly id: string; readonly hostname: string }[];
}

interface HostStatus {
  readonly id: string;
  readonly hostname: string;
  readonly side: Side;
  readonly role: string;
  readonly status: string;
  readonly availability: string;
}

type LocalFacts = Pick<ThisHost, "side" | "nodeId" | "record"> & { readonly engineInfo: { readonly Name: string } };

export function migrationStatus(host: LocalFacts, survey: Survey | undefined, goal: Side): MigrationStatus {
  const { engineInfo, side = null, nodeId, record } = host;
  const move = record ? { goal: record.goal, ...(record.step && { step: record.step }) } : null;
  return {
    goal,
    thisHost: { hostname: engineInfo.Name, nodeId: nodeId || (record?.nodeId ?? ""), side, move },
    ...(survey && clusterStatus(survey, goal)),
  };
}

export function roleOf(node: Node): string {
  return node.managerStatus?.leader ? "leader" : isManager(node) ? "manager" : "worker";
}

export function unfinishedMigration({ goal, step }: Pick<MigrationRecord, "goal" | "step">): string {
  const where = step === undefined ? "" : ` (step "${step}")`;
  const remedy = `to continue the move, run "${commandFor(goal)}"; to reverse the move, run "${commandFor(otherSide(goal))}"`;
  return `the move of this host to ${SIDE_NAMES[goal]} has not ended${where}; if "tsctl migrate" is still running on this host, wait for it; ${remedy}`;
}

function clusterStatus(survey: Survey, goal: Side): ClusterStatus {
  const hosts = hostsOf(survey);
  const nameOf = (nodeId: string) => hosts.filter(({ id }) => id === nodeId).map(nodeName)[0] ?? nodeId;
  // Before the first move nothing has been held, so nothing is missing.
  const hasBegun = hosts.some((node) => sideOf(node) === "tswarm");
  const missing = hasBegun && areHoldsWanted(survey, undefined, goal) ? holdChanges(survey, true) : [];
  const holds = [
    ...survey.services.map((service) => ({ service, nodeId: heldNode(service.spec), isMissing: false })),
    ...missing.map(({ service, spec }) => ({ service, nodeId: heldNode(spec), isMissing: true })),
  ];
  return {
    hosts: hosts.map(hostStatus),
    order: hostOrder(survey, goal).map(nodeName),
    holds: holds
      .flatMap(({ service, nodeId, isMissing }) =>
        nodeId === undefined ? [] : [{ service: serviceName(service), hostname: nameOf(nodeId), isMissing }],
      )
      .sort((a, b) => byName(a.service, b.service)),
    leftovers: leftovers(survey),
    temporaryNodes: survey.nodes.flatMap((node) => {
      const nodeId = movedBy(node);
      return nodeId === undefined ? [] : [{ id: node.id, hostname: nameOf(nodeId) }];
    }),
  };
}

function hostStatus(node: Node): HostStatus {
  const isUnreachable = node.managerStatus?.reachability === Reachability.UNREACHABLE;
  return {
    id: node.id,
    hostname: nodeName(node),
    side: sideOf(node)!,
    role: roleOf(node),
    status: isUnreachable ? "unreachable" : nodeState(node),
    availability: availability(node),
  };
}

/** @param columns the width of the terminal; 0 when there is none */
export function statusText(status: MigrationStatus, columns: number): string {
  const { thisHost, hosts, holds = [], temporaryNodes = [] } = status;
  const width = proseWidth(columns);
  const paragraphs = (texts: readonly string[]) => texts.map((text) => `${indented("", text, width).join("\n")}\n`);
  const own = thisHost.move ? [clausesOf(unfinishedMigration(thisHost.move)).map(asSentence).join(" ")] : [];
  if (!hosts) return paragraphs([localText(status), ...own]).join("\n");
  const table = renderTable<HostStatus>(
    [
      { title: "HOSTNAME", value: ({ id, hostname }) => (id === thisHost.nodeId ? `${hostname} *` : hostname) },
      { title: "RUNS", value: ({ side }) => SIDE_NAMES[side] },
      { title: "ROLE", priority: "high", value: ({ role }) => capital(role) },
      { title: "STATUS", value: ({ status }) => capital(status) },
      { title: "AVAILABILITY", priority: "medium", value: ({ availability }) => capital(availability) },
    ],
    hosts,
    { columns: columns || undefined },
  );
  const others = temporaryNodes
    .filter(({ hostname }) => !(thisHost.move && hostname === thisHost.hostname))
    .map(
      ({ id, hostname }) =>
        `The move of ${hostname} has not ended. Finish the move on that host. The move uses the temporary node ${id}.`,
    );
  const isMoving = own.length + others.length > 0;
  return [
    table,
    ...paragraphs([...holdTexts(holds, hosts), ...own, ...others, progressText(status, isMoving)]),
    // The first move places its holds while all hosts are still Docker's.
    ...leftoverTexts(isMoving ? [] : (status.leftovers ?? []), width),
  ].join("\n");
}

function localText({ thisHost: { side, move } }: MigrationStatus): string {
  if (!side)
    return move
      ? "This host is in the middle of a move, and is a node of neither Docker nor tswarm."
      : "This host is in no cluster.";
  return `This host runs ${SIDE_NAMES[side]}. Run "tsctl migrate status" on a manager to see all hosts.`;
}

function holdTexts(holds: ClusterStatus["holds"], hosts: readonly HostStatus[]): readonly string[] {
  const list = (isMissing: boolean) =>
    holds
      .filter((hold) => hold.isMissing === isMissing)
      .map(({ service, hostname }) => `${service} on ${hostname}`)
      .join(", ");
  const held = list(false);
  const missing = list(true);
  const danger =
    "Docker could start these services on a host without their volumes, until the move of the next host adds the constraint";
  // The last move keeps a hold whose volume has no pin yet, and no move is left to release it.
  const removal = ` When "tsctl volume ls" shows the volumes as pinned, remove the node.id constraint and the label ${HOLD_LABEL}.`;
  const isOver = hosts.every(({ side }) => side === "tswarm");
  return [
    ...(held ? [`Held by a constraint on the host of their volumes: ${held}.${isOver ? removal : ""}`] : []),
    ...(missing
      ? [
          `Not held on the host of their volumes, because they were created or deployed after the last move: ${missing}. ${danger}.`,
        ]
      : []),
  ];
}

function progressText({ goal, hosts = [], order: [next] = [] }: MigrationStatus, isMoving: boolean): string {
  const { length: moved } = hosts.filter(({ side }) => side === goal);
  if (next === undefined) return `All hosts run ${SIDE_NAMES[goal]}.`;
  const progress = `${moved} of ${hosts.length} hosts ${moved === 1 ? "runs" : "run"} ${SIDE_NAMES[goal]}.`;
  return isMoving ? progress : `${progress} Next: run "${commandFor(goal)}" on ${next}.`;
}
