/**
 * This module checks what a container may ask for: everything that a Docker Engine on Linux can run, and nothing that it refuses every time, because
 * a task would fail there again and again. Texts are SwarmKit's and the engine's where people know them.
 */

import { isIP } from "node:net";
import { constants } from "node:os";
import {
  type ContainerSpec,
  ContainerSpec_Isolation as Isolation,
  type TaskSpec,
} from "../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  type Privileges,
  Privileges_SeccompOpts_SeccompMode as SeccompMode,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { imageProblem } from "../../../model/images/image-reference.js";
import { HOST_GATEWAY } from "../../../model/network/extra-hosts.js";
import { sysctlPath } from "../../../model/network/sandbox-sysctls.js";
import { readHostPrivileges } from "../../../model/privileges/host-privileges.js";
import { capabilityName, ULIMITS } from "../../../model/process/process-rules.js";
import { invalidArgument, unimplemented } from "../../../rpc/status-error.js";
import { checkDuration } from "./change-policy.js";
import { checkHealth, checkUlimit } from "./common-settings.js";
import { checkContainerMounts } from "./container-mounts.js";

const OF = "ContainerSpec";
/** This is HOST_NAME_MAX of Linux. */
const MAX_HOSTNAME = 64;
/** This is OOM_SCORE_ADJ_MAX of linux/oom.h. */
const MAX_OOM_SCORE = 1000;
/** The engine accepts these words in place of a profile. */
const SECCOMP_KEYWORDS: ReadonlySet<string> = new Set(["unconfined", "builtin"]);
/** Engines start no container with a lower memory limit. */
const MIN_MEMORY_BYTES = 6 * 1024 * 1024;
/** Container runtimes support one more ulimit than processes have here. */
const CONTAINER_ULIMITS = [...ULIMITS, "as"];
/** These kernel settings belong to the IPC and UTS namespaces; everything in `net.` and `fs.mqueue.` is a container's own too. */
const NAMESPACED_SYSCTLS: ReadonlySet<string> = new Set(
  ["msgmax", "msgmnb", "msgmni", "sem", "shmall", "shmmax", "shmmni", "shm_rmid_forced", "domainname"].map(
    (name) => `kernel/${name}`,
  ),
);

/**
 * Validates a container specification.
 * @throws StatusError: INVALID_ARGUMENT, or UNIMPLEMENTED for what tswarm's nodes cannot do
 */
export function checkContainer(container: ContainerSpec, task: TaskSpec): void {
  checkImage(container.image);
  checkContainerMounts(container.mounts);
  checkDuration(container.stopGracePeriod, "stop-grace-period");
  checkHealth(container.healthcheck, OF);
  checkCommand(container);
  checkNames(container);
  checkLimits(container, task);
  checkRights(container);
}

function checkImage(image: string): void {
  if (image === "") throw invalidArgument(`${OF}: image reference must be provided`);
  const why = imageProblem(image);
  if (why !== undefined) {
    throw invalidArgument(`${OF}: ${JSON.stringify(image)} is not a valid repository/tag: it ${why}`);
  }
}

function checkCommand({ command, args, env, dir, user, stopSignal }: ContainerSpec): void {
  if ([...command, ...args, ...env, dir, user].some((text) => text.includes("\0"))) {
    throw invalidArgument(`${OF}: NUL character in the command, environment, working directory or user`);
  }
  const nameless = env.find((text) => text === "" || text.startsWith("="));
  if (nameless !== undefined) {
    throw invalidArgument(`${OF}: invalid environment variable: ${JSON.stringify(nameless)} has no name`);
  }
  if (dir !== "" && !dir.startsWith("/")) {
    throw invalidArgument(`${OF}: the working directory '${dir}' is invalid, it needs to be an absolute path`);
  }
  if (stopSignal !== "" && !isSignal(stopSignal)) throw invalidArgument(`${OF}: invalid signal: ${stopSignal}`);
}

/** Accepts SIGTERM, term and 15, and the real-time signals by which systemd is stopped, such as SIGRTMIN+3. */
function isSignal(text: string): boolean {
  if (/^\d+$/.test(text)) return Number(text) >= 1 && Number(text) <= 64;
  const name = text.toUpperCase().replace(/^SIG/, "");
  if (/^RTMIN(\+([1-9]|1[0-5]))?$|^RTMAX(-([1-9]|1[0-4]))?$/.test(name) || name === "CLD") return true;
  return Object.hasOwn(constants.signals, `SIG${name}`);
}

