/**
 * Lists the settings that Docker's Swarm mode would ignore, fail on, or run less safely. The Control API, the scheduler and the migration all
 * read this list. The module is pure.
 */

import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ClusterSpec, ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { NodeDescription } from "../../api/generated/docker/swarmkit/v1/types.js";
import { encryptionOf } from "../encryption/network-encryption.js";
import { hasHooks } from "../hooks/lifecycle-hooks.js";
import { clusterImagesOfTask } from "../images/cluster-images.js";
import { HTTP_HOST_LABEL } from "../ingress/http-routes.js";
import { clientCertificates } from "../labels/client-labels.js";
import {
  IMAGE_VOLUME_DRIVER,
  PROGRESS_DEADLINE_LABEL,
  PULL_LABEL,
  REBALANCE_LABEL,
  STRATEGY_LABEL,
} from "../labels/spec-labels.js";
import { askedEgress, CONTAINER_EGRESS_LABEL } from "../network/ipv6-egress.js";
import { hasOwnSettings, isLanNetwork } from "../network/lan-networks.js";
import { driverChoiceOf, PREFER_LABEL, prefersSameNode } from "../network/load-balancing.js";
import { DNS_STARTING_TASKS_LABEL, DRAIN_TIMEOUT_LABEL, publishesStartingTasks } from "../network/service-traffic.js";
import { NATIVE_IPV6_LABEL } from "../ports/native-ipv6.js";
import { PUBLISH_LABEL } from "../ports/publish-label.js";
import { deniesHostAccess } from "../privileges/host-access.js";
import { readHostPrivileges, wantedPrivileges } from "../privileges/host-privileges.js";
import {
  keepsUnhealthy,
  ON_UNHEALTHY_LABEL,
  PRIMARY_CHECK_LABEL,
  primaryCheckOf,
} from "../readiness/readiness-checks.js";
import { hasSecretVariables } from "../secrets/secret-variables.js";
import { ownerName } from "../sidecars.js";
import { hasComposeMeaning } from "../stacks/compose-meaning.js";
import { hasProjectFiles } from "../stacks/project-files.js";
import { hasOwnedTmpfs } from "../tmpfs-options.js";
import { slotUser, volumeBinding, volumeUses } from "../volumes/volume-use.js";
import { containerOf, runtimeName } from "../workload.js";
import { READ_ONLY_SOCKET_LABEL, readsSocketOnly } from "./docker-socket.js";

export interface DockerLimit {
  /** The feature, as a noun phrase: "the label tswarm.pre-start". */
  readonly what: string;
  /**
   * Who cannot honor it: a manager when it leads, the node that runs the task, or each node from which the service is called. Docker's scheduler
   * does not keep tasks off its own nodes, so whatever they lack is not safe under its managers either.
   */
  readonly lackedBy: "manager" | "node" | "caller";
  /** What happens then, as a clause: "Docker's managers skip the steps". */
  readonly effect: string;
  /** Whether it is only reported. Everything else is refused while the cluster has a Docker manager. */
  readonly isHarmless: boolean;
  /** Set for a pinned volume, which the migration holds in place with a constraint. */
  readonly volume?: string;
}

export function harmful(lackedBy: DockerLimit["lackedBy"], what: string, effect: string): DockerLimit {
  return { what, lackedBy, effect, isHarmless: false };
}

function harmless(lackedBy: DockerLimit["lackedBy"], what: string, effect: string): DockerLimit {
  return { what, lackedBy, effect, isHarmless: true };
}

export const HTTP_ROUTES = harmful("node", `the label ${HTTP_HOST_LABEL}`, "Docker routes no HTTP requests to tasks");
export const READ_ONLY_SOCKET = harmful(
  "node",
  `the label ${READ_ONLY_SOCKET_LABEL}`,
  "Docker's nodes give the container all rights",
);
export const OWNED_TMPFS = harmful("node", "a tmpfs with uid or gid", "Docker's nodes cannot set its owner");
export const SECRET_VARIABLE = harmful("node", "a variable from a secret", "Docker's nodes start the task without it");
export const PROJECT_FILE = harmful(
  "node",
  "a mount from a project's folder",
  "Docker's nodes do not unpack its files",
);
export const CLUSTER_IMAGE = harmful("node", "an image that the cluster keeps", "Docker's nodes cannot pull it");
export const IPV6_EGRESS = harmful(
  "node",
  `the label ${CONTAINER_EGRESS_LABEL}`,
  "Docker's tasks connect by IPv4 only",
);
export const MEANING_OF_UP = harmful(
  "node",
  'a project deployed with "tsctl up"',
  "Docker's nodes kill an unhealthy task",
);
export const SIDECAR = harmful("node", "the network of another service", "Docker gives the task a network of its own");
export const LIFECYCLE_HOOK = harmful("node", "a post_start or pre_stop hook", "Docker's nodes do not run it");
export const RESTRICTED_PORTS = harmful("node", `the label ${PUBLISH_LABEL}`, "Docker opens ports on all addresses");
export const NATIVE_PORTS = harmful("node", `the label ${NATIVE_IPV6_LABEL}`, "Docker gives tasks no IPv6 on ports");

