/**
 * The wanted state of a node's kernel: the tasks, networks and rows that are known, and the links, rules and services that follow
 * from them. It holds no kernel state and writes none.
 */

import { isDeepStrictEqual } from "node:util";
import type { IpsecWanted } from "../../../../ipsec/wanted.js";
import type { ClientPort } from "../../../../netns/host-firewall/traffic-paths.js";
import type { PacketRules } from "../../../../netns/packet-filter/rules.js";
import { pairedIpv6 } from "../../../../overlay/paired-ipv6.js";
import type { NodeWanted, Sandbox } from "../../../../overlay/wanted.js";
import type { RowUpdate } from "../../../api/generated/tswarm/v1/link.js";
import { LastResult } from "../../../async/last-result.js";
import { bareAddress, canonicalIp } from "../../../model/network/address.js";
import { gatewayCapacity } from "../../../model/network/gateway-subnet.js";
import { hasLists } from "../../../model/network/task-allow-lists.js";
import { portRanges } from "../../../model/ports/port-ranges.js";
import { rowPorts } from "../../../model/ports/publish-rows.js";
import type { ServiceRow } from "../../cluster-view.js";
import { HostLists, type ListedTask } from "../allow-lists/host-lists.js";
import { NameAddresses } from "../allow-lists/name-addresses.js";
import { type ListSite, listSite } from "../allow-lists/name-sets.js";
import type { DataPlaneFacts, DataPlaneOptions, IngressFacts } from "../data-plane/data-plane-protocol.js";
import { type DirectPaths, directPaths, type MeshTask } from "../direct/direct-paths.js";
import type { Detour } from "../direct/direct-plan.js";
import { type IpsecState, ipsecWanted, keyAnnouncements } from "../encryption/ipsec-wanted.js";
import type { NetworkKeyStore } from "../encryption/network-key-store.js";
import { type TunnelNeeds, tunnelNeeds } from "../encryption/tunnel-wanted.js";
import type { GatewayAddresses } from "../gateway-addresses.js";
import type { LocalTask } from "../local-task.js";
import type { NetworkFacts } from "../network-facts.js";
import { type RowChange, RowTable } from "../rows/row-table.js";
import type { HostRulesInput } from "../rules/host-rules.js";
import type { LanSource } from "../rules/sandbox-rules.js";
import { ClosedFrontends } from "./closed-frontends.js";
import { HostRulesCache } from "./host-rules-cache.js";
import { type HostReach, hasIpv6Egress } from "./ipv6-egress.js";
import { carriesIpv6, ipv6Blocker } from "./ipv6-support.js";
import { isBalancedNatively, takesNativeClients } from "./native-ports.js";
import {
  hasExternalAccess,
  hasGatewayIpv6,
  INGRESS_SANDBOX,
  ingressAttachment,
  isHeldByHost,
  type NodeNetworkState,
  nodeWanted,
} from "./node-wanted.js";
import {
  ingressSandboxRules,
  meshGatewaysText,
  meshKeepsClientAddress,
  type SandboxRuleInput,
  taskSandboxRules,
} from "./sandbox-rule-sets.js";
import { taskConflicts } from "./task-conflicts.js";
import { type SharedDestinations, transportProtocol } from "./virtual-services.js";

/** The capabilities of the kernel that influence the wanted state. */
export interface KernelTraits {
  readonly facts: Pick<DataPlaneFacts, "hasIpv6"> &
    Partial<Pick<DataPlaneFacts, "balancesIpv6" | "loadBalancer" | "algorithms">>;
  readonly hostRuleset?: { names(addresses: readonly string[]): boolean };
  canIsolatePorts(): boolean;
  forgetsIdleConnectionsEarly?(): boolean;
  readonly hostReach?: { read(evenWithIpv4: boolean): HostReach | undefined };
  loopbackPrograms?: HostRulesInput["loopbackPrograms"];
  readonly sourceRouting?: Pick<HostRulesInput, "uplinks">;
  lanSources?(sandboxId: string): readonly LanSource[];
}

/** These lists stay the same objects until a port changes. */
class PortLists {
  readonly mesh = new LastResult<HostRulesInput["meshPorts"]>();
  readonly host = new LastResult<HostRulesInput["hostPorts"]>();
}