function checkNames({ hostname, hosts, dnsConfig }: ContainerSpec): void {
  if (hostname.length > MAX_HOSTNAME && !hostname.includes("{{")) {
    throw invalidArgument(`${OF}: hostname "${hostname}" is too long (maximum ${MAX_HOSTNAME} bytes)`);
  }
  for (const line of hosts) {
    const [address = "", ...names] = line.trim().split(/\s+/);
    // Docker ignores a line that names no host.
    if ((names.length > 0 && isIP(address) === 0 && address !== HOST_GATEWAY) || /[\n\0]/.test(line)) {
      throw invalidArgument(`${OF}: ${JSON.stringify(line)} is not a valid hosts entry: expected ADDRESS NAME`);
    }
  }
  const server = dnsConfig?.nameservers.find((text) => isIP(text) === 0);
  if (server !== undefined) throw invalidArgument(`${OF}: ${JSON.stringify(server)} is not a valid DNS server address`);
}

function checkLimits({ pidsLimit, oomScoreAdj, ulimits, sysctls }: ContainerSpec, { resources }: TaskSpec): void {
  // Docker writes -1 or 0 for no limit.
  if (pidsLimit < -1) throw invalidArgument(`${OF}: the pids limit cannot be negative`);
  if (Math.abs(oomScoreAdj) > MAX_OOM_SCORE) {
    throw invalidArgument(`${OF}: Invalid value ${oomScoreAdj}, range for oom score adj is [-1000, 1000]`);
  }
  for (const ulimit of ulimits) checkUlimit({ ...ulimit, name: ulimit.name.toLowerCase() }, CONTAINER_ULIMITS, OF);
  for (const name of Object.keys(sysctls)) {
    const path = sysctlPath(name);
    if (/^(net|fs\/mqueue)\/./.test(path) || NAMESPACED_SYSCTLS.has(path)) continue;
    const hint = path === "kernel/hostname" ? "is set by the hostname" : "is not in a separate kernel namespace";
    throw invalidArgument(`${OF}: sysctl "${name}" ${hint}`);
  }
  const { memoryBytes = 0 } = resources?.limits ?? {};
  if (memoryBytes > 0 && memoryBytes < MIN_MEMORY_BYTES) {
    throw invalidArgument(`${OF}: Minimum memory limit allowed is 6MB`);
  }
  const { memorySwappiness: swappiness = -1 } = resources ?? {};
  if (!(swappiness >= -1 && swappiness <= 100)) {
    throw invalidArgument(`${OF}: Invalid value: ${swappiness}, valid memory swappiness range is 0-100`);
  }
}

function checkRights({ capabilityAdd, capabilityDrop, isolation, labels, privileges }: ContainerSpec): void {
  for (const text of [...capabilityAdd, ...capabilityDrop]) {
    if (!capabilityName(text) || /^cap_all$/i.test(text)) {
      throw invalidArgument(`${OF}: unknown capability: ${JSON.stringify(text)}`);
    }
  }
  if (isolation !== Isolation.ISOLATION_DEFAULT) {
    const name = Isolation[isolation]?.replace("ISOLATION_", "").toLowerCase() ?? isolation;
    throw unimplemented(`${OF}: isolation '${name}' needs Windows nodes, which tswarm does not support`);
  }
  const { problem } = readHostPrivileges(labels);
  if (problem !== undefined) throw invalidArgument(`${OF}: ${problem}`);
  checkPrivileges(privileges);
}

/** Checks privileges. SELinux contexts are passed on, because an engine without SELinux ignores them. */
function checkPrivileges(privileges: Privileges | undefined): void {
  if (privileges?.credentialSpec?.source) {
    throw unimplemented(`${OF}: credential specs need Windows nodes, which tswarm does not support`);
  }
  const { seccomp } = privileges ?? {};
  if (seccomp?.mode !== SeccompMode.CUSTOM) return;
  const text = Buffer.from(seccomp.profile).toString("utf8");
  if (SECCOMP_KEYWORDS.has(text)) return;
  try {
    const profile: unknown = JSON.parse(text);
    if (typeof profile === "object" && profile !== null && !Array.isArray(profile)) return;
  } catch {
    // The error is thrown below.
  }
  throw invalidArgument(`${OF}: Decoding seccomp profile failed: not a JSON object`);
}
