/** Decides whether a node can be retired, and says what that will do. The module is pure. */

import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeRole,
  RaftMemberStatus_Reachability as Reachability,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import type { DrainPlan } from "../../api/generated/tswarm/v1/drains.js";
import type { WrittenDirectory } from "../../api/generated/tswarm/v1/volume_pins.js";
import { attempt } from "../../async/attempt.js";
import { isDown } from "../../diagnosis/facts.js";
import { nodeMatches, parseConstraints } from "../../model/constraint.js";
import { acceptsTasks } from "../../model/nodes/node-state.js";
import { retireCommand, tiedNode } from "../../model/nodes/node-ties.js";
import { hasEnded } from "../../model/task-states.js";
import { counted } from "../../model/text/format.js";
import { leavingAdvice } from "../../model/volumes/written-directories.js";
import { nameList } from "../../operations/name-list.js";
import { nodeName, serviceName } from "../../operations/objects.js";
import type { NodeData } from "./retire-data.js";

export interface RetirementFacts {
  readonly node: Node;
  readonly nodes: readonly Node[];
  readonly services: readonly Service[];
  /** The tasks of the node. */
  readonly tasks: readonly Task[];
  /** The volumes that are pinned to the node. */
  readonly volumes: readonly string[];
  /** What else services and projects keep on the node. It does not move. */
  readonly unpinned?: readonly NodeData[];
  /** The directories on the node that services have written to, and still use. */
  readonly directories?: readonly WrittenDirectory[];
  /** Whether this command can reach the cluster only through the node's own manager. */
  readonly isOnlyWayIn: boolean;
  /** What the leader expects of the drain; undefined when the leader is Docker's. */
  readonly plan?: DrainPlan | undefined;
}

export const isManager = ({ spec, managerStatus }: Node): boolean =>
  spec?.desiredRole === NodeRole.MANAGER || managerStatus !== undefined;

/** Returns why the node cannot be retired; undefined if it can. */
export function retirementRefusal(facts: RetirementFacts): string | undefined {
  const { node, nodes, volumes, directories = [], isOnlyWayIn, plan } = facts;
  const name = nodeName(node) || node.id;
  const others = nodes.filter(({ id }) => id !== node.id);
  if (others.length === 0) return `${name} is the only node; to end the cluster, run "tsctl leave --force" on it`;
  if (isDown(node)) {
    const isDrained = node.spec?.availability === Availability.DRAIN;
    const isNeeded =
      volumes.length + directories.length > 0 || facts.services.some(({ spec }) => tiedNode(spec) === node.id);
    // A node that has left in an interrupted run is drained, and holds nothing.
    if (isDrained && !isManager(node) && !isNeeded) return undefined;
    const commands =
      isNeeded || facts.unpinned?.length ? `"${retireCommand(name)}"` : lostNodeCommands(name, isManager(node));
    // A manager without a status is no member, as after --force-new-cluster, and must not start with its old state.
    const start =
      isManager(node) && !node.managerStatus
        ? `before you start the host, run "tsctl why ${name}"`
        : "start the host again";
    return `${name} is down, so its volumes cannot be moved and it cannot leave the cluster; ${start}; if the host is lost for good, run ${commands}`;
  }
  const managers = others.filter(isManager);
  if (isManager(node) && managers.length === 0) {
    return `${name} is the only manager; to make another node a manager first, run "tsctl node promote NODE"`;
  }
  const absent = managers.filter(({ managerStatus }) => managerStatus?.reachability !== Reachability.REACHABLE);
  if (isManager(node) && absent.length * 2 >= managers.length) {
    return `the other managers would have no majority without ${name}; first bring back or remove ${nameList(absent.map(nodeName))}`;
  }
  if (isOnlyWayIn)
    return `this command reaches the cluster only through ${name}; connect to another manager, and run the command again`;
  const [directory] = directories;
  if (directory)
    return `service ${directory.serviceName} has written to ${directory.path} on ${name}, and those files would not move with it; ${leavingAdvice(directory.path)}`;
  return plan ? planRefusal(plan) : constraintRefusal(facts);
}

