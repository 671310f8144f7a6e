/** Decides what setup does, from the hosts and the cluster as they are. It keeps no record, so every run plans what is still missing. Pure. */

import { needsEncryption } from "../../model/encryption/public-traffic.js";
import { about, type Finding, say } from "../../model/findings/finding.js";
import { type AcmeContact, contactRefusal } from "../../model/ingress/email-address.js";
import { DEFAULT_DATA_PATH_PORT } from "../../model/network/data-path.js";
import type { DriverChoice } from "../../model/network/load-balancing.js";
import { isBeforeRelease, PREVIOUS_RELEASE } from "../../model/nodes/levels.js";
import { counted } from "../../model/text/format.js";
import { compareVersions, releaseOf, releasesBetween } from "../../packages/version.js";
import { lostNodeCommands } from "../node/retire-plan.js";
import { advertised, chooseAddresses, familyOf, inFamily, namedAddress } from "./addresses.js";
import { encryptionProblems, managerFamilyProblems } from "./family-checks.js";
import { hostProblems, hostWarnings, PROGRAM_NAMES, packageOf } from "./host-checks.js";
import { planLoadBalancer } from "./load-balancer.js";
import { translateHosts } from "./nat.js";
import type { HostFacts } from "./observe.js";

export interface ClusterNode {
  readonly id: string;
  readonly hostname: string;
  readonly address: string;
  /** Whether it is a manager, or is to become one. */
  readonly isManager: boolean;
  readonly isReady: boolean;
  /** Empty for a node that has not said what it runs. */
  readonly release: string;
  readonly isDocker?: boolean;
  /** Whether it reports that it can encrypt with WireGuard. */
  readonly hasWireguard?: boolean;
}

export interface ClusterFacts {
  readonly nodes: readonly ClusterNode[];
  /** The address of the manager that was asked. */
  readonly address: string;
  /** The "ADDRESS:PORT" of each manager, whose family may differ from that of the tunnels. */
  readonly managerAddresses?: readonly string[];
  readonly dataPathPort: number;
  /** The default for new networks. It is pending while a run of setup has not found a kind that works. */
  readonly encryption: "none" | "pending" | "ipsec" | "wireguard";
  /** On which nodes the HTTPS proxy runs. */
  readonly proxy: "none" | "all" | "some";
  readonly contact?: AcmeContact | undefined;
  readonly loadBalancer: DriverChoice;
}

export interface SetupOptions {
  /** The build of tswarm that hosts get. */
  readonly version: string;
  readonly email: string | undefined;
  readonly managers: number | undefined;
  readonly advertise: readonly string[];
  readonly mayEncrypt: boolean;
  readonly gatewaySubnet?: string | undefined;
  readonly loadBalancer?: DriverChoice | undefined;
}

export interface HostPlan {
  readonly facts: HostFacts;
  readonly address: string;
  /** The value of --advertise-addr on a host that is no node yet. */
  readonly advertise: string | undefined;
  /** Whether such a host is behind 1:1 NAT, so that its address is that of a router. */
  readonly isTranslated?: boolean;
  readonly installsTswarm: boolean;
  /** The value of --gateway-subnet on a host that is no node yet. */
  readonly gatewaySubnet?: string;
  /** The programs to install. */
  readonly programs: readonly string[];
  readonly isManager: boolean;
  readonly isPromoted: boolean;
}

export interface SetupPlan {
  readonly hosts: readonly HostPlan[];
  readonly isNew: boolean;
  /** Whether this run gives a new cluster encrypted networks. */
  readonly encrypts: boolean;
  readonly hasProxy: boolean;
  readonly loadBalancer: DriverChoice;
  /** The addresses of all nodes, also of those that were not named. */
  readonly addresses: readonly string[];
  readonly dataPathPort: number;
  readonly managers: number;
  readonly warnings: readonly Finding[];
  /** With any of them nothing is done. */
  readonly problems: readonly Finding[];
}

const hasIdentity = ({ node }: HostFacts) => node !== undefined && node.nodeId !== "" && node.state !== "inactive";

