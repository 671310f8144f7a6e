/**
 * The data plane of a node: it brings the kernel to the state that the node's tasks and the cluster's rows require, and keeps it there.
 *
 * The order is part of the contract, so that no packet meets a half-built path. Host rules that are no longer wanted are removed first;
 * then links, neighbours and FDB entries are created; then each sandbox's rules and services; then the host's rules. Unwanted entries
 * and links are removed last, when nothing leads to them any more.
 */

import type { LoadBalancer, VirtualService } from "../../../../ipvs/load-balancer.js";
import type { NodeWanted, Sandbox } from "../../../../overlay/wanted.js";
import { hasLists } from "../../../model/network/task-allow-lists.js";
import type { ServiceRow } from "../../cluster-view.js";
import type { NamedAddresses } from "../../dns/listed-names.js";
import { ListChanges } from "../allow-lists/list-changes.js";
import { ListedAddresses } from "../allow-lists/listed-addresses.js";
import { RefusalCollector } from "../allow-lists/refusal-collector.js";
import { ENCRYPTION, EncryptedNetworks } from "../encryption/encrypted-networks.js";
import type { NetworkKeyStore } from "../encryption/network-key-store.js";
import type { GatewayAddresses } from "../gateway-addresses.js";
import type { KernelPort } from "../kernel/kernel-port.js";
import { SandboxTraffic } from "../kernel/sandbox-traffic.js";
import type { LocalTask } from "../local-task.js";
import { serviceKey } from "../rows/row-table.js";
import { stillWanted } from "../rules/host-rule-changes.js";
import { INGRESS_SANDBOX, ingressAttachment } from "../wanted/node-wanted.js";
import { RowFilter } from "../wanted/row-filter.js";
import { rowKeyOf } from "../wanted/virtual-services.js";
import { WantedState } from "../wanted/wanted-state.js";
import { AppliedHostRules } from "./applied-host-rules.js";
import { problemsOf, tunnelProblems } from "./attempts.js";
import type {
  ContainerChange,
  DataPlaneChange,
  DataPlaneOptions,
  DataPlaneProblem,
  LoadBalancerSetting,
} from "./data-plane-protocol.js";
import { DirtyState } from "./dirty-state.js";
import { passScopes } from "./pass-scopes.js";
import { SandboxBalancers } from "./sandbox-balancers.js";

export class DataPlane {
  readonly wanted: WantedState;
  readonly traffic: SandboxTraffic;
  readonly listRefusals: RefusalCollector;
  readonly #rows: RowFilter;
  readonly #kernel: KernelPort;
  readonly #encrypted: EncryptedNetworks;
  readonly #sandboxes: SandboxBalancers;
  /**
   * In "restoring", not everything that an earlier run left is known yet, so nothing may be treated as unwanted. In "down", after
   * a teardown, nothing may be created again.
   */
  #phase: "restoring" | "running" | "down" = "restoring";
  readonly #host: AppliedHostRules;
  /** The changes of containers that are still to be made, by sandbox id. */
  readonly #containerChanges = new Map<string, ContainerChange>();
  readonly #listChanges: ListChanges;
  readonly #listedAddresses: ListedAddresses;
  /** The wanted links of the last pass. */
  #lastPass: NodeWanted | undefined;
  #dirty = new DirtyState();
  #receivingKey = 0;
  /** The tasks that were refused since the last flush. */
  readonly #refusals: DataPlaneProblem[] = [];

