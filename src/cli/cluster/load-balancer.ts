/** Waits until the nodes have taken the cluster's choice of a load balancer, and says which of them do not use it. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole, NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import {
  CLUSTER_CHOICE_LABEL,
  isDockerNode,
  LOAD_BALANCER_LABEL,
  LOAD_BALANCER_PROBLEM_LABEL,
} from "../../model/labels/node-labels.js";
import { algorithmOf, type DriverChoice, hostnamesText, namesByText } from "../../model/network/load-balancing.js";
import type { Connection } from "../../operations/connection.js";
import { listNodes, nodeName } from "../../operations/objects.js";
import { poll } from "../../operations/poll.js";
import { CommandError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { visible } from "../render/table.js";

type Remark = readonly [name: string, text: string];

/** How far the nodes have followed a choice. A node that uses the chosen driver is in none of the lists. */
export interface SwitchProgress {
  /** The nodes that have not reported on the choice yet. */
  readonly pending: readonly Remark[];
  /** The nodes that are down; they follow when they are back. */
  readonly absent: readonly Remark[];
  /** The nodes that stay with another driver, each with the reason. */
  readonly differing: readonly Remark[];
}

export function assessSwitch(nodes: readonly Node[], choice: DriverChoice): SwitchProgress {
  const progress = { pending: [] as Remark[], absent: [] as Remark[], differing: [] as Remark[] };
  for (const node of nodes) {
    const name = nodeName(node) || node.id;
    const labels = node.description?.engine?.labels ?? {};
    const driver = labels[LOAD_BALANCER_LABEL];
    // A node without the label has never registered, or is Docker's.
    if (driver === undefined) continue;
    const hasHeard = (labels[CLUSTER_CHOICE_LABEL] ?? "auto") === choice;
    const isAsChosen = choice === "auto" ? hasHeard : driver === choice;
    if (isAsChosen) continue;
    const reason = labels[LOAD_BALANCER_PROBLEM_LABEL] ?? "no reason given";
    if (node.status?.state === NodeState.DOWN) progress.absent.push([name, "down"]);
    else if (hasHeard) progress.differing.push([name, `${driver}: ${reason}`]);
    else progress.pending.push([name, "no answer yet"]);
  }
  return progress;
}

/** Lists nodes with what is said about them: "h1, h2 (down), h3 (no answer yet)". */
function remarksText(remarks: readonly Remark[]): string {
  return visible([...namesByText(remarks)].map(([text, names]) => `${names} (${text})`).join(", "));
}

/** Names the cluster's choice, and the nodes that do not use it. */
export function loadBalancerText(nodes: readonly Node[], choice: DriverChoice): string {
  const { pending, absent, differing } = assessSwitch(nodes, choice);
  const others = [...differing, ...pending, ...absent];
  return others.length === 0 ? choice : `${choice}, but not on ${remarksText(others)}`;
}

/** Refuses a setting while some managers are Docker's, which would store it without any effect. @throws CommandError */
export async function requireTswarmManagers(connection: Connection, what: string): Promise<void> {
  const dockers = (await listNodes(connection)).filter(
    ({ role, description }) => role === NodeRole.MANAGER && isDockerNode(description),
  );
  if (dockers.length === 0) return;
  const where = visible(hostnamesText(dockers));
  throw new CommandError(
    `${what} needs tswarm on all managers, but Docker Swarm still runs on ${where}; run "tsctl migrate host" there first`,
  );
}

/** Refuses a change of a service's algorithm in the same way. @throws CommandError */
export async function checkAlgorithmSupport(
  connection: Connection,
  spec: ServiceSpec,
  before?: ServiceSpec,
): Promise<void> {
  const algorithm = algorithmOf(spec);
  if (algorithm === "round-robin" || algorithm === algorithmOf(before)) return;
  await requireTswarmManagers(connection, `the algorithm ${algorithm}`);
}

/** Waits until all nodes that are not down have reported on the choice. @throws CommandError when one of them does not use it */
export async function waitForSwitch(
  invocation: Invocation,
  connection: Connection,
  choice: DriverChoice,
): Promise<void> {
  const { terminal, settings } = invocation;
  const waitTimeoutMs = settings.longTimeoutMs;
  let progress = assessSwitch([], choice);
  let isAnnounced = false;
  await poll({ now: () => terminal.now(), signal: new AbortController().signal, waitTimeoutMs }, async () => {
    progress = assessSwitch(await listNodes(connection), choice);
    if (progress.pending.length > 0 && !isAnnounced) {
      terminal.writeError(
        "waiting for the nodes to switch their load balancer; the switch resets the open connections on each node\n",
      );
      isAnnounced = true;
    }
    return progress.pending.length === 0 || undefined;
  });
  const { pending, absent, differing } = progress;
  if (absent.length > 0)
    terminal.writeError(
      `not waiting for ${remarksText(absent)}; these nodes switch their load balancer when they are back\n`,
    );
  if (pending.length + differing.length === 0) return;
  const remedy =
    differing.length > 0
      ? "correct the cause and restart tswarmd on each of these nodes, or choose another load balancer"
      : 'see "tsctl info" later';
  throw new CommandError(
    `the cluster's load balancer is now ${choice}, but not on ${remarksText([...differing, ...pending])}: ${remedy}`,
  );
}