/** The first host decides which cluster is meant. @returns the host through which that cluster is read; undefined if there is none */
export function managerToAsk(hosts: readonly HostFacts[]): HostFacts | undefined {
  const [first] = hosts;
  if (!first || !hasIdentity(first)) return undefined;
  const ids = [first.node!.nodeId, ...first.node!.managers.map(({ nodeId }) => nodeId)];
  return hosts.find(({ node }) => node?.controlAvailable && node.state !== "locked" && ids.includes(node.nodeId));
}

/** @param cluster what {@link managerToAsk} knows */
export function planSetup(
  observed: readonly HostFacts[],
  cluster: ClusterFacts | undefined,
  options: SetupOptions,
): SetupPlan {
  const { hosts, advertise, problems: ofNat } = translateHosts(observed, options.advertise);
  const nodes = cluster?.nodes ?? [];
  const nodeOf = (host: HostFacts) =>
    hasIdentity(host) ? nodes.find(({ id }) => id === host.node!.nodeId) : undefined;
  const dataPathPort = cluster?.dataPathPort || DEFAULT_DATA_PATH_PORT;
  const proxy = cluster?.proxy ?? "none";
  const hasProxy = options.email !== undefined || proxy !== "none";
  const problems: Finding[] = [...ofNat];
  const joining: HostFacts[] = [];
  for (const [at, host] of hosts.entries()) {
    const isMember = nodeOf(host) !== undefined;
    const refusal = identityProblem(host, hosts.slice(0, at), isMember, nodes, hosts[0]!);
    const startsProxy = proxy === "none" ? hasProxy : proxy === "all" && !isMember;
    const freePorts = [
      ...(isMember ? [] : ["2377/tcp", `${dataPathPort}/udp`]),
      ...(startsProxy ? ["80/tcp", "443/tcp"] : []),
    ];
    const wants = { isMember, version: options.version, freePorts, first: hosts[0]! };
    problems.push(...(refusal ? [refusal] : hostProblems(host, wants)));
    if (!isMember && !refusal) joining.push(host);
  }
  const { chosen, problems: ofAddresses } = chooseAddresses(joining, cluster?.address, advertise);
  const roles = chooseManagers(hosts, nodes, nodeOf, options.managers);
  if (problems.length === 0) problems.push(...ofAddresses, ...roles.problems);
  const members = hosts.flatMap((host) => nodeOf(host) ?? []);
  const ofVersions =
    oldNodeProblem(members) ?? (joining.length > 0 ? versionProblem(nodes, options.version) : undefined);
  if (ofVersions) problems.push(ofVersions);
  for (const host of options.advertise.length > 0 ? hosts : []) {
    const node = nodeOf(host);
    const named =
      namedAddress(inFamily(host, familyOf(node?.address ?? "")), advertise) ?? namedAddress(host, advertise);
    // The flag may be meant only for the new hosts.
    if (!node || named?.address === node.address || (!named && (joining.length > 0 || advertise.length === 0)))
      continue;
    const remedy = 'to discard this cluster and begin a new one, run "tsctl leave --force" on all its nodes';
    const found = say`--advertise-addr cannot change this node's address ${node.address}`;
    problems.push(about(host.label).error("address-fixed", found, remedy));
  }

  const contact = { email: options.email ?? "", acmeDirectory: cluster?.contact?.acmeDirectory ?? "" };
  const ofEmail = contactRefusal(contact, cluster?.contact);
  if (ofEmail) problems.push(about("--email").error("refused", ofEmail, "give your own email address"));
  const balancer = planLoadBalancer(hosts, cluster?.loadBalancer, options.loadBalancer);
  problems.push(...balancer.problems);
  const needed = Object.keys(PROGRAM_NAMES).filter((one) => one !== "iptables" || balancer.driver === "ipvs");
  const plans = hosts.map((facts): HostPlan => {
    const node = nodeOf(facts);
    const own = chosen.get(facts.label);
    const isPromoted = roles.promoted.includes(facts);
    return {
      facts,
      address: node?.address ?? own?.address ?? "",
      advertise: own && advertised(facts, own),
      ...(own?.isTranslated && { isTranslated: true }),
      installsTswarm: !node && (facts.version === "" || compareVersions(facts.version, options.version) !== 0),
      programs: needed.filter((one) => !facts.programs.includes(one) && packageOf(facts, one)),
      isManager: isPromoted || (node?.isManager ?? (!cluster && facts === hosts[0])),
      isPromoted,
      ...(!node && options.gatewaySubnet && { gatewaySubnet: options.gatewaySubnet }),
    };
  });
  const addresses = [...new Set([...nodes, ...plans].map(({ address }) => address))].filter((one) => one !== "");
  const isPublic = needsEncryption(addresses);
  const encrypts = options.mayEncrypt && (cluster ? cluster.encryption === "pending" : isPublic);
  if (problems.length === 0) {
    problems.push(
      ...managerFamilyProblems(joining, cluster?.managerAddresses ?? []),
      ...(options.mayEncrypt
        ? encryptionProblems(plans, nodes, encrypts ? "pending" : (cluster?.encryption ?? "none"))
        : []),
    );
  }
  const warnings = [...plans.flatMap(warningsOf), ...balancer.warnings];
  for (const { label } of options.gatewaySubnet ? hosts.filter(nodeOf) : []) {
    const advice = 'to change the subnet, log in to the host and run "tsctl net gateway SUBNET"';
    warnings.push(
      about(label).warning(
        "gateway-kept",
        "this host is a node already, so setup does not change its gateway subnet",
        advice,
      ),
    );
  }
  if (cluster && !["none", "pending"].includes(cluster.encryption) && !options.mayEncrypt) {
    const found = "setup cannot turn encryption off; the cluster already encrypts its networks; omit --no-encryption";
    problems.push(about("--no-encryption").error("encrypted", found));
  }
  if (isPublic && cluster?.encryption === "none" && options.mayEncrypt) {
    const found = "the nodes talk over public addresses, and setup does not encrypt an existing cluster";
    warnings.push(
      about(hosts[0]!.label).warning(
        "unencrypted",
        found,
        'to see how to turn encryption on, log in to the host and run "tsctl doctor"',
      ),
    );
  }
  return {
    hosts: plans,
    isNew: !cluster,
    encrypts,
    hasProxy,
    loadBalancer: balancer.driver,
    addresses,
    dataPathPort,
    managers: roles.count,
    warnings,
    problems,
  };
}

