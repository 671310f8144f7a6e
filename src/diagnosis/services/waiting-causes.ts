/** Explains why tasks wait for a volume, for an old task to stop, or for an address. This module is pure. */

import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { askedTarget } from "../../model/ingress/http-targets.js";
import { adviceFor } from "../../model/network/address-pressure.js";
import { isOutdated } from "../../model/nodes/node-state.js";
import { taskRefusal } from "../../model/status/task-report.js";
import { isWanted } from "../../model/task-states.js";
import { isSurplus } from "../../model/volumes/surplus-replicas.js";
import { upgradeCommand } from "../../operations/nodes/host-command.js";
import { networkName, nodeName, serviceName } from "../../operations/objects.js";
import { holdOf, whyHeldBack } from "../../operations/volumes/waiting-task.js";
import { type Cause, engineProblem, isDown, type ServiceCase } from "../facts.js";
import { hasReleasedAddresses, heldOnDownNodesText } from "../network/withheld-addresses.js";
import { scaleService } from "../next-step.js";
import { isNeeded, lostHostAdvice } from "../nodes/lost-host.js";
import { hostAdvice } from "../nodes/node-problems.js";
import { reopeningCommand } from "../nodes/recovered-nodes.js";
import { restoreAdvice } from "../volumes/backup-problems.js";
import { hostOf, nodeArgument, onHost, readable, tsctl } from "../wording.js";

/**
 * Explains a task that the cluster holds back. The cluster's reason also names the commands that give data up; the one that is offered here never
 * does: a backup is restored only in place of a volume whose node was removed.
 */
export function heldCause({ snapshot, service }: ServiceCase, task: Task): Cause {
  const { kind, volume, taskId = "", node: hostname } = holdOf(task)!;
  const said = readable(snapshot, whyHeldBack(task));
  const text = volume ? `it waits for a volume: ${said}` : `it ${said}`;
  const all = snapshot.tasksByService.get(service.id) ?? [];
  const awaited = snapshot.tasks.get(taskId);
  if (isSurplus(task, all) && !isDown(snapshot.nodes.get(awaited!.nodeId))) {
    const placed = new Set(all.flatMap((one) => (isWanted(one) && one.nodeId !== "" ? one.slot : [])));
    return { text, command: scaleService(serviceName(service), placed.size) };
  }
  const holderId = awaited?.nodeId ?? snapshot.pins?.pins.find(({ name }) => name === volume)?.nodeId;
  const node = snapshot.nodes.get(holderId ?? "") ?? [...snapshot.nodes.values()].find((n) => nodeName(n) === hostname);
  if (kind === "directory") return directoryCause({ snapshot, service }, said, node);
  const inspect = volume ? tsctl("volume inspect", volume) : tsctl("service ps --no-trunc", serviceName(service));
  const restore = restoreAdvice(snapshot, volume);
  if (restore && kind === "node-removed") {
    const lost = `its volume ${volume} was on node ${hostname}, which was removed; ${restore.backup} can be restored`;
    return { text: lost, command: restore.command };
  }
  if (!node || hostname === undefined) return { text, command: inspect };
  const effect = volume ? `waits for its volume ${volume}, which is on that node` : "waits for its task there to stop";
  const blames = { kind: "node", id: node.id, effect } as const;
  if (isDown(node)) {
    const where = `${hostOf(snapshot, node.id)}, which is down`;
    const waits = `it waits for its volume ${volume} on node ${where}, and starts when that node is back`;
    const host = hostAdvice(snapshot, node);
    if (!volume) return { text: text + host.text, command: host.command, blames };
    const lost = lostHostAdvice(snapshot, node);
    const saved = restore ? `; ${restore.backup} can be restored` : "";
    // The node's own problem has the advice already.
    const told = effect + saved + (isNeeded(snapshot, node) ? "" : lost.text);
    const command = lost.command ?? host.command;
    return { text: waits + host.text + saved + lost.text, command, blames: { ...blames, effect: told } };
  }
  if (node.spec?.availability === Availability.PAUSE) {
    return { text, command: tsctl("node update --availability active", nodeArgument(snapshot, node)) };
  }
  if (node.spec?.availability === Availability.DRAIN) {
    const move = tsctl("node update --availability drain --move-volumes", nodeArgument(snapshot, node));
    return { text, command: reopeningCommand(snapshot, node) ?? move };
  }
  if (isOutdated(node)) return { text, command: upgradeCommand(node), blames };
  const lacksEngine = engineProblem(node) !== undefined && task.spec?.runtime?.$case === "container";
  return lacksEngine ? { text, command: onHost(node, "tsctl doctor"), blames } : { text, command: inspect };
}

/** Explains a task that waits for the node of a directory that its service has written to. */
function directoryCause(
  { snapshot, service }: Pick<ServiceCase, "snapshot" | "service">,
  said: string,
  node: Node | undefined,
): Cause {
  const text = `it waits for its files: ${said}`;
  if (node && isDown(node)) {
    const blames = { kind: "node", id: node.id, effect: "waits for its files, which are on that node" } as const;
    const host = hostAdvice(snapshot, node);
    return { text: text + host.text, command: host.command, blames };
  }
  if (node && node.spec?.availability !== Availability.ACTIVE)
    return { text, command: tsctl("node update --availability active", nodeArgument(snapshot, node)) };
  return { text, command: tsctl("service ps --no-trunc", serviceName(service)) };
}

/** Explains a task that gets no address, or whose service gets no port. */
export function allocationCause({ snapshot, service }: ServiceCase, task: Task): Cause {
  const reason = readable(snapshot, task.status?.err ?? "");
  const refusal = taskRefusal(task.status);
  const { kind, network: named } = refusal;
  const network = [...snapshot.networks.values()].find((one) => one.id === named || networkName(one) === named);
  if (network) {
    const blames = { kind: "network", id: network.id, effect: "waits for an address" } as const;
    // The leader's sentence about a task with routes has the advice already.
    const hasAdvice = network.spec?.ingress && askedTarget(task);
    const isQuarantineUntold =
      refusal.kind === "no-address" && !refusal.remedy && hasReleasedAddresses(snapshot, network);
    const remarks = [
      isQuarantineUntold && "released addresses can be reused after a minute",
      heldOnDownNodesText(snapshot, network),
      !hasAdvice && adviceFor(network),
    ];
    const text = [reason, ...(kind === "no-address" ? remarks.filter(Boolean) : [])].join("; ");
    return { text, command: tsctl("network inspect", networkName(network)), blames };
  }
  const text = `its network or port cannot be allocated: ${reason}`;
  if (kind === "no-ingress") return { text, command: "tsctl network create --ingress ingress" };
  if (kind === "port-refused" || kind === "no-port") return { text, command: "tsctl service ls" };
  return { text, command: tsctl("service inspect", serviceName(service)) };
}