export class WantedState {
  readonly rows = new RowTable();
  readonly closed = new ClosedFrontends();
  readonly networks = new Map<string, NetworkFacts>();
  readonly tasks = new Map<string, LocalTask>();
  readonly names = new NameAddresses();
  ingress: IngressFacts | undefined;
  /** As of the last call of {@link followDirect}. */
  direct: DirectPaths = new Map();
  /** The keys of encrypted networks. */
  readonly keys: NetworkKeyStore;
  readonly #options: DataPlaneOptions;
  readonly #traits: KernelTraits;
  readonly #addresses: GatewayAddresses;
  /** The tasks that {@link conflicts} has not seen as they are now, each with what it has seen. */
  readonly #changedTasks = new Map<string, LocalTask | undefined>();
  /** The parts of the node that have IPv6, as of the last call of {@link followIpv6}. */
  #ipv6 = { mesh: false, bridge: false };
  /** What each task with a LAN had when it was set. */
  readonly #lanSources = new WeakMap<LocalTask, readonly LanSource[] | undefined>();
  #hostReach: HostReach | undefined;
  readonly #hostRules = new HostRulesCache();
  readonly #hostLists = new HostLists();
  readonly #listSite = new LastResult<ListSite>();
  readonly #allPorts = new PortLists();
  readonly #nativePorts = new PortLists();

  constructor(options: DataPlaneOptions, traits: KernelTraits, addresses: GatewayAddresses, keys: NetworkKeyStore) {
    this.#options = options;
    this.#traits = traits;
    this.#addresses = addresses;
    this.keys = keys;
  }

  get gatewaySubnet(): string {
    return this.#addresses.subnet;
  }

  /** @param update one that names each changed service among the removed ones too */
  applyRows(update: RowUpdate): RowChange {
    this.closed.close(update, this.rows);
    const change = this.rows.apply(update);
    this.closed.trim(this.rows);
    return change;
  }

  setIngress(ingress: IngressFacts): void {
    this.ingress = ingress;
    this.#addresses.take(INGRESS_SANDBOX);
  }

