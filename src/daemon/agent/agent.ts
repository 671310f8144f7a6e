/** A node's agent as the daemon sees it: the data plane, and the parts that parts.ts lists. */

import { GATEWAY_BRIDGE } from "../../../overlay/names.js";
import { hostRoutes } from "../../../overlay/underlay.js";
import type { NameServerStats } from "../../agent/dns/name-server.js";
import type { DataPlaneClient } from "../../agent/network/data-plane/data-plane-client.js";
import type { DataPlaneFacts, LoadBalancerSetting } from "../../agent/network/data-plane/data-plane-protocol.js";
import { encryptionsOf } from "../../agent/network/network-facts.js";
import type { MembersView } from "../../agent/probe/members.js";
import type { Encryption } from "../../model/encryption/network-encryption.js";
import { describeClash, formatRoutes, subnetClashes } from "../../model/network/subnet-clash.js";
import { startDataPlane } from "./agent-data-plane.js";
import type { AgentOptions } from "./agent-options.js";
import type { Offers, PartList } from "./part.js";
import { PARTS } from "./parts.js";
import { RunningParts } from "./running-parts.js";

export class Agent {
  readonly dataPlane: DataPlaneClient;
  readonly #running: RunningParts;
  readonly #parts: Offers;
  #isLeaving = false;
  #facts: DataPlaneFacts;
  #stopped: Promise<void> | undefined;

  /**
   * Starts the agent. When that fails, nothing of it is left running.
   * @throws Error with a message of one line when the kernel lacks what a node needs
   */
  static async start(options: AgentOptions, list: PartList = PARTS): Promise<Agent> {
    const { client, facts } = await startDataPlane(options);
    const agent = new Agent(options, list, client, facts);
    try {
      await agent.#running.start();
    } catch (error) {
      // What cannot be stopped is in the log; the caller needs the reason why the start has failed.
      await agent.stop().catch(() => undefined);
      throw error;
    }
    return agent;
  }

  private constructor(options: AgentOptions, list: PartList, dataPlane: DataPlaneClient, facts: DataPlaneFacts) {
    this.dataPlane = dataPlane;
    this.#facts = facts;
    const given = { options, dataPlane, facts: () => this.#facts, isLeaving: () => this.#isLeaving };
    this.#running = new RunningParts(list, given);
    this.#parts = this.#running.context.parts;
  }

  /** The tasks of this node, for callers on its own host. */
  get tasks(): Offers["localTasks"] {
    return this.#parts.localTasks;
  }

  /** The containers that users have started with `docker run` on networks of the cluster. */
  get attachments(): Offers["attachments"] {
    return this.#parts.attachments;
  }

  get volumes(): Offers["volumes"] {
    return this.#parts.volumes;
  }

  /** What the node's load balancers have counted, and what it has repaired. */
  get traffic(): Offers["traffic"] {
    return this.#parts.traffic;
  }

  get proxy(): Offers["proxy"] {
    return this.#parts.proxy;
  }

  get host(): Offers["host"] {
    return this.#parts.host;
  }

  get ports(): Offers["ports"] {
    return this.#parts.ports;
  }

  /** The labels with which the node describes its Docker Engine. */
  get engineLabels(): Readonly<Record<string, string>> {
    return this.#parts.containers?.describe().labels ?? {};
  }

  /** The tunnel addresses of the other nodes that this node shares networks with. */
  get tunnelPeers(): ReadonlySet<string> {
    return this.#parts.gossip.tunnelPeers;
  }

  get paths(): MembersView["paths"] {
    return this.#parts.gossip.view().paths;
  }

  /** Whether the node knows where the tasks of all other nodes are. */
  get knowsPeers(): boolean {
    return this.#parts.gossip.knowsPeers;
  }

  get network(): Pick<Offers["network"], "networks" | "tasks"> {
    return this.#parts.network;
  }

  /** Whether the node is attached to at least one network of the cluster. */
  get isNetworked(): boolean {
    return this.network.networks.size > 0;
  }

  /** What the networks of this node's tasks, and ingress, are encrypted with. */
  get encryptions(): ReadonlySet<Encryption> {
    return encryptionsOf(this.network.networks.values());
  }

  /** What keeps tasks from reaching other machines, such as a conflict between an overlay subnet and the host's routes; one line each. */
  get networkProblems(): readonly string[] {
    const subnets = [...this.network.networks.values()].map(({ name, subnet, ingress }) => ({
      network: name,
      subnet,
      isIngress: ingress,
    }));
    const clashes = subnetClashes(formatRoutes(hostRoutes(GATEWAY_BRIDGE)), subnets);
    return [...clashes.map(describeClash), ...this.#parts.gossip.problems];
  }

  get dnsStats(): NameServerStats {
    return this.#parts.names.stats();
  }

  get facts(): DataPlaneFacts {
    return this.#facts;
  }

  /** Moves the node to the load balancer that the cluster has chosen, where it can. The outcome is in {@link facts}. */
  async followLoadBalancer(choice: LoadBalancerSetting): Promise<void> {
    this.#facts = (await this.dataPlane.followLoadBalancer(choice)) ?? this.#facts;
    this.describeAnew();
  }

  /** Reports the node's description again, since it may have changed. */
  describeAnew(): void {
    this.#parts.session.describeAnew();
  }

  /** Connects to the manager of the session. @throws Error before the first session */
  connectManager(): ReturnType<Offers["managers"]["ofSession"]> {
    return this.#parts.managers.ofSession();
  }

  /** Takes all tasks of a node that leaves the cluster out of DNS and load balancing. */
  async drain(): Promise<void> {
    this.#isLeaving = true;
    await this.#parts.network.drainAll();
  }

  /** Stops the agent and releases its resources. Tasks keep running, and the network state in the kernel stays. */
  stop(): Promise<void> {
    // A data plane that ran on would restore what the caller removes.
    this.#stopped ??= this.#running.stop().finally(() => this.dataPlane.stop());
    return this.#stopped;
  }
}
