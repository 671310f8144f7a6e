/** Says what keeps setup from using a host. Pure. */
import { controllerRemedy } from "../../host/cgroup-hierarchies.js";
import { about, type Finding, say } from "../../model/findings/finding.js";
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

export function systemProblem({ label, system }: HostFacts): Finding | undefined {
  const { error } = about(label);
  const { name, architecture, glibc, hasSystemd } = system;
  const hasGlibc = Number(glibc.split(".")[1]) >= MIN_GLIBC;
  if (!hasGlibc) return error("old-glibc", say`${name} does not have glibc 2.${MIN_GLIBC} or later`, SUPPORTED);
  if (!hasSystemd) return error("no-systemd", say`${name} does not run systemd`, SUPPORTED);
  if (architecture === "amd64" || architecture === "arm64") return undefined;
  const advice = /^(?:arm|i\d86)/.test(architecture) ? say`install the 64-bit edition of ${name}` : "";
  return error("architecture", say`tswarm has packages for amd64 and arm64, not for ${architecture}`, advice);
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

export function* hostProblems(host: HostFacts, wants: HostWants): Iterable<Finding> {
  const { system, programs, version } = host;
  const { error } = about(host.label);
  const unsupported = systemProblem(host);
  if (unsupported) return yield unsupported;
  if (host.isInDockerSwarm && !wants.isMember) {
    const advice = 'move the host to tswarm with "tsctl migrate", which keeps the services; see docs/migrate.md';
    return yield error("docker-swarm", "this host is in a Docker swarm", advice);
  }
  if (host.otherEngine === "snap") {
    const advice = "back up the Docker volumes of the snap, then replace the snap with the package docker.io";
    yield error("snap", "tswarm cannot use Docker from the snap", advice);
  }
  if (host.otherEngine === "podman")
    yield error(
      "podman",
      "the host's docker command is Podman, which tswarm cannot use",
      "remove the package podman-docker",
    );
  for (const program of ["dockerd", "haproxy"]) {
    if (programs.includes(program) || packageOf(host, program) !== undefined) continue;
    yield error(
      "no-package",
      say`setup cannot install ${PROGRAM_NAMES[program]!} on ${system.name}`,
      say`install ${PROGRAM_NAMES[program]!} on the host first`,
    );
  }
  for (const port of wants.freePorts) {
    const program = host.listeners[port];
    if (program === undefined) continue;
    const other = /^(80|443)\//.test(port) ? ", or omit --email to go without the HTTPS proxy" : "";
    yield error("port-in-use", say`port ${port} is used by ${program}`, say`stop that program${other}`);
  }
  if (wants.isMember) return;
  if (host.freeBytes < MIN_FREE_BYTES)
    yield error("disk-full", say`/var/lib has ${formatBytes(host.freeBytes)} free, but tswarm needs 1 GiB`);
  if (version !== "" && compareVersions(version, wants.version) > 0) {
    const advice = "update tsctl, or remove tswarm from the host";
    yield error("newer-version", say`the host has tswarm ${version}, which is newer than ${wants.version}`, advice);
  }
  const differenceMs = Math.abs(host.clockAheadMs - wants.first.clockAheadMs);
  if (differenceMs > MAX_CLOCK_DIFFERENCE_MS) {
    const found = say`the host's clock differs from that of ${wants.first.label} by ${Math.round(differenceMs / 60_000)} minutes`;
    yield error("clock", found, 'run "timedatectl set-ntp true" on both hosts');
  }
}

/** Says what a new node will lack, although it works. */
export function* hostWarnings(host: HostFacts): Iterable<Finding> {
  const { warning } = about(host.label);
  if (host.memoryBytes < MIN_MEMORY_BYTES) {
    const found = say`this host has only ${formatBytes(host.memoryBytes)} of memory; a manager with Docker takes about 330 MiB before the first task`;
    yield warning("little-memory", found, "use a host with 1 GB or more");
  }
  if (!host.hasMemoryCgroup)
    yield warning("no-memory-cgroup", "the host's kernel cannot limit the memory of tasks", controllerRemedy("memory"));
  if (!["", "ufw"].includes(host.firewall)) {
    const found = say`setup does not change the host's firewall (${host.firewall}); open the ports that docs/firewalls.md lists`;
    yield warning("own-firewall", found);
  }
  if (host.forwardRestriction !== undefined) {
    const found = say`the host's firewall restricts forwarding (${host.forwardRestriction}); setup therefore adds no rule for published ports, and clients may be unable to reach those ports`;
    const advice =
      'allow the clients of each published port with "ufw route allow proto tcp from CLIENT to any port PORT"';
    yield warning("restricted", found, advice);
  }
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
