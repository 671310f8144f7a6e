/** Builds the sandbox of a task: its network namespace through the data plane, its resolver, and its resolver's files. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { EndpointState } from "../../api/generated/tswarm/v1/link.js";
import { bareAddress } from "../../model/network/address.js";
import { hasLists, type TaskLists } from "../../model/network/task-allow-lists.js";
import { hostResolverConfig } from "../dns/resolv-conf.js";
import { TaskError, type TaskSandbox } from "../runtime/contract.js";
import type { ContainerChange, DataPlaneFacts } from "./data-plane/data-plane-protocol.js";
import { ENCRYPTION } from "./encryption/encrypted-networks.js";
import { savedGatewayAddress } from "./gateway-addresses.js";
import type { LocalTask } from "./local-task.js";
import { encryptionBlocker, type NetworkFacts } from "./network-facts.js";
import { hostsFile, OWN_LOOPBACK, resolvConf } from "./resolver-files.js";
import type { TaskRecords, TaskRecordsOptions } from "./task-records.js";
import { ipv6Blocker } from "./wanted/ipv6-support.js";
import { hasExternalAccess } from "./wanted/node-wanted.js";

interface ResolvedSandbox {
  readonly task: LocalTask & { readonly ownAddress?: string; readonly hasWayOut?: boolean };
  readonly namespacePath: string;
  readonly networks: readonly NetworkFacts[];
}

/** The resolver as the network uses it: it answers inside sandboxes. */
export interface SandboxResolver {
  add(sandbox: ResolvedSandbox): Promise<void>;
  /** Allows today's addresses of the names that a task's next lists add. */
  lookUpNewNames?(sandbox: ResolvedSandbox, lists: TaskLists): Promise<void>;
  remove(taskId: string): Promise<void>;
}

export interface TaskSandboxesOptions extends Pick<TaskRecordsOptions, "owner" | "stateDir" | "dataPlane"> {
  /** The host's own address, where a router translates the tunnel address to it. */
  readonly boundAddress?: string | undefined;
  readonly facts: DataPlaneFacts;
  readonly names: SandboxResolver;
  /** Returns the path of a sandbox's namespace file. */
  readonly namespacePath: (sandboxId: string) => string;
}

export class TaskSandboxes {
  readonly #options: TaskSandboxesOptions;
  readonly #records: TaskRecords;

  constructor(options: TaskSandboxesOptions, records: TaskRecords) {
    this.#options = options;
    this.#records = records;
  }