const PRIMARY_CHECK = harmful("node", `the label ${PRIMARY_CHECK_LABEL}`, "Docker sends traffic to standbys too");
const KEPT_UNHEALTHY = harmful("node", `the label ${ON_UNHEALTHY_LABEL}`, "Docker's nodes kill an unhealthy task");

/** Lists the limits of a task that may run without getting traffic. */
export function readinessLimits(task: TaskSpec | undefined): readonly DockerLimit[] {
  return [...(primaryCheckOf(task) ? [PRIMARY_CHECK] : []), ...(keepsUnhealthy(task) ? [KEPT_UNHEALTHY] : [])];
}

/** Lists the limits of a service itself, but for those that the manager's features declare. Its networks have their own. */
export function serviceLimits(spec: ServiceSpec | undefined): readonly DockerLimit[] {
  return [...ofTask(spec?.task), ...ofLabels(spec), ...ofPlacement(spec)];
}

/** Lists the limits that a change adds to a service. @param before undefined for a new service */
export function newServiceLimits(spec: ServiceSpec, before: ServiceSpec | undefined): readonly DockerLimit[] {
  const known = serviceLimits(before).map(({ what }) => what);
  return serviceLimits(spec).filter(({ what }) => !known.includes(what));
}

/** Lists the limits of a network, which need not have been allocated yet. */
export function networkLimits(network: Partial<Pick<Network, "spec" | "ipam">>): readonly DockerLimit[] {
  if (network.spec && isLanNetwork(network.spec)) {
    const what = `${network.spec.driverConfig?.name} settings outside of a configuration (--config-from)`;
    return hasOwnSettings(network.spec) ? [harmful("node", what, "Docker's nodes ignore them")] : [];
  }
  return [...ofEncryption(network.spec?.driverConfig?.options ?? {}), ...ofAddresses(network)];
}

export function clusterLimits(spec: ClusterSpec | undefined): readonly DockerLimit[] {
  const labels = spec?.annotations?.labels ?? {};
  const limits = [...ofStrategy(labels)];
  if (driverChoiceOf(spec) === "nftables") {
    limits.push(harmless("caller", "the load balancer nftables", "Docker's nodes use IPVS"));
  }
  for (const { name } of clientCertificates(labels)) {
    limits.push(harmless("manager", `the client certificate ${name}`, "Docker's managers do not accept it"));
  }
  return limits;
}

/** Lists what a node would lose by returning to Docker. */
export function nodeLimits(description: NodeDescription | undefined): readonly DockerLimit[] {
  const effect = "Docker's nodes do not restrict the access of tasks to the host";
  return deniesHostAccess(description) ? [harmful("node", "--no-host-access", effect)] : [];
}

/** Returns the first feature for which Docker's nodes must not run a task; undefined when they may. */
export function whyNotOnDocker(
  task: TaskSpec | undefined,
  networks: readonly (Network | undefined)[],
  isRouted = false,
  isRestricted = false,
  isNative = false,
): DockerLimit | undefined {
  if (isRouted) return HTTP_ROUTES;
  if (isRestricted) return RESTRICTED_PORTS;
  if (isNative) return NATIVE_PORTS;
  const limits = [...ofTask(task), ...networks.flatMap((network) => (network ? networkLimits(network) : []))];
  return limits.find(({ isHarmless }) => !isHarmless);
}

const RIGHTS = { privileged: "privileged mode", devices: "access to devices", gpus: "access to GPUs" } as const;

function* ofTask(task: TaskSpec | undefined): Iterable<DockerLimit> {
  if (runtimeName(task) === "process") yield harmful("node", "the process runtime", "Docker's nodes reject such tasks");
  const container = containerOf(task);
  if (!container) return;
  const { labels, mounts } = container;
  for (const right of wantedPrivileges(readHostPrivileges(labels))) {
    yield harmful("node", RIGHTS[right], "Docker's nodes start the container without it");
  }
  if (ownerName(task) !== undefined) yield SIDECAR;
  if (hasHooks(task)) yield LIFECYCLE_HOOK;
  yield* readinessLimits(task);
  if (askedEgress(task)) yield IPV6_EGRESS;
  if (readsSocketOnly(task)) yield READ_ONLY_SOCKET;
  if (hasOwnedTmpfs(mounts)) yield OWNED_TMPFS;
  if (hasProjectFiles(container)) yield PROJECT_FILE;
  if (hasComposeMeaning(labels)) yield MEANING_OF_UP;
  if (hasSecretVariables(task)) yield SECRET_VARIABLE;
  if (clusterImagesOfTask(task).length > 0) yield CLUSTER_IMAGE;
  if (mounts.some(({ volumeOptions }) => volumeOptions?.driverConfig?.name === IMAGE_VOLUME_DRIVER)) {
    yield harmful("node", "mounting an image", "Docker's nodes reject such tasks");
  }
  if (labels[PULL_LABEL] === "never" || labels[PULL_LABEL] === "missing") {
    yield harmless(
      "node",
      `the pull policy ${labels[PULL_LABEL]}`,
      "Docker's nodes try to pull a tag even if they have the image",
    );
  }
}

