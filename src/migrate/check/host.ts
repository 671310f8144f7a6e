/** Judges whether this host can be a node of the other side. The module is pure. */

import { runtimePath } from "../../agent/engine/oci-runtime.js";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NodeInfoResponse } from "../../api/generated/tswarm/v1/node.js";
import { type Check, obstacles } from "../../host/assessment.js";
import { isOnNode } from "../../manager/task-rules/task-life.js";
import { encryptionOf } from "../../model/encryption/network-encryption.js";
import { mayBeTranslated } from "../../model/network/nat.js";
import { OCI_RUNTIME } from "../../model/nodes/oci-runtime.js";
import { unsupportedEngine, unsupportedText } from "../../model/nodes/unsupported-engines.js";
import { hostAccessOf } from "../../model/privileges/host-access.js";
import { networkName, serviceName } from "../../operations/objects.js";
import type { ForeignTunnel } from "../host-nat.js";
import type { Side, Survey } from "../survey.js";
import type { ThisHost } from "../this-host.js";
import { isEngineAtLeast, SWARM_WITH_NFTABLES } from "./engine-versions.js";
import { type Remark, refusal, warning } from "./findings.js";

export interface HostFacts extends Pick<ThisHost, "engineInfo" | "daemon"> {
  /** The checks of `tsctl doctor`; none where they were not run. */
  readonly checks: readonly Check[];
  /** Whether the engine's configuration allows Swarm mode with the nftables backend. */
  readonly hasSwarmNftables: boolean;
  readonly foreignTunnel?: ForeignTunnel | undefined;
}

/** The cluster as far as it matters to a host; a worker cannot see it before its move. */
export interface Surroundings {
  readonly survey: Survey;
  readonly node: Node;
}

/** The features of the kernel that IPsec needs. */
const IPSEC = ["esp", "xfrm-interface"];
/** Failed checks with these needs concern only processes, which a Docker swarm does not have. */
const FOR_PROCESSES: readonly Check["need"][] = ["process tasks", "limits"];

export function hostFindings(facts: HostFacts, goal: Side, around?: Surroundings): readonly Remark[] {
  const subject = `host ${facts.engineInfo.Name}`;
  const { daemon } = facts;
  // Nothing else that could be said of such a host would help.
  const kind = goal === "tswarm" && unsupportedEngine(facts.engineInfo);
  if (kind) return [refusal(subject, unsupportedText(kind))];
  if (!daemon)
    return [
      refusal(
        subject,
        'tswarmd is not running; install tswarm if it is missing; to start tswarmd, run "systemctl start tswarmd"',
      ),
    ];
  const refusals = goal === "tswarm" ? againstTswarm(facts, daemon, around) : againstDocker(facts, daemon);
  const warnings = goal === "tswarm" && daemon.noHostAccess && around ? needingHostAccess(around) : [];
  return [
    ...[...refusals].map((text) => refusal(subject, text)),
    ...ofName(facts, daemon, goal, around),
    ...warnings.map((text) => warning(subject, text)),
  ];
}

function* againstTswarm(facts: HostFacts, daemon: NodeInfoResponse, around?: Surroundings): Iterable<string> {
  const { engineInfo, checks } = facts;
  if (daemon.nodeId !== "") yield 'tswarmd is a node of a cluster already; to leave that cluster, run "tsctl leave"';
  if (daemon.noGossip)
    yield "tswarmd runs with --no-gossip, but Docker's nodes find tasks only by gossip (port 7946); restart tswarmd without --no-gossip";
  const runtimes = (engineInfo.Runtimes ?? {}) as Readonly<Record<string, { readonly path?: string }>>;
  const path = runtimes[OCI_RUNTIME]?.path;
  if (path !== runtimePath(daemon.stateDir)) {
    const found =
      path === undefined ? "is not registered with the Docker Engine" : `belongs to another tswarmd (${path})`;
    yield `the OCI runtime ${OCI_RUNTIME} ${found}; to register the runtime, run "tswarmd engine-setup --state-dir ${daemon.stateDir}"`;
  }
  const { DefaultRuntime: name = "runc" } = engineInfo as { readonly DefaultRuntime?: string };
  if (name !== "runc" && !runtimes[name]?.path) {
    yield `the engine's default runtime ${name} is a containerd shim, which tswarm cannot connect to networks; in daemon.json, define the runtime with "path" instead of "runtimeType"`;
  }
  for (const check of obstacles(checks)) if (!FOR_PROCESSES.includes(check.need)) yield lacking(check, check.need);
  const encrypted = (around?.survey.networks ?? []).filter(({ spec }) => encryptionOf(spec?.driverConfig?.options));
  if (facts.foreignTunnel) yield* againstNat(facts.foreignTunnel, encrypted.map(networkName), around);
  const missing = checks.find(({ name, state }) => IPSEC.includes(name) && state === "no");
  if (missing && encrypted.length > 0) {
    yield lacking(
      missing,
      `the encrypted network${encrypted.length > 1 ? "s" : ""} ${encrypted.map(networkName).join(", ")}`,
    );
  }
}

