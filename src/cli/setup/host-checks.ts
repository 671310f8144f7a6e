/** Says what keeps setup from using a host. Pure. */
import { controllerRemedy } from "../../host/cgroup-hierarchies.js";
import { formatBytes } from "../../model/text/format.js";
import { compareVersions } from "../../packages/version.js";
import type { HostFacts } from "./observe.js";

const MIN_FREE_BYTES = 1 << 30;
/** What is left of 1 GB after the firmware and the kernel have taken their parts. */
const MIN_MEMORY_BYTES = 800 << 20;
const MIN_GLIBC = 34;
/** A node's certificate is valid from an hour before it is issued. */
const MAX_CLOCK_DIFFERENCE_MS = 30 * 60_000;
const SUPPORTED = "use Debian 12, Ubuntu 22.04 or a later system";

export function systemProblem({ system }: HostFacts): string | undefined {
  const { name, architecture, glibc, hasSystemd } = system;
  if (!(Number(glibc.split(".")[1]) >= MIN_GLIBC)) return `${name} lacks glibc 2.${MIN_GLIBC}: ${SUPPORTED}`;
  if (!hasSystemd) return `${name} does not run systemd: ${SUPPORTED}`;
  if (architecture === "amd64" || architecture === "arm64") return undefined;
  const remedy = /^(?:arm|i\d86)/.test(architecture) ? `: install the 64-bit edition of ${name}` : "";
  return `there are packages for amd64 and arm64, not for ${architecture}${remedy}`;
}

export interface HostWants {
  readonly isMember: boolean;
  /** The build that would be installed. */
  readonly version: string;
  /** Such as "80/tcp". */
  readonly freePorts: readonly string[];
  /** The first host, to whose clock the others must agree. */
  readonly first: HostFacts;
}

export function hostProblems(host: HostFacts, wants: HostWants): string[] {
  const { system, programs, version } = host;
  const unsupported = systemProblem(host);
  if (unsupported) return [unsupported];
  if (host.isInDockerSwarm && !wants.isMember) {
    return ['it is in a Docker swarm: move it with "tsctl migrate", which keeps the services; see docs/migrate.md'];
  }
  const problems: string[] = [];
  if (host.otherEngine === "snap") {
    problems.push(
      "tswarm cannot use Docker from the snap: replace it with the package docker.io, and copy its volumes before you remove it",
    );
  }
  if (host.otherEngine === "podman")
    problems.push("its docker is Podman, which tswarm cannot use: remove the package podman-docker");
  for (const program of ["dockerd", "haproxy"]) {
    if (programs.includes(program) || packageOf(host, program) !== undefined) continue;
    problems.push(`setup cannot install ${PROGRAM_NAMES[program]} on ${system.name}: install it first`);
  }
  for (const port of wants.freePorts) {
    const program = host.listeners[port];
    if (program === undefined) continue;
    const other = /^(80|443)\//.test(port) ? ", or omit --email to go without the HTTPS proxy" : "";
    problems.push(`port ${port} is used by ${program}: stop that program${other}`);
  }
  if (wants.isMember) return problems;
  if (host.freeBytes < MIN_FREE_BYTES)
    problems.push(`/var/lib has ${formatBytes(host.freeBytes)} free, and needs 1 GiB`);
  if (version !== "" && compareVersions(version, wants.version) > 0) {
    problems.push(`its tswarm ${version} is newer than ${wants.version}: update tsctl, or remove tswarm from the host`);
  }
  const differenceMs = Math.abs(host.clockAheadMs - wants.first.clockAheadMs);
  if (differenceMs > MAX_CLOCK_DIFFERENCE_MS) {
    const minutes = Math.round(differenceMs / 60_000);
    problems.push(
      `its clock differs from that of ${wants.first.label} by ${minutes} minutes: run "timedatectl set-ntp true" on both`,
    );
  }
  return problems;
}

/** Says what a new node will lack, although it works. */
export function hostWarnings({ memoryBytes, hasMemoryCgroup }: HostFacts): string[] {
  const warnings: string[] = [];
  if (memoryBytes < MIN_MEMORY_BYTES) {
    warnings.push(
      `it has ${formatBytes(memoryBytes)} of memory, and a manager with Docker takes about 330 MiB before the first task: use a host with 1 GB or more`,
    );
  }
  if (!hasMemoryCgroup) warnings.push(`its kernel cannot limit the memory of tasks: ${controllerRemedy("memory")}`);
  return warnings;
}

export const PROGRAM_NAMES: Readonly<Record<string, string>> = {
  dockerd: "Docker",
  haproxy: "HAProxy",
  rsync: "rsync",
  restic: "restic",
  iptables: "iptables",
};

/** Returns the package of the system's own repositories that has a program. Those of RHEL have neither Docker nor restic. */
export function packageOf({ system }: HostFacts, program: string): string | undefined {
  if (system.format === "tar") return undefined;
  if (system.format === "deb") return program === "dockerd" ? "docker.io" : program;
  if (system.id === "fedora") return program === "dockerd" ? "moby-engine" : program;
  return ["haproxy", "rsync", "iptables"].includes(program) ? program : undefined;
}