  constructor(options: DataPlaneOptions, kernel: KernelPort, addresses: GatewayAddresses, keys: NetworkKeyStore) {
    this.#rows = new RowFilter(options);
    this.#kernel = kernel;
    this.#listChanges = new ListChanges(kernel);
    this.traffic = new SandboxTraffic(kernel);
    this.#encrypted = new EncryptedNetworks(kernel.ipsec);
    this.wanted = new WantedState(options, kernel, addresses, keys);
    this.#sandboxes = new SandboxBalancers(kernel, this.wanted, options.nodeId);
    this.#host = new AppliedHostRules(kernel);
    this.#listedAddresses = new ListedAddresses(kernel, this.wanted, options.stateDir);
    this.listRefusals = new RefusalCollector(kernel, this.wanted, () => this.#host.rules);
  }

  /** Accepts a change; {@link flush} applies it to the kernel. */
  take(change: DataPlaneChange): void {
    switch (change.kind) {
      case "rows":
        this.#rows.take(change.update);
        return;
      case "networks":
        for (const facts of change.networks) {
          // The links of sandboxes depend on their networks.
          if (this.wanted.networks.has(facts.id)) this.#dirty.everything = true;
          this.wanted.networks.set(facts.id, facts);
          this.#rows.reconsider(facts.id);
        }
        return;
      case "networks-gone":
        for (const id of change.networkIds) this.wanted.networks.delete(id);
        return;
      case "ingress":
        this.wanted.setIngress(change.ingress);
        this.#touchSandbox(INGRESS_SANDBOX, [change.ingress.networkId]);
        this.#touchMesh();
        return;
      case "ingress-gone":
        this.#removeIngress();
        return;
      case "task":
        if (change.namespacePath !== undefined || change.files) {
          this.#containerChanges.set(change.task.id, { ...this.#containerChanges.get(change.task.id), ...change });
        }
        this.#setTask(change.task);
        return;
      case "task-gone":
        this.#removeTask(change.taskId);
        return;
      case "network-keys":
        this.wanted.keys.learn(change.distributed);
        this.#dirty.networkKeys = true;
        return;
      case "restored":
        if (this.#phase === "restoring") this.#beginRunning();
        this.wanted.releaseAddresses();
        this.#dirty.everything = true;
    }
  }

  get isDirty(): boolean {
    return this.#phase === "running" && (this.#dirty.any || this.#rows.isStale);
  }

  /** One line for each row, or part of a row, that is malformed or contradicts another one. */
  get ignoredRows(): readonly string[] {
    return this.#rows.ignored;
  }

  /** Applies everything that changed since the last call to the kernel. @returns what the kernel refused, which stays dirty */
  flush(): readonly DataPlaneProblem[] {
    if (this.#phase !== "running") return [];
    this.#settle();
    const dirty = this.#dirty;
    this.#dirty = new DirtyState();
    const problems = dirty.any ? this.#reconcile(dirty, false) : [];
    if (problems.length > 0) this.#dirty.add(dirty);
    return [...this.#refusals.splice(0), ...problems];
  }

  /** Resyncs the node-wide state: links, FDB and neighbour entries, and the host's rules. */
  resyncNode(): readonly DataPlaneProblem[] {
    if (this.#phase !== "running") return [];
    this.#settle();
    const dirty = new DirtyState();
    dirty.everything = true;
    return this.#reconcile(dirty, true);
  }

  /**
   * Does the same, but reads only the namespaces that the kernel has changed, unless one of them is not as wanted.
   * @returns also the sandboxes that have to be resynced
   */
  resyncChanged(): { readonly problems: readonly DataPlaneProblem[]; readonly sandboxIds: readonly string[] } {
    const { overlay, facts } = this.#kernel;
    const changed = this.#phase === "running" && !this.isDirty ? overlay.survey(this.#node(this.#dirty)) : undefined;
    const problems = changed ? this.#reconcile(new DirtyState(), true) : this.resyncNode();
    // IPVS and iptables do not tell whether they were changed.
    const isKnown = changed && facts.packetFilter === "nftables" && facts.loadBalancer === "nftables";
    return { problems, sandboxIds: isKnown ? [...changed] : this.sandboxIds() };
  }

  /** Returns the ids of all sandboxes, each of which is resynced separately. */
  sandboxIds(): readonly string[] {
    return [...this.#sandboxes.all.keys()];
  }

  hasSandbox(sandboxId: string): boolean {
    return this.#sandboxes.all.has(sandboxId);
  }

  /** The wanted links of the last pass, which are another object after each pass. */
  get lastPass(): NodeWanted | undefined {
    return this.#lastPass;
  }

  /** Resyncs the packet-filter rules and load-balancer services of one sandbox. */
  resyncSandbox(sandboxId: string): readonly DataPlaneProblem[] {
    if (this.#phase !== "running") return [];
    // The services of a sandbox that has just changed are not computed until the next flush, which also repairs it.
    if (this.#dirty.sandboxIds.has(sandboxId)) return [];
    return problemsOf(sandboxId, () => this.#sandboxes.repair(sandboxId));
  }

  /** Adds what the load balancer of a sandbox has counted to {@link traffic}. */
  collectTraffic(sandboxId: string): void {
    this.traffic.collect(sandboxId, this.#sandboxes.all.get(sandboxId));
    const task = this.wanted.meshTask(sandboxId);
    if (task && this.#phase === "running") this.traffic.collectDirect(task);
  }

  /**
   * Takes another choice of the cluster, and moves the sandboxes to the new driver one after the other. The drivers share the routes of
   * virtual addresses, so the old one has to go first, and its connections with it.
   */
  followLoadBalancer(choice: LoadBalancerSetting): readonly DataPlaneProblem[] {
    if (this.#phase === "down") return [];
    this.#kernel.followLoadBalancer(choice);
    if (this.#phase === "running") this.#settleDirect();
    return this.#sandboxes.followDriver((sandboxId) => this.collectTraffic(sandboxId), this.#dirty);
  }

  /** Repairs what keeps encrypted networks encrypted and connected: the part of a resync that cannot wait. */
  repairEncryption(): readonly DataPlaneProblem[] {
    if (this.#phase !== "running") return [];
    return this.#encrypted.repair(this.wanted.ipsec());
  }

  /** Restores the host's rules as they were last applied, which a reload of its firewall may have removed. */
  repairHostRules(): readonly DataPlaneProblem[] {
    if (this.#host.rules.length === 0) return [];
    // A pass that is due may bring sets that the host does not have yet.
    return [...this.#host.apply(this.#host.rules, true), ...(this.isDirty ? [] : this.#listedAddresses.repairHost())];
  }

  /** Allows the addresses that the resolver has got for a listed name. All changes must have been flushed. */
  allowAddresses(named: NamedAddresses): readonly DataPlaneProblem[] {
    if (this.#phase !== "running") return [{ place: "host", text: "the data plane is not running" }];
    const problems = this.#listedAddresses.allow(named);
    // A flush of the firewall takes the sets with it.
    const damaged = problems.filter(({ place }) => place === "host" || this.hasSandbox(place));
    if (damaged.length === 0) return problems;
    for (const { place } of damaged) {
      if (place === "host") this.repairHostRules();
      else this.resyncSandbox(place);
    }
    return this.#listedAddresses.allow(named);
  }

  /** Does the same for the limits on forwarding, and for our rules in the chains of others. */
  repairHostFirewall(): readonly DataPlaneProblem[] {
    return this.#host.rules.length === 0 ? [] : problemsOf("host", () => this.#kernel.hostFirewall.apply());
  }

  wantedServices(sandboxId: string): readonly VirtualService[] {
    return this.#sandboxes.all.get(sandboxId)?.list ?? [];
  }

  balancer(sandboxId: string): LoadBalancer | undefined {
    return this.#sandboxes.all.get(sandboxId)?.balancer;
  }

  /** Returns whether callers on this node reach the service by its virtual IPv6 address. */
  isBalanced6({ networkId, virtualAddress6 }: ServiceRow): boolean {
    return virtualAddress6 !== "" && this.#kernel.facts.balancesIpv6 && this.wanted.carriesIpv6(networkId);
  }

  /** The Lamport time of the newest key of encrypted networks with which the kernel receives; 0 without any. */
  get receivingKey(): number {
    return this.#receivingKey;
  }

  /** Removes every kernel object of this node, permanently. */
  teardown(): readonly DataPlaneProblem[] {
    this.#phase = "down";
    const { packetFilter, hostFirewall, sourceRouting } = this.#kernel;
    const problems = [packetFilter, hostFirewall, sourceRouting].flatMap((rules) =>
      problemsOf("host", () => this.#kernel.inside("host", () => rules?.clear())),
    );
    this.#host.rules = [];
    this.#listedAddresses.clear();
    for (const id of this.sandboxIds()) this.#sandboxes.delete(id);
    problems.push(...this.#releaseContainers(() => false));
    problems.push(...this.#kernel.overlay.removeAll(this.wanted.node()));
    // The VXLAN devices of encrypted networks need what the rest removes.
    if (problems.length > 0) return problems;
    return [...this.#encrypted.clear(), ...problemsOf("host", () => this.#kernel.tunnel?.trim(undefined, true))];
  }

  #beginRunning(): void {
    this.#phase = "running";
    this.#listedAddresses.releaseUnlisted();
    this.#host.inherited = this.wanted.meshGatewayAddresses();
    for (const task of this.wanted.meshTasks()) this.traffic.collectDirect(task, true);
  }

  /** Takes the tasks and rows that have arrived into the wanted state, as far as they contradict nothing. */
  #settle(): void {
    for (const { taskId, text, before } of this.wanted.conflicts()) {
      if (before) this.#setTask(before);
      else this.#removeTask(taskId);
      this.#refusals.push({ place: taskId, text });
    }
    if (this.#rows.isStale) this.#settleRows();
    const followIpv6 = () => {
      if (this.wanted.followIpv6()) this.#dirty.everything = true;
    };
    this.#refusals.push(...problemsOf("host", followIpv6));
    this.#settleDirect();
  }

  #settleDirect(): void {
    const before = this.wanted.direct;
    this.wanted.followDirect(this.#sandboxes.shared);
    const after = this.wanted.direct;
    for (const id of before === after ? [] : [...before.keys(), ...after.keys()]) {
      if (before.get(id) === after.get(id)) continue;
      this.#dirty.serviceKeys.add(rowKeyOf(id));
      this.#dirty.networkIds.add(id.split("/")[1]!);
    }
  }

  #settleRows(): void {
    const gatewaysBefore = this.wanted.meshGateways();
    const update = this.#rows.settle(this.wanted.rows, this.wanted.networks);
    const { services } = this.wanted.rows;
    const known = [...update.services, ...update.removedServices].map((key) => services.get(serviceKey(key)));
    const changed = [...update.services, ...known];
    // The rules of the ingress sandbox name the restricted ports.
    const isRestricted = (row: ServiceRow | undefined) => row?.restricted || row?.guarded;
    if (this.wanted.ingress && changed.some(isRestricted)) this.#dirty.sandboxIds.add(INGRESS_SANDBOX);
    const refusing = new Set(changed.flatMap((row) => (row?.refused ? row.serviceId : [])));
    for (const { id, serviceId } of refusing.size > 0 ? this.wanted.tasks.values() : []) {
      if (refusing.has(serviceId)) this.#dirty.sandboxIds.add(id);
    }
    const change = this.wanted.applyRows(update);
    this.#sandboxes.shared.forget(change.serviceKeys);
    for (const key of change.serviceKeys) this.#dirty.serviceKeys.add(key);
    for (const networkId of change.networkIds) this.#dirty.networkIds.add(networkId);
    if (this.wanted.meshGateways() !== gatewaysBefore) this.#touchMesh();
  }

  /**
   * Marks the sandboxes of the mesh as dirty, because nodes joined or left: tasks on the ingress network answer through other gateways.
   */
  #touchMesh(): void {
    for (const task of this.wanted.tasks.values()) {
      if (ingressAttachment(task, this.wanted.networks)) this.#dirty.sandboxIds.add(task.id);
    }
    if (this.wanted.ingress) this.#dirty.sandboxIds.add(INGRESS_SANDBOX);
  }

  #touchSandbox(sandboxId: string, networkIds: readonly string[]): void {
    this.#dirty.sandboxIds.add(sandboxId);
    for (const networkId of networkIds) this.#dirty.networkIds.add(networkId);
    this.#sandboxes.set(sandboxId);
  }

  #setTask(task: LocalTask): void {
    const before = this.wanted.tasks.get(task.id);
    this.#listChanges.noteTask(before, task);
    this.wanted.setTask(task);
    if (before) this.#listedAddresses.release(before);
    this.#touchSandbox(
      task.id,
      task.attachments.map(({ networkId }) => networkId),
    );
  }

  #removeTask(taskId: string): void {
    const task = this.wanted.tasks.get(taskId);
    if (!task) return;
    this.collectTraffic(taskId);
    this.traffic.forget(taskId);
    this.listRefusals.releaseSandbox(taskId);
    this.wanted.tasks.delete(taskId);
    this.#listedAddresses.release(task);
    this.#sandboxes.delete(taskId);
    this.#containerChanges.delete(taskId);
    this.#dirty.sandboxIds.add(taskId);
    for (const attachment of task.attachments) this.#dirty.networkIds.add(attachment.networkId);
    this.#dirty.goneSandboxIds.add(taskId);
  }

  #removeIngress(): void {
    this.collectTraffic(INGRESS_SANDBOX);
    this.wanted.ingress = undefined;
    this.#sandboxes.delete(INGRESS_SANDBOX);
    this.#dirty.everything = true;
  }

  #reconcile(dirty: DirtyState, verify: boolean): readonly DataPlaneProblem[] {
    const wanted = this.#node(dirty);
    const scopes = passScopes(dirty, this.#lastPass, wanted);
    this.#lastPass = wanted;
    // If the kernel refuses a part of these networks now, they are reconciled as a whole again.
    if (scopes.trim !== "all") for (const id of scopes.trim.networkIds) dirty.wholeNetworkIds.add(id);
    const problems: DataPlaneProblem[] = [...problemsOf("gateway addresses", () => this.wanted.saveAddresses())];
    problems.push(...problemsOf(ENCRYPTION, () => this.wanted.chooseKeys(performance.now())));
    const { hostFirewall, inside } = this.#kernel;
    const hasIpv6 = wanted.gatewayBridge.addressPrefix6 !== undefined;
    // Before the overlay, which would turn forwarding on without any limit.
    problems.push(...problemsOf("host", () => inside("host", () => hostFirewall.turnOnForwarding(hasIpv6))));
    if (dirty.everything || verify)
      problems.push(...problemsOf("host", () => this.#kernel.sourceRouting.follow(this.wanted.gatewaySubnet)));
    const hostWanted = this.wanted.hostRules();
    problems.push(...this.#host.apply(stillWanted(this.#host.rules, hostWanted), false));
    problems.push(...this.#changeContainers(wanted));
    const ipsec = this.wanted.ipsec();
    // VXLAN devices of networks that WireGuard encrypts are created in the namespace of its device, and removed before it.
    const tunnel = this.wanted.tunnel(wanted);
    problems.push(...tunnelProblems(this.#kernel, "extend", wanted, tunnel, verify));
    problems.push(
      ...this.#encrypted.bringUpEncrypted(ipsec, wanted, verify, (node) =>
        this.#kernel.overlay.extend(node, scopes.extend),
      ),
    );
    if (!verify) problems.push(...this.#sandboxes.reconcile(dirty));
    problems.push(
      ...this.#blamingListed(this.#host.apply(hostWanted, verify)),
      ...(dirty.everything || verify ? this.#listedAddresses.repairHost() : []),
      ...this.#host.endDirectFlows(this.wanted),
    );
    if (!verify) problems.push(...this.#listChanges.endConnections(this.wanted, this.#host.rules));
    if (dirty.everything || verify)
      problems.push(...problemsOf("host", () => inside("host", () => hostFirewall.apply())));
    if (dirty.everything || dirty.goneSandboxIds.size > 0) {
      problems.push(...this.#releaseContainers((id) => this.wanted.tasks.has(id)));
    }
    const trimmed = this.#kernel.overlay.trim(wanted, scopes.trim);
    problems.push(...trimmed);
    if (trimmed.length === 0) {
      problems.push(
        ...this.#encrypted.trim(ipsec, verify),
        ...tunnelProblems(this.#kernel, "trim", wanted, tunnel, verify),
      );
    }
    if (dirty.goneSandboxIds.size > 0) {
      this.wanted.releaseAddresses();
      problems.push(...problemsOf("gateway addresses", () => this.wanted.saveAddresses()));
    }
    this.#sandboxes.releaseMarks(dirty.serviceKeys);
    if (!problems.some(({ place }) => place === ENCRYPTION)) this.#receivingKey = this.wanted.keys.newest;
    return problems;
  }

  /** Returns the wanted links, of which only those of the dirty sandboxes are worked out again. */
  #node(dirty: DirtyState): NodeWanted {
    const unchanged = new Map<string, Sandbox>();
    for (const sandbox of (!dirty.everything && this.#lastPass?.sandboxes) || []) {
      if (!dirty.sandboxIds.has(sandbox.id)) unchanged.set(sandbox.id, sandbox);
    }
    return this.wanted.node(unchanged);
  }

  /** Moves sandboxes into the namespaces of their containers, and writes the containers' files. */
  #changeContainers(wanted: NodeWanted): readonly DataPlaneProblem[] {
    const { containers, overlay } = this.#kernel;
    const changes = [...this.#containerChanges];
    this.#containerChanges.clear();
    return changes.flatMap(([id, { namespacePath, files }]) =>
      problemsOf(id, () => {
        if (files) containers?.writeFiles(id, files);
        if (namespacePath === undefined || containers?.isAdopted(id, namespacePath)) return;
        const others = { ...wanted, sandboxes: wanted.sandboxes.filter((sandbox) => sandbox.id !== id) };
        overlay.trim(others, { networkIds: new Set(), entryNetworkIds: new Set(), sandboxIds: new Set([id]) });
        containers?.adopt(id, namespacePath);
        // A load balancer remembers what it has written to the earlier namespace.
        this.#sandboxes.delete(id);
        this.#sandboxes.set(id);
      }),
    );
  }

  #releaseContainers(isWanted: (sandboxId: string) => boolean): readonly DataPlaneProblem[] {
    const { containers } = this.#kernel;
    const unwanted = containers?.shared().filter((id) => !isWanted(id)) ?? [];
    return unwanted.flatMap((id) => problemsOf(id, () => containers?.release(id)));
  }

  /** A task does not start while the kernel refuses the rules of its allow lists. */
  #blamingListed(problems: readonly DataPlaneProblem[]): readonly DataPlaneProblem[] {
    const listed = problems.length > 0 ? [...this.wanted.tasks.values()].filter(hasLists) : [];
    return [...problems, ...listed.map(({ id }) => ({ place: id, text: problems[0]!.text }))];
  }
}