  /**
   * Brings a sandbox with its resolver to the state that the task describes. A task that administers its network is handed the sandbox once that is
   * complete, because the default route and the settings are not written afterwards.
   * @throws TaskError
   */
  async build(given: LocalTask, networks: readonly NetworkFacts[], change: ContainerChange = {}): Promise<void> {
    const { isHandedOver: _, ...local } = given;
    if (!local.administersNetwork) return this.#apply(local, networks, change);
    const known = this.#records.stored.get(local.id)?.task;
    this.#records.networks.learn(networks);
    const hasWayOut = (task: LocalTask) => hasExternalAccess(task, this.#records.networks.all);
    const isComplete =
      known?.isHandedOver && change.namespacePath === undefined && (hasWayOut(known) || !hasWayOut(local));
    if (!isComplete) await this.#apply(local, networks, change);
    await this.#apply({ ...local, isHandedOver: true }, networks, change);
  }

  async #apply(local: LocalTask, networks: readonly NetworkFacts[], change: ContainerChange): Promise<void> {
    const { dataPlane, facts } = this.#options;
    checkNodeSupports(local, networks, facts);
    this.#records.networks.learn(networks);
    const known = this.#records.stored.get(local.id);
    this.#records.stored.set(local.id, { task: local, state: known?.state ?? EndpointState.ENDPOINT_CONNECTED });
    // The data plane must know that a container has left a network before it forgets the network.
    const applied = dataPlane.change({ kind: "task", task: local, ...change });
    this.#records.subscribe();
    // The task is recorded before anything starts in its sandbox; otherwise the next agent would take the sandbox for an orphan.
    const [found] = await Promise.all([applied, this.#records.checkpoint.write()]);
    const isEncrypted = networks.some(({ encryption }) => encryption === "ipsec");
    const problems = found.filter(
      ({ place }) =>
        place === local.id ||
        local.attachments.some(({ networkId }) => networkId === place) ||
        (isEncrypted && place === ENCRYPTION),
    );
    if (problems.length > 0) {
      const causes = problems.map(({ text }) => this.#withNames(text, local.id));
      throw new TaskError(`cannot set up networking: ${causes.join("; ")}`, false);
    }
    await this.addNames(local);
  }

  /** The data plane knows sandboxes only by their ids. This leaves out the task's own, and names the others. */
  #withNames(text: string, ownId: string): string {
    return text.replace(/\bsandbox (\w+)(?:: eth\d+)?(: )?/g, (words, id: string, colon: string | undefined) => {
      if (id === ownId && colon) return "";
      const name = this.#records.stored.get(id)?.task.name;
      return name ? `${name} on this node${colon ?? ""}` : words;
    });
  }

  resolverFiles(task: Task, local: LocalTask | undefined): Pick<TaskSandbox, "resolvConf" | "hosts"> {
    const { boundAddress, owner } = this.#options;
    const addresses = local ? this.#ownAddresses(local) : [];
    return {
      resolvConf: resolvConf(task, hostResolverConfig(), local?.engineDns),
      hosts: hostsFile(task, local?.hostname ?? "", addresses, boundAddress ?? owner.tunnelAddress),
    };
  }

  networksOf({ attachments }: LocalTask): readonly NetworkFacts[] {
    return attachments.flatMap(({ networkId }) => this.#records.networks.all.get(networkId) ?? []);
  }

  addNames(task: LocalTask): Promise<void> {
    return this.#options.names.add(this.#resolved(task));
  }

  async lookUpNewNames(task: LocalTask, lists: TaskLists): Promise<void> {
    await this.#options.names.lookUpNewNames?.(this.#resolved(task), lists);
  }

  #resolved(task: LocalTask): ResolvedSandbox {
    const networks = this.networksOf(task);
    const [ownAddress] = this.#ownAddresses(task);
    const { namespacePath } = this.#options;
    const leavesByHost = !task.answersOnly && hasExternalAccess(task, this.#records.networks.all);
    const hasWayOut = task.shared?.hasGateway || task.lan?.hasGateway || leavesByHost;
    return { task: { ...task, ownAddress, hasWayOut }, namespacePath: namespacePath(task.id), networks };
  }

  /** Returns what the task's hostname stands for, as in Docker: its addresses on its last network, or else on the gateway bridge. One in the LAN is not known yet. */
  #ownAddresses({ id, attachments, lan, isIsolated }: LocalTask): readonly string[] {
    const last = attachments.at(-1);
    const addresses = last
      ? [last.addressPrefix, last.addressPrefix6]
      : [lan || isIsolated ? OWN_LOOPBACK : savedGatewayAddress(this.#options.stateDir, id)];
    return addresses.flatMap((address) => (address === undefined ? [] : [bareAddress(address)]));
  }
}

/** @throws TaskError when the node's kernel lacks what the task or one of its networks needs */
function checkNodeSupports(local: LocalTask, networks: readonly NetworkFacts[], facts: DataPlaneFacts): void {
  if (facts.packetFilter === "none") {
    throw new TaskError(`this node has no working packet filter: ${facts.packetFilterReasons.join("; ")}`, true);
  }
  if (hasLists(local) && facts.packetFilter !== "nftables") {
    throw new TaskError(
      `the task cannot run on this node, because allow lists (tswarm.allow-from, tswarm.allow-to) need nf_tables; this node's packet filter is ${facts.packetFilter}; run the service on a node with nf_tables`,
      true,
    );
  }
  if (facts.loadBalancer === "none" && local.attachments.length > 0) {
    throw new TaskError(`this node has no working load balancer: ${facts.loadBalancerReasons.join("; ")}`, true);
  }
  for (const network of networks) {
    const blocker =
      local.attachments.some(({ networkId, addressPrefix6 }) => networkId === network.id && addressPrefix6) &&
      ipv6Blocker(network, facts);
    if (blocker)
      throw new TaskError(
        `this node does not support IPv6 on network ${network.name}: ${blocker}; run the service on another node, or use a network without IPv6`,
        true,
      );
    const problem = encryptionBlocker(network, facts);
    if (problem) throw new TaskError(`this node cannot encrypt network ${network.name} with ${problem}`, true);
  }
}
