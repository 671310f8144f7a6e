/** Says whether each chosen node serves, and why not. The module is pure. */

import type { Node } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ProxyStatus } from "../../../api/generated/tswarm/v1/ingress.js";
import { isDockerNode } from "../../../model/labels/node-labels.js";
import { isDown } from "../../../model/nodes/node-state.js";
import type { StoreReader } from "../../../store/tables.js";
import { hostnameOf } from "../../calls/names.js";
import type { Progress } from "./feed-machine.js";
import { isProxyNode } from "./proxy-nodes.js";
import { clashText, portClashes } from "./proxy-ports.js";
import { ingressSettings } from "./settings.js";

/** How long a node may take to confirm a config. Starting HAProxy with thousands of certificates takes some seconds. */
export const CONFIRM_TIMEOUT_MS = 15_000;

const EXCLUDE = "or exclude the node with a constraint of the HTTPS proxy";

/** Lists the chosen nodes by their names. */
export function proxyStatuses(
  read: StoreReader,
  progressOf: (nodeId: string) => Progress | undefined,
  nowMs: number,
): readonly ProxyStatus[] {
  const settings = ingressSettings(read);
  if (!settings.isEnabled) return [];
  const clashes = portClashes(read);
  const statuses = read
    .all("node")
    .filter((node) => isProxyNode(settings, node))
    .map((node) => {
      const progress = progressOf(node.id);
      const clash = clashes.find(({ nodeId }) => nodeId === undefined || nodeId === node.id);
      const problem =
        unfitness(node) ??
        (clash &&
          `${clashText(clash)}, so connections to that port go to the service instead of the HTTPS proxy; remove that port from the service`) ??
        linkProblem(node, progress, nowMs);
      return statusOf(node, progress, problem);
    });
  return statuses.sort((a, b) => a.hostname.localeCompare(b.hostname) || a.nodeId.localeCompare(b.nodeId));
}

/** Returns the status of a node that has not confirmed that its proxy has stopped. */
export function stoppingStatus(node: Node, progress: Progress | undefined, nowMs: number): ProxyStatus {
  const away = "the node is down; if its HTTPS proxy still runs, the proxy stops when the node is back";
  return statusOf(node, progress, isDown(node) ? away : linkProblem(node, progress, nowMs));
}

function statusOf(node: Node, progress: Progress | undefined, problem: string): ProxyStatus {
  const isCurrent = problem === "" && progress?.isCurrent === true;
  return { nodeId: node.id, hostname: hostnameOf(node), isCurrent, problem, version: progress?.version ?? "" };
}

function unfitness(node: Node): string | undefined {
  if (isDown(node))
    return "the node is down, and gets no changes to routes or certificates; start the node, or remove it";
  if (isDockerNode(node.description)) return `the node runs Docker; run "tsctl migrate host" there, ${EXCLUDE}`;
  return undefined;
}

function linkProblem(node: Node, progress: Progress | undefined, nowMs: number): string {
  const logs = `see the log of tswarmd on ${hostnameOf(node)}`;
  if (!progress)
    return `the node's tswarmd is not connected to the leading manager, and gets no changes to routes or certificates; ${logs}`;
  if (progress.problem !== "") return progress.problem;
  const isLate = nowMs - (progress.owesSinceMs ?? nowMs) >= CONFIRM_TIMEOUT_MS;
  return isLate
    ? `the node has not confirmed the latest routes and certificates for ${CONFIRM_TIMEOUT_MS / 1000} s or more; ${logs}`
    : "";
}