  setTask(task: LocalTask): void {
    if (!this.#changedTasks.has(task.id)) this.#changedTasks.set(task.id, this.tasks.get(task.id));
    this.tasks.set(task.id, task);
    const { bySandbox, subnet } = this.#addresses;
    const hasRoom = bySandbox.size - Number(bySandbox.has(INGRESS_SANDBOX)) < gatewayCapacity(subnet);
    if (hasRoom && hasExternalAccess(task, this.networks)) this.#addresses.take(task.id);
    if (task.lan) this.#lanSources.set(task, this.#traits.lanSources?.(task.id));
  }

  /** Releases the gateway addresses of sandboxes that were removed. */
  releaseAddresses(): void {
    this.#addresses.keepOnly(new Set([...this.tasks.keys(), INGRESS_SANDBOX]));
  }

  /**
   * Saves the gateway addresses; this must happen before anything is created that uses one of them. @throws Error of the file system
   */
  saveAddresses(): void {
    this.#addresses.save();
  }

  /** Decides whether the ingress network and the gateway bridge have IPv6, which they have only while it is used. @returns whether that has changed */
  followIpv6(): boolean {
    const before = this.#ipv6;
    const reachBefore = this.#hostReach;
    this.#hostReach = this.#readHostReach();
    const mesh = this.#needsMeshIpv6();
    const state = this.#nodeState;
    this.#ipv6 = { mesh, bridge: mesh || [...this.tasks.values()].some((task) => hasGatewayIpv6(task, state)) };
    return !isDeepStrictEqual([before, reachBefore], [this.#ipv6, this.#hostReach]);
  }

  /** Decides which connections the host sends straight to its tasks. */
  followDirect(shared: SharedDestinations): void {
    const { algorithms } = this.#traits.facts;
    const detour = new LastResult<Detour | undefined>();
    const input = {
      tasks: this.meshTasks(),
      shared,
      closed: this.closed.rows,
      nodeDetour: () => detour.get([], () => this.#nodeDetour()),
      isNative: (row: ServiceRow) => this.isNative(row),
      isHashed: ({ algorithm }: ServiceRow) => algorithm === "source-hash" && algorithms?.includes(algorithm) === true,
    };
    this.direct = directPaths(input, this.direct);
  }

  meshTasks(): readonly MeshTask[] {
    return [...this.tasks.keys()].flatMap((id) => this.meshTask(id) ?? []);
  }

  /** Returns the gateway addresses of those tasks, and of the sandboxes whose tasks are gone. */
  meshGatewayAddresses(): readonly string[] {
    return [...this.#addresses.bySandbox].flatMap(([id, prefix]) =>
      id !== INGRESS_SANDBOX && (!this.tasks.has(id) || this.meshTask(id)) ? bareAddress(prefix) : [],
    );
  }

  meshTcpPorts(): readonly number[] {
    return this.#meshPorts().flatMap(({ protocol, port }) => (protocol === "tcp" ? port : []));
  }

  /** Returns a task that has ports in the routing mesh. */
  meshTask(taskId: string): MeshTask | undefined {
    const task = this.tasks.get(taskId);
    const { attachment } = (task?.ingressPorts.length && this.ingress && ingressAttachment(task, this.networks)) || {};
    if (!task || !attachment) return undefined;
    const [gatewayAddress] = hasExternalAccess(task, this.networks) ? this.#bridgeAddressOf(task) : [];
    return { task, networkId: attachment.networkId, address: bareAddress(attachment.addressPrefix), gatewayAddress };
  }

  /** Whether the ingress sandbox balances IPv6 clients. Otherwise the relay serves them on all ports of the routing mesh. */
  get balancesNativePorts(): boolean {
    return this.#ipv6.mesh && this.#traits.facts.balancesIpv6 === true;
  }

  /** Returns whether the kernel of this node passes IPv6 clients to the ports of a service. */
  isNative(row: ServiceRow): boolean {
    return this.balancesNativePorts && takesNativeClients(row, this.rows);
  }

  /** @param unchanged sandboxes by their ids, which are not worked out again */
  node(unchanged?: ReadonlyMap<string, Sandbox>): NodeWanted {
    return nodeWanted(this.#nodeState, this.rows, unchanged);
  }

  /** Returns why tasks that were set since the last call cannot have their sandboxes, with what each was before. */
  conflicts(): readonly { readonly taskId: string; readonly text: string; readonly before?: LocalTask }[] {
    if (this.#changedTasks.size === 0) return [];
    const changed = new Map([...this.#changedTasks].filter(([id]) => this.tasks.has(id)));
    this.#changedTasks.clear();
    const refused = new Map(taskConflicts(this.#nodeState, changed));
    const { bySandbox, subnet } = this.#addresses;
    for (const id of changed.keys()) {
      if (bySandbox.has(id) || !hasExternalAccess(this.tasks.get(id)!, this.networks)) continue;
      refused.set(
        id,
        `the node's gateway subnet ${subnet} is full; to choose a larger subnet, log in to the node and run "tsctl net gateway SUBNET"`,
      );
    }
    return [...refused].map(([taskId, text]) => ({ taskId, text, before: changed.get(taskId) }));
  }

  /**
   * Chooses the keys of encrypted networks by what the other nodes have announced, and saves those that are new; this must happen before the
   * node announces one. @param nowMs the monotonic time @throws Error of the file system
   */
  chooseKeys(nowMs: number): void {
    this.keys.follow(keyAnnouncements(this.#ipsecState, this.rows), nowMs);
    this.keys.save();
  }

  /** Returns what the node's encrypted networks need of IPsec, with the keys as they were last chosen. */
  ipsec(): IpsecWanted {
    return ipsecWanted(this.#ipsecState, this.rows);
  }

  /** Returns what the node's networks need of WireGuard; undefined when none is encrypted by it. */
  tunnel(node: NodeWanted = this.node()): TunnelNeeds | undefined {
    return tunnelNeeds(node, this.rows, this.#options);
  }

  hostRules(): PacketRules {
    const input: HostRulesInput = {
      bridge: this.#options.bridgeName,
      vxlanPort: this.#options.vxlanPort,
      bridgeSubnet: this.#addresses.subnet,
      ingressAddress: this.#ingressAddress,
      hasDirectPaths: this.#traits.hostRuleset !== undefined,
      meshPorts: this.#meshPorts(),
      nodes: this.#otherNodes(),
      internalTasks: [...this.tasks.values()].filter(isHeldByHost).flatMap((task) => this.#bridgeAddressOf(task)),
      uplinks: this.#traits.sourceRouting?.uplinks,
      loopbackPrograms: this.#traits.loopbackPrograms,
      hostPorts: this.#hostPorts([...this.tasks.values()]),
      ...(this.#ipv6.bridge && { ipv6: this.#hostIpv6() }),
    };
    const rules = this.#hostRules.get(input, this.direct);
    if (!this.#holdsLists) return rules;
    const { bridgeName: bridge, tunnelAddress, boundAddress } = this.#options;
    return this.#hostLists.before(rules, {
      bridge,
      bridgeSubnet: this.#addresses.subnet,
      ownAddresses: [tunnelAddress ?? [], boundAddress ?? []].flat(),
      meshRows: this.#meshRows(),
      tasks: [...this.tasks.keys()].flatMap((id) => this.listedTask(id) ?? []),
    });
  }

  /** Returns a task whose allow lists need rules on this node. */
  listedTask(taskId: string): ListedTask | undefined {
    const task = this.tasks.get(taskId);
    if (!task || !hasLists(task) || !this.#holdsLists || !hasExternalAccess(task, this.networks)) return undefined;
    const [address] = this.#bridgeAddressOf(task);
    const { bridgePrefix } = this.#addresses;
    const site = this.#listSite.get([bridgePrefix], () => listSite(this.#options, this.#addresses, this.names));
    return address === undefined ? undefined : { task, address, site, hasIpv6: hasGatewayIpv6(task, this.#nodeState) };
  }

  /** Lists the TCP and UDP ports that the host publishes on all of its addresses; of a range, only the first. */
  unrestrictedPorts(): readonly ClientPort[] {
    const ofMesh = this.#meshRows()
      .flatMap(({ ports }) => portRanges(ports))
      .map(({ protocol, publishedPort: port }) => ({ protocol: transportProtocol(protocol), port, targetPort: port }));
    const ofHost = [...this.tasks.values()]
      .flatMap((task) => (this.#bridgeAddressOf(task).length > 0 ? portRanges(task.hostPorts) : []))
      .flatMap((one) => (one.hostAddress === undefined && !one.addresses ? { ...one, port: one.publishedPort } : []));
    return [...ofMesh, ...ofHost].flatMap(({ protocol, port, targetPort }) =>
      protocol === "sctp" ? [] : { protocol, port, targetPort },
    );
  }

  sandboxRules(sandboxId: string): PacketRules {
    if (sandboxId === INGRESS_SANDBOX) return ingressSandboxRules(this.#ruleInput);
    const task = this.tasks.get(sandboxId);
    return task ? taskSandboxRules(task, this.#ruleInput, this.listedTask(sandboxId), this.#lanSources.get(task)) : [];
  }

  /** Returns whether tasks of this node have IPv6 addresses on a network. */
  carriesIpv6(networkId: string): boolean {
    const facts = this.networks.get(networkId);
    const { underlayMtu, tunnelAddress } = this.#options;
    return (
      facts !== undefined && carriesIpv6(facts, { hasIpv6: this.#traits.facts.hasIpv6, underlayMtu, tunnelAddress })
    );
  }

  /** Returns the ingress sandboxes and their MTU as text: when it changes, so do the rules of the mesh's sandboxes. */
  meshGateways(): string {
    const { networks, ingress, rows } = this;
    return meshGatewaysText(
      { ...this.#options, networks, ...(ingress && { ingress }), hasMeshIpv6: this.#ipv6.mesh },
      rows,
    );
  }

  /** Allow lists need nf_tables. Without it, all that they are about stays closed. */
  get #holdsLists(): boolean {
    return this.#traits.hostRuleset !== undefined;
  }

  get #ingressAddress(): string | undefined {
    return this.ingress && bareAddress(this.#addresses.bySandbox.get(INGRESS_SANDBOX) ?? "");
  }

  #nodeDetour(): Detour | undefined {
    const { facts, hostRuleset } = this.#traits;
    if (this.#options.noDirectPath) return "switched-off";
    if (facts.loadBalancer === "ipvs") return "ipvs";
    if (!hostRuleset || facts.loadBalancer !== "nftables") return "no-nftables";
    if (!meshKeepsClientAddress(this.rows, this.ingress)) return "source-nat";
    if (this.#traits.forgetsIdleConnectionsEarly?.()) return "short-timeout";
    const address = this.#ingressAddress!;
    return hostRuleset.names(this.#ipv6.mesh ? [address, pairedIpv6(address)] : [address]) ? "host-rules" : undefined;
  }

  #readHostReach(): HostReach | undefined {
    const asking = [...this.tasks.values()].filter(({ ipv6Egress, hasNativePorts }) => ipv6Egress || hasNativePorts);
    if (asking.length === 0 || !this.#traits.facts.hasIpv6) return undefined;
    const evenWithIpv4 = asking.some(({ ipv6Egress, hasNativePorts }) => ipv6Egress === "all-hosts" || hasNativePorts);
    const hostReach = this.#traits.hostReach?.read(evenWithIpv4);
    return asking.some((task) => task.hasNativePorts || hasIpv6Egress(task, { hostReach })) ? hostReach : undefined;
  }

  #needsMeshIpv6(): boolean {
    const network = this.ingress && this.networks.get(this.ingress.networkId);
    const { hasIpv6 } = this.#traits.facts;
    if (!network || ipv6Blocker(network, { hasIpv6, underlayMtu: this.#options.underlayMtu })) return false;
    const closed = [...this.closed.rows.values()].filter(({ networkId }) => networkId === network.id);
    return (
      [...this.rows.servicesOf(network.id).values(), ...closed].some((row) => isBalancedNatively(row, this.rows)) ||
      [...this.tasks.values()].some((task) => task.hasNativePorts && task.ingressPorts.length > 0)
    );
  }

  #hostIpv6(): NonNullable<HostRulesInput["ipv6"]> {
    const state = this.#nodeState;
    const native = [...this.tasks.values()].filter(({ hasNativePorts }) => hasNativePorts);
    return {
      meshPorts: this.#meshPorts(
        this.#meshRows().filter((row) => this.isNative(row)),
        this.#nativePorts,
      ),
      hostPorts: this.#hostPorts(native, this.#nativePorts),
      answeringOnly: native.flatMap((task) => (hasIpv6Egress(task, state) ? [] : this.#bridgeAddressOf(task))),
    };
  }

  #hostPorts(tasks: readonly LocalTask[], { host } = this.#allPorts): HostRulesInput["hostPorts"] {
    const lists = tasks
      .filter(({ hostPorts, allowFrom }) => hostPorts.length > 0 && (allowFrom === undefined || this.#holdsLists))
      .flatMap((task) => this.#bridgeAddressOf(task).map((address) => [task.hostPorts, address] as const));
    return host.get(lists.flat(), () =>
      lists.flatMap(([ports, address]) => ports.map((port) => ({ address, ...port }))),
    );
  }

  /** A task whose networks are all internal has no address on the gateway bridge: nothing can lead to it from outside. */
  #bridgeAddressOf({ id }: LocalTask): readonly string[] {
    const prefix = this.#addresses.bySandbox.get(id);
    return prefix === undefined ? [] : [bareAddress(prefix)];
  }

  get #nodeState(): NodeNetworkState {
    return {
      nodeId: this.#options.nodeId,
      bridge: {
        name: this.#options.bridgeName,
        addressPrefix: this.#addresses.bridgePrefix,
        mtu: this.#options.underlayMtu,
        isolated: this.#traits.canIsolatePorts(),
      },
      hasIpv6: this.#traits.facts.hasIpv6,
      hasMeshIpv6: this.#ipv6.mesh,
      hasDirectPaths: this.#traits.hostRuleset !== undefined,
      hostReach: this.#hostReach,
      vxlanPort: this.#options.vxlanPort,
      ...(this.#options.tunnelAddress === undefined ? {} : { tunnelAddress: this.#options.tunnelAddress }),
      boundAddress: this.#options.boundAddress,
      underlayMtu: this.#options.underlayMtu,
      networks: this.networks,
      tasks: this.tasks,
      ...(this.ingress ? { ingress: this.ingress } : {}),
      gatewayAddresses: this.#addresses.bySandbox,
    };
  }

  get #ruleInput(): SandboxRuleInput {
    return { state: this.#nodeState, rows: this.rows, gatewaySubnet: this.#addresses.subnet };
  }

  get #ipsecState(): IpsecState {
    const { nodeId, vxlanPort, tunnelAddress } = this.#options;
    return { nodeId, vxlanPort, tunnelAddress, networks: this.networks, ring: this.keys.ring };
  }

  #otherNodes(): readonly string[] {
    const addresses = new Set<string>();
    for (const { nodeId, tunnelAddress } of this.rows.endpoints.values()) {
      if (nodeId !== this.#options.nodeId) addresses.add(tunnelAddress);
    }
    return [...new Set([...addresses].flatMap((address) => canonicalIp(address) || []))].sort();
  }

  #meshRows(): readonly ServiceRow[] {
    return this.ingress ? [...this.rows.servicesOf(this.ingress.networkId).values()] : [];
  }

  #meshPorts(rows = this.#meshRows(), { mesh } = this.#allPorts): HostRulesInput["meshPorts"] {
    return mesh.get(rows, () =>
      rows
        .flatMap((row) => rowPorts(this.#holdsLists ? row : { ...row, guarded: undefined }))
        .map(({ protocol, publishedPort, addresses }) => ({
          protocol: transportProtocol(protocol),
          port: publishedPort,
          addresses,
        })),
    );
  }
}