/** Refuses a host that is named twice, is a copy of a node, or belongs to another cluster. */
function identityProblem(
  host: HostFacts,
  before: readonly HostFacts[],
  isMember: boolean,
  nodes: readonly ClusterNode[],
  first: HostFacts,
): Finding | undefined {
  const { error } = about(host.label);
  const twice = before.find(({ identity }) => identity === host.identity);
  if (twice) return error("named-twice", say`this is the same machine as ${twice.label}`, "name each host once");
  const original = before.find((one) => hasIdentity(one) && one.node!.nodeId === host.node?.nodeId);
  if (original) {
    const advice = 'one host is a clone of the other; on the clone only, run "tsctl leave --force"';
    return error("cloned", say`this host has the same node ID as ${original.label}`, advice);
  }
  if (host.node?.state === "locked")
    return error("locked", "the host's manager is locked", 'on the host, run "tsctl unlock"');
  if (isMember) return undefined;
  if (!host.node && host.hasState) {
    const advice =
      'if its cluster is no longer needed, "apt purge tswarm" deletes the state of the node; otherwise, on the host, run "systemctl start tswarmd"';
    return error("no-answer", "this host still has the state of a cluster node, but tswarmd does not answer", advice);
  }
  if (hasIdentity(host)) {
    const leave = 'if that cluster does not need the host, log in to the host and run "tsctl leave"';
    const ofOther = say`this host belongs to another cluster than ${first.label}, or was removed from the cluster`;
    if (nodes.length > 0) return error("other-cluster", ofOther, leave);
    const reorder = say`to add the other hosts to that cluster, name one of its managers first; ${leave}`;
    if (!hasIdentity(first)) return error("not-first", "this host belongs to a cluster already", reorder);
    const found = "this host belongs to a cluster, but no running manager of that cluster was named";
    return error("no-manager", found, say`name a running manager as the first host; ${leave}`);
  }
  const namesake = nodes.find(({ hostname }) => hostname === host.hostname);
  if (namesake && !namesake.isReady) {
    const advice = say`if this host replaces that node, first run ${lostNodeCommands(host.hostname, namesake.isManager)}`;
    return error("namesake-down", say`the cluster has a node ${host.hostname} that is down`, advice);
  }
  const twin =
    before.find(({ hostname }) => hostname === host.hostname)?.label ?? (namesake && `the node ${namesake.id}`);
  const advice = say`run "hostnamectl set-hostname NAME" on ${host.label}`;
  return twin ? error("same-hostname", say`${twin} is also called ${host.hostname}`, advice) : undefined;
}

