/** The stage of `tsctl up` that keeps services with `network_mode: host` or `host-gateway` on their nodes. */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { predefinedNetwork } from "../../model/network/node-local-networks.js";
import type { Connection } from "../../operations/connection.js";
import { unlessFailed } from "../../operations/failure.js";
import { listNodes, listServices, listTasks, nodeName } from "../../operations/objects.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { STACK_LABEL, type Stack } from "../../rollout/stack.js";
import { findHostServices, type HostService, planHostServices } from "../../stacks/project/host-services.js";
import { pinnedVolumes } from "../../stacks/takeover/plan.js";
import { printNotes } from "../render/notes.js";
import { printWarnings } from "../render/warnings.js";
import type { ProjectFacts } from "./observe.js";
import { findCopies } from "./one-node.js";
import type { StageResult } from "./stage.js";

export async function placeHostServices(stack: Stack, facts: ProjectFacts): Promise<StageResult> {
  if (findHostServices(stack).length === 0) return { stack };
  const { given, connection, deployed, nodes, networks, ownNodeId, takeover } = facts;
  const [tasks, copies] = await Promise.all([
    wantedTasks(connection, deployed),
    findCopies(connection, nodes, pinnedVolumes(stack.services)),
  ]);
  const takeoverNodeId = takeover.plan?.nodeId ?? takeover.stored?.record.nodeId;
  const hostNetworkId = networks.find((one) => predefinedNetwork(one) === "host")?.id;
  const known = { services: deployed, tasks, nodes, copies, takeoverNodeId, ownNodeId };
  const plan = planHostServices(stack, known, hostNetworkId);
  if (facts.isOneOff) return { stack: plan.stack };
  const among = ({ services }: Stack): readonly HostService[] =>
    plan.services.filter(({ service }) => services.some(({ name }) => name === service.name));
  return {
    stack: plan.stack,
    async explain(planned) {
      // --strict does not count these, since the service may work on any host.
      const warnings = among(planned).flatMap(({ warning }) => warning ?? []);
      printWarnings(given.terminal, warnings);
      if (given.flags.dryRun) await showNodes(facts, stack.name, among(planned));
    },
    conclude: (planned) => showNodes(facts, stack.name, among(planned)),
  };
}

/** Names the node of each service. It changes no exit status. */
async function showNodes(
  { given: { terminal, flags }, connection }: ProjectFacts,
  stack: string,
  services: readonly HostService[],
): Promise<void> {
  if (flags.quiet) return;
  const hasSettled = !flags.dryRun && flags.wait !== false;
  const isLoose = hasSettled && services.some(({ node }) => !node);
  const places = isLoose ? await unlessFailed(readPlaces(connection, stack)) : undefined;
  for (const { service, key, node } of services) {
    const now = places?.get(nameOf(service));
    const place = node ? `stays on node ${nodeName(node)}` : now && `runs on node ${now} at present`;
    if (place) printNotes(terminal, [`${service.name} uses ${key}, and ${place}`]);
  }
}

async function wantedTasks(connection: Connection, services: readonly Service[]): Promise<readonly Task[]> {
  if (services.length === 0) return [];
  return listTasks(connection, { serviceIds: services.map(({ id }) => id), desiredStates: [TaskState.RUNNING] });
}

/** Returns the names of the nodes by the full names of the services that run there. */
async function readPlaces(connection: Connection, stack: string): Promise<ReadonlyMap<string, string>> {
  const services = await listServices(connection, { labels: { [STACK_LABEL]: stack } });
  const [tasks, nodes] = await Promise.all([wantedTasks(connection, services), listNodes(connection)]);
  const places = services.flatMap((service) => {
    const node = nodes.find(({ id }) => tasks.some((task) => task.serviceId === service.id && task.nodeId === id));
    return node ? [[nameOf(service), nodeName(node)] as const] : [];
  });
  return new Map(places);
}
