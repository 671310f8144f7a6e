/** The managers and nodes of a simulated cluster, and the operator who adds and removes them. */
import { NodeRole } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { newNode } from "../../src/manager/new-node.js";
import type { JoinResult, Member } from "../../src/raft/node/raft.js";
import { AGENT_LABELS } from "../agent-labels.js";
import { SimulatedRaftCluster } from "../simulation/cluster.js";
import { SeededRandom } from "../simulation/random.js";
import type { Manager, SimulatedHost } from "../simulation/simulated-host.js";
import { AgentHost, describeNode } from "./agent-host.js";
import type { ClusterPlan } from "./cluster-plan.js";
import type { ClusterWorld } from "./cluster-world.js";
import type { SimulatedManager } from "./simulated-manager.js";

const OPERATOR_INTERVAL_MS = 500;

export class Swarm extends SimulatedRaftCluster {
  readonly nodes: AgentHost[] = [];
  /** Called when the faults end. */
  readonly beforeHealing = new Set<() => void>();
  readonly #world: ClusterWorld;
  readonly #random: SeededRandom;
  readonly #swarmkit: number;
  /** The nodes that are shut down permanently and await removal. */
  readonly #leaving = new Set<string>();
  #count = 0;

  constructor(world: ClusterWorld, plan: ClusterPlan) {
    super(world, plan.managers);
    this.#world = world;
    this.#random = new SeededRandom(plan.seed, "swarm");
    this.#swarmkit = plan.swarmkit;
    for (let n = 0; n < plan.agents; n++) this.addNode();
    if (world.volumes) world.volumes.managerClocks = () => this.hosts.map(({ machine }) => machine.clockMs());
    this.#tend();
  }

  nodeAt(number: number): AgentHost {
    return this.nodes[number % this.nodes.length]!;
  }

  /** Picks a running manager by index, modulo their number. */
  managerAt(number: number): SimulatedManager | undefined {
    const managers = this.managers();
    return managers.length === 0 ? undefined : this.#world.partsOf(managers[number % managers.length]!);
  }

  leading(): SimulatedManager | undefined {
    const leader = this.leader();
    return leader && this.#world.partsOf(leader);
  }

  addNode(): void {
    const name = `w${++this.#count}`;
    this.#start(name, `node-${name}`);
  }

  /** Shuts a node down permanently and queues it for removal. */
  retireNode(node: AgentHost): void {
    node.end();
    this.#leaving.add(node.nodeId);
    this.nodes.splice(this.nodes.indexOf(node), 1);
  }

  override heal(): void {
    for (const action of [...this.beforeHealing]) action();
    super.heal();
    for (const node of this.nodes) {
      // A node that has missed a message finds out from the next one, which only the updates of a cluster without volumes are sure to bring.
      const { process } = node.machine;
      if (node.losing > 0 && process && this.#world.volumes) this.#world.lines.sever(process);
      node.losing = 0;
      node.machine.unpause();
      node.machine.setClockRate(1);
      node.start();
    }
  }

  /** Records the node with the manager role, as issuing its certificate would, and then adds it to the Raft group. */
  protected override async takeIn(leader: Manager, host: SimulatedHost): Promise<JoinResult> {
    await leader.store.update((tx) => {
      const known = tx.get("node", host.nodeId);
      const [cluster] = tx.all("cluster");
      const node = newNode(host.nodeId, NodeRole.MANAGER, cluster);
      if (!known) tx.create("node", node);
      else if (known.spec?.desiredRole !== NodeRole.MANAGER) {
        tx.update("node", { ...known, spec: { ...known.spec!, desiredRole: NodeRole.MANAGER } });
      }
    });
    return super.takeIn(leader, host);
  }

  /** Demotes the node like `tsctl node demote`. The leader then removes it from the Raft group. */
  protected override async takeOut(leader: Manager, { nodeId }: Member): Promise<void> {
    const node = leader.store.view((read) => read.get("node", nodeId));
    if (!node?.spec || node.spec.desiredRole === NodeRole.WORKER) return;
    const spec = { ...node.spec, desiredRole: NodeRole.WORKER };
    await this.#world.partsOf(leader).ask("updateNode", { nodeId, nodeVersion: node.meta?.version, spec });
  }

  #start(name: string, nodeId: string): void {
    const kind = this.#random.chance(this.#swarmkit) ? "swarmkit" : "tswarm";
    const told = this.hosts.filter(({ hasRun, name: of }) => hasRun || of === "m1").map((host) => host.name);
    const { volumes, addresses } = this.#world;
    // Other agents than tswarm's take no volumes, and need an address of their own on each network.
    const labels = (volumes ?? addresses) && AGENT_LABELS;
    const node = new AgentHost(this.#world, name, nodeId, kind, describeNode(name, this.#random, labels), told);
    this.nodes.push(node);
    node.startLater(this.#random.between(0, 2000));
  }

  /** Periodically adds and retires the agents of manager hosts, and removes nodes that are shut down permanently. */
  #tend(): void {
    this.time.after(OPERATOR_INTERVAL_MS, () => {
      this.#tend();
      for (const { name, nodeId, hasRun } of this.hosts) {
        if (hasRun && !this.nodes.some((node) => node.nodeId === nodeId)) this.#start(name, nodeId);
      }
      const isManaged = ({ name, nodeId }: AgentHost) =>
        name.startsWith("w") || this.hosts.some((host) => host.nodeId === nodeId);
      for (const node of this.nodes.filter((one) => !isManaged(one))) this.retireNode(node);
      // A host that was given up before it ever ran as a manager has a node, but has had no agent.
      for (const nodeId of this.#world.ledger.nodes.keys()) {
        if (![...this.nodes, ...this.hosts].some((one) => one.nodeId === nodeId)) this.#leaving.add(nodeId);
      }
      this.#removeOne();
    });
  }

  #removeOne(): void {
    const leader = this.leader();
    if (!leader) return;
    for (const nodeId of this.#leaving) {
      const known = leader.store.view((read) => read.get("node", nodeId));
      const isMember = leader.raft.members().some((member) => member.nodeId === nodeId);
      if (!known || isMember) continue;
      // The node may have registered at the last moment. A failed removal is retried in the next round.
      this.#world
        .partsOf(leader)
        .ask("removeNode", { nodeId, force: true })
        .catch(() => undefined);
      return;
    }
  }
}