/** Promotes the first of the named hosts, and only up to an odd number: two managers fail more often than one. No manager is demoted. */
function chooseManagers(
  hosts: readonly HostFacts[],
  nodes: readonly ClusterNode[],
  nodeOf: (host: HostFacts) => ClusterNode | undefined,
  asked: number | undefined,
) {
  const present = Math.max(1, nodes.filter(({ isManager }) => isManager).length);
  const candidates = hosts.slice(nodes.length === 0 ? 1 : 0).filter((host) => !nodeOf(host)?.isManager);
  const count = asked ?? (present < 3 && present + candidates.length >= 3 ? 3 : present);
  const problems: Finding[] = [];
  const { error } = about("--managers");
  const most = present + candidates.length;
  const demoting = say`the cluster has ${present} managers, which is more than you asked for; setup does not demote managers`;
  if (count < present) problems.push(error("too-few", demoting, 'to demote a manager, run "tsctl node demote NODE"'));
  if (count > most)
    problems.push(
      error(
        "too-many",
        say`the named hosts are enough for only ${counted(most, "manager")}; name more hosts, or ask for fewer managers`,
      ),
    );
  return { count, promoted: candidates.slice(0, Math.max(0, count - present)), problems };
}

function oldNodeProblem(members: readonly ClusterNode[]): Finding | undefined {
  const old = members.find(({ release }) => release !== "" && isBeforeRelease(release, PREVIOUS_RELEASE));
  if (!old) return undefined;
  const found = say`this node runs tswarm ${old.release}, and setup needs ${PREVIOUS_RELEASE} or later`;
  return about(old.hostname).error("other-version", found, 'first run "tsctl upgrade"');
}

/** New hosts get the release of the nodes that are running, which the cluster neither refuses nor leaves without tasks. */
function versionProblem(nodes: readonly ClusterNode[], version: string): Finding | undefined {
  const release = releaseOf(version);
  if (isBeforeRelease(release, PREVIOUS_RELEASE)) {
    const found = say`the package has tswarm ${release}, and setup needs ${PREVIOUS_RELEASE} or later`;
    return about("--package").error("other-version", found, "leave out --package");
  }
  const ready = nodes.filter(({ isReady }) => isReady);
  const managers = nodes.filter((node) => node.isManager && node.release !== "" && !node.isDocker);
  const other =
    (ready.length > 0 ? ready : managers).find((node) => node.release !== release) ??
    // A manager that is down may come back at any time.
    managers.find((node) => releasesBetween(node.release, release).length > 0);
  if (!other) return undefined;
  const remedy = compareVersions(other.release, release) > 0 ? "update tsctl" : 'run "tsctl upgrade"';
  const found = say`this node runs tswarm ${other.release}, but new hosts would get ${release}`;
  return about(other.hostname).error("other-version", found, say`first ${remedy}`);
}

function warningsOf({ facts, advertise, programs }: HostPlan): Finding[] {
  const { warning } = about(facts.label);
  const lacks = (program: string) => ![...facts.programs, ...programs].includes(program);
  return [
    ...(advertise === undefined ? [] : hostWarnings(facts)),
    ...(lacks("rsync")
      ? [warning("no-rsync", "rsync is missing; install rsync on the host before you move volumes")]
      : []),
    ...(lacks("restic")
      ? [warning("no-restic", "restic is missing; install restic on the host before you back up volumes")]
      : []),
  ];
}