/** Explains the first volume or service that has no other node, and names the others; undefined if all have one. */
export function planRefusal({ moves, unplaced }: DrainPlan): string | undefined {
  const [first, ...others] = [
    ...moves
      .filter(({ refusal }) => refusal !== "")
      .map((move) => ({
        name: `volume ${move.volumes[0]}`,
        text:
          move.refusalKind === "sibling-node"
            ? `${move.refusal}: add a node, or run "tsctl volume move ${move.volumes[0]} --to NODE"`
            : move.refusal,
      })),
    ...unplaced.map(({ serviceName: name, reason }) => ({
      name,
      text: `no other active node can run service ${name}; ${reason}; before you try again, make another node suitable for service ${name}, or change, scale down or remove that service`,
    })),
  ];
  if (others.length === 0) return first?.text;
  return `${first!.text}; ${nameList(others.map(({ name }) => name))} cannot leave the node either`;
}

/** Checks what can be known without the leader's plan. */
function constraintRefusal({ node, nodes, services, tasks }: RetirementFacts): string | undefined {
  const otherNodes = nodes.filter((other) => other.id !== node.id && acceptsTasks(other));
  const running = new Set(tasks.filter((task) => !hasEnded(task)).map(({ serviceId }) => serviceId));
  const stuck = services.filter(
    (service) =>
      running.has(service.id) &&
      service.spec?.mode?.$case === "replicated" &&
      !otherNodes.some((one) => fits(service, one)),
  );
  if (stuck.length === 0) return undefined;
  return `no other active node can run ${stuck.length === 1 ? "service" : "services"} ${nameList(stuck.map(serviceName))}; add a node, change the constraints, or scale to 0`;
}

/** Returns the commands that remove a node that will not come back. */
export function lostNodeCommands(name: string, isManager: boolean): string {
  return `${isManager ? `"tsctl node demote ${name}" and ` : ""}"tsctl node rm --force ${name}"`;
}

/** Returns the steps, and what the operator has to do around them. */
export function retirementText({ node, nodes, tasks, volumes, unpinned, plan }: RetirementFacts): readonly string[] {
  const name = nodeName(node) || node.id;
  const left = (unpinned ?? []).map(({ name: path, services, project }) => {
    const users = services.length > 0 ? nameList(services) : `the project ${project}`;
    return `- ${path} is not moved, because it is not a pinned volume; the files of ${users} stay on the host`;
  });
  if (isDown(node)) return [`${name} is drained and down, and will be removed from the cluster.`, ...left];
  const alive = tasks.filter((task) => !hasEnded(task));
  const attached = alive.filter(({ serviceId }) => serviceId === "").length;
  const managers = nodes.filter(isManager).length - 1;
  const moves =
    plan?.moves ??
    volumes.map((volume) => ({ volumes: [volume], toNodeName: "another node, if there is a suitable one" }));
  return [
    `${name} will be retired:`,
    ...moves.flatMap(({ volumes, toNodeName }) =>
      volumes.map(
        (volume) => `- volume ${volume} moves to ${toNodeName}; its service stops for the last part of the copy`,
      ),
    ),
    ...left,
    `- it is drained of ${counted(alive.length - attached, "task")}`,
    ...(plan?.waiting ?? []).map(
      (one) => `- ${one.serviceName} cannot stop yet without --ignore-budget: ${one.reason}`,
    ),
    ...(attached > 0 ? [`- ${counted(attached, "container")} of "docker run" will lose the cluster's networks`] : []),
    ...(isManager(node) ? [`- it is demoted, which leaves ${counted(managers, "manager")}`] : []),
    "- it leaves the cluster, and no longer answers on published ports: take it out of your DNS records first",
  ];
}

function fits({ spec }: Service, node: Node): boolean {
  const constraints = attempt(() => parseConstraints(spec?.task?.placement?.constraints ?? []));
  return constraints !== undefined && nodeMatches(constraints, node);
}