function* againstNat(tunnel: ForeignTunnel, encrypted: readonly string[], around?: Surroundings): Iterable<string> {
  const { address, advertiseAddr, dataPathAddr } = tunnel;
  // The tunnels of an only node stay at the host's own address.
  if (dataPathAddr === "" && around?.survey.nodes.length === 1) return;
  if (!mayBeTranslated(address, advertiseAddr)) {
    yield `the host's data path address ${address} is on none of its interfaces; behind NAT, tswarm accepts only a public IPv4 address or the advertised one; join the host to the swarm again with another --data-path-addr`;
  } else if (encrypted.length > 0) {
    yield `the host is behind NAT at ${address}, and networks that are encrypted with IPsec do not work through NAT; create ${encrypted.join(", ")} again without encryption, and use WireGuard after the move`;
  }
}

function lacking({ name, reason, remedy }: Check, purpose: string): string {
  return `${name} is needed for ${purpose} (${reason})${remedy && `: ${remedy}`}`;
}

function* againstDocker({ engineInfo, hasSwarmNftables }: HostFacts, daemon: NodeInfoResponse): Iterable<string> {
  if (engineInfo.LiveRestoreEnabled) {
    yield 'Docker\'s Swarm mode does not work with live-restore; set "live-restore": false in daemon.json, and run "systemctl reload docker"';
  }
  const hasNftables = engineInfo.FirewallBackend?.Driver.startsWith("nftables");
  if (hasNftables && !hasSwarmNftables && !isEngineAtLeast(engineInfo.ServerVersion, SWARM_WITH_NFTABLES)) {
    yield `before Docker ${SWARM_WITH_NFTABLES}, Swarm mode does not work with the nftables backend; upgrade Docker, or set "firewall-backend": "iptables" in daemon.json and restart the engine`;
  }
  if (daemon.noHostAccess) {
    yield "tswarmd runs with --no-host-access, but Docker cannot deny tasks access to the host; to return to Docker without that protection, restart tswarmd without --no-host-access";
  }
}

/** The two programs may give the node different names, which constraints would notice. */
function ofName({ engineInfo }: HostFacts, daemon: NodeInfoResponse, goal: Side, around?: Surroundings): Remark[] {
  const subject = `host ${engineInfo.Name}`;
  const [from, to] = goal === "tswarm" ? [engineInfo.Name, daemon.hostname] : [daemon.hostname, engineInfo.Name];
  if (from === to) return [];
  const isNamed = (constraint: string) =>
    constraint.replaceAll(" ", "").toLowerCase() === `node.hostname==${from.toLowerCase()}`;
  const users = (around?.survey.services ?? []).filter(({ spec }) => spec?.task?.placement?.constraints.some(isNamed));
  const text = `the node's name changes from ${from} to ${to}`;
  if (users.length === 0) return [warning(subject, text)];
  const remedy = goal === "tswarm" ? `start tswarmd with --hostname ${from}` : "constrain these services by node.id";
  return [
    refusal(
      subject,
      `${text}; the node.hostname constraint of ${users.map(serviceName).join(", ")} would no longer match; ${remedy}`,
    ),
  ];
}

function needingHostAccess({ survey, node }: Surroundings): readonly string[] {
  const tasks = survey.tasks.filter((task) => task.nodeId === node.id && isOnNode(task) && hostAccessOf(task));
  const names = [...new Set(tasks.map(({ serviceAnnotations }) => serviceAnnotations?.name))];
  return names.length === 0
    ? []
    : [`tswarmd runs with --no-host-access, so these services will not run here: ${names.join(", ")}`];
}