function* ofLabels(spec: ServiceSpec | undefined): Iterable<DockerLimit> {
  const labels = spec?.annotations?.labels ?? {};
  yield* ofStrategy(labels);
  if (labels[REBALANCE_LABEL] === "auto") {
    yield harmless("manager", `the label ${REBALANCE_LABEL}`, "Docker's managers do not rebalance");
  }
  if (labels[PROGRESS_DEADLINE_LABEL] !== undefined) {
    yield harmless("manager", `the label ${PROGRESS_DEADLINE_LABEL}`, "Docker's managers wait without a limit");
  }
  if (labels[DRAIN_TIMEOUT_LABEL] !== undefined) {
    yield harmless(
      "node",
      `the label ${DRAIN_TIMEOUT_LABEL}`,
      "Docker's nodes always give a task's connections 2 s to finish",
    );
  }
  if (prefersSameNode(spec))
    yield harmless("caller", `the label ${PREFER_LABEL}`, "Docker's nodes send connections to tasks on any node");
  if (publishesStartingTasks(spec)) {
    yield harmless("node", `the label ${DNS_STARTING_TASKS_LABEL}`, "Docker's nodes publish only healthy tasks");
  }
}

function* ofStrategy(labels: Readonly<Record<string, string>>): Iterable<DockerLimit> {
  if (labels[STRATEGY_LABEL] !== "binpack") return;
  yield harmless("manager", "the placement strategy binpack", "Docker's managers spread the tasks");
}

/** Matches the constraints that name one node. */
const ONE_NODE = /^\s*node\.(?:id|hostname)\s*==/i;
/** Matches the constraints with a registry's name of an architecture. Nodes report the kernel's, and only tswarm knows both. */
const IMAGE_ARCHITECTURE = /^\s*node\.platform\.arch\s*==\s*(?:amd64|arm64)\s*$/i;

function* ofPlacement(spec: ServiceSpec | undefined): Iterable<DockerLimit> {
  const constraints = spec?.task?.placement?.constraints ?? [];
  for (const text of constraints.filter((one) => IMAGE_ARCHITECTURE.test(one))) {
    yield harmful("manager", `the constraint ${text.trim()}`, "Docker's managers know only x86_64 and aarch64");
  }
  if (constraints.some((one) => ONE_NODE.test(one))) return;
  for (const use of volumeUses(slotUser("", spec, 1))) {
    if (volumeBinding(use, spec) !== "pinned") continue;
    const effect = "Docker's managers may start the task on an empty volume, unless a constraint names its node";
    yield { ...harmless("manager", `the pin of volume ${use.name}`, effect), volume: use.name };
  }
}

function* ofEncryption(options: Readonly<Record<string, string>>): Iterable<DockerLimit> {
  const encryption = encryptionOf(options);
  // Docker looks only at whether the option is there.
  const isEncryptedByDocker = options.encrypted !== undefined;
  if (encryption === "wireguard") yield harmful("node", "WireGuard", "Docker's nodes cannot encrypt with it");
  else if (encryption && !isEncryptedByDocker) {
    yield harmful(
      "node",
      "the option encryption without the option encrypted",
      "Docker's nodes send unencrypted traffic",
    );
  } else if (!encryption && isEncryptedByDocker) {
    yield harmful("node", `the option encrypted=${options.encrypted}`, "Docker's nodes encrypt whatever its value is");
  }
}

function* ofAddresses({ spec, ipam }: Partial<Pick<Network, "spec" | "ipam">>): Iterable<DockerLimit> {
  // Docker accepts the flag, and allocates no IPv6 subnet for it.
  const hasIpv6 = spec?.ipv6Enabled && (!ipam || ipam.configs.some(({ subnet }) => subnet.includes(":")));
  if (hasIpv6) yield harmful("node", "IPv6", "Docker gives services no IPv6 addresses");
  if (spec?.ipam?.configs.some(({ reserved }) => Object.keys(reserved).length > 0)) {
    yield harmless("manager", "reserving addresses", "Docker's managers may allocate them");
  }
}
