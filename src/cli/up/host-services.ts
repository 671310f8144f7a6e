/** The stage of `tsctl up` that keeps services with `network_mode: host` or `host-gateway` on their nodes. */

import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { predefinedNetwork } from "../../model/network/node-local-networks.js";
import type { Connection } from "../../operations/connection.js";
import { unlessFailed } from "../../operations/failure.js";
import {
  findNode,
  listNetworks,
  listNodes,
  listServices,
  listTasks,
  nodeName,
  SELF,
} from "../../operations/objects.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { STACK_LABEL, type Stack } from "../../rollout/stack.js";
import { findHostServices, type HostService, planHostServices } from "../../stacks/project/host-services.js";
import { pinnedVolumes } from "../../stacks/takeover/plan.js";
import type { Invocation } from "../invocation.js";
import { printNotes } from "../render/notes.js";
import { printWarnings } from "../render/warnings.js";
import { isThisNode } from "../settings.js";
import { findCopies } from "./one-node.js";
import type { Takeover } from "./takeover.js";

/** Changes nothing in the cluster. */
export class HostServices {
  #planned: readonly HostService[] = [];

  /** @param invocation one whose warnings --strict does not count: the service may work on any host */
  constructor(
    private readonly invocation: Invocation,
    private readonly connection: Connection,
    private readonly takeover: Takeover,
  ) {}

  /** @param stack with its final mounts */
  async place(stack: Stack): Promise<Stack> {
    if (findHostServices(stack).length === 0) return stack;
    const { connection, invocation, takeover } = this;
    const [deployed, nodes, networks, own] = await Promise.all([
      this.#readDeployed(stack),
      listNodes(connection),
      listNetworks(connection),
      isThisNode(invocation.settings.socket) ? unlessFailed(findNode(connection, SELF)) : undefined,
    ]);
    const copies = await findCopies(connection, nodes, pinnedVolumes(stack.services));
    const takeoverNodeId = takeover.plan?.nodeId ?? takeover.stored?.record.nodeId;
    const facts = { ...deployed, nodes, copies, takeoverNodeId, ownNodeId: own?.id };
    const plan = planHostServices(stack, facts, networks.find((one) => predefinedNetwork(one) === "host")?.id);
    this.#planned = plan.services;
    return plan.stack;
  }

  /** @param stack the services that are deployed now */
  warn(stack: Stack): void {
    const warnings = this.#among(stack).flatMap(({ warning }) => warning ?? []);
    printWarnings(this.invocation.terminal, warnings);
  }

  /** Names the node of each service. It changes no exit status. */
  async show(stack: Stack): Promise<void> {
    const { terminal, flags } = this.invocation;
    const planned = flags.quiet ? [] : this.#among(stack);
    const hasSettled = !flags.dryRun && flags.wait !== false;
    const loose = hasSettled && planned.some(({ node }) => !node);
    const places = loose ? await unlessFailed(this.#readPlaces(stack)) : undefined;
    for (const { service, key, node } of planned) {
      const now = places?.get(nameOf(service));
      const place = node ? `stays on node ${nodeName(node)}` : now && `runs on node ${now} at present`;
      if (place) printNotes(terminal, [`${service.name} uses ${key}, and ${place}`]);
    }
  }

  #among({ services }: Stack): readonly HostService[] {
    return this.#planned.filter(({ service }) => services.some(({ name }) => name === service.name));
  }

  async #readDeployed({ name }: Stack) {
    const services = await listServices(this.connection, { labels: { [STACK_LABEL]: name } });
    const filters = { serviceIds: services.map(({ id }) => id), desiredStates: [TaskState.RUNNING] };
    return { services, tasks: services.length > 0 ? await listTasks(this.connection, filters) : [] };
  }

  /** Returns the names of the nodes by the full names of the services that run there. */
  async #readPlaces(stack: Stack): Promise<ReadonlyMap<string, string>> {
    const [{ services, tasks }, nodes] = await Promise.all([this.#readDeployed(stack), listNodes(this.connection)]);
    const places = services.flatMap((service) => {
      const node = nodes.find(({ id }) => tasks.some((task) => task.serviceId === service.id && task.nodeId === id));
      return node ? [[nameOf(service), nodeName(node)] as const] : [];
    });
    return new Map(places);
  }
}
