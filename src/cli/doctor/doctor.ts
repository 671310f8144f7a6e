import { release } from "node:os";
import { LocalNodeState, type NodeInfoResponse } from "../../api/generated/tswarm/v1/node.js";
import { ClientError } from "../../client/failure.js";
import { listNodes } from "../../client/objects.js";
import { formatSocketAddress } from "../../client/socket-address.js";
import { type TrackedConnections, trackedConnections } from "../../host/tracked-connections.js";
import { assessHost, type Check, obstacles } from "../../host/verdict.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, ExitCode } from "../failure.js";
import type { Action, Invocation } from "../invocation.js";
import { printJson } from "../render/list.js";
import { renderSections } from "../render/sections.js";
import { type Column, renderTable } from "../render/table.js";
import { askEngine, assessEngine, type ContainerVerdict, containerSections } from "./containers.js";
import { runProbes, type SecurityResult } from "./security/probe.js";

/** The timeout for the daemon's host checks; it exceeds the daemon's own limit of 30 seconds, so that the daemon gives up first. */
const PROBE_TIMEOUT_MS = 40_000;
const DEFAULT_ENGINE_SOCKET = "/var/run/docker.sock";

const COLUMNS: readonly Column<Check>[] = [
  { title: "FEATURE", value: ({ name }) => name },
  { title: "HERE", value: ({ state }) => state },
  { title: "NEEDED FOR", value: ({ need }) => need },
  { title: "KERNEL", value: ({ minimumKernel }) => minimumKernel },
  { title: "WHAT IT IS", value: ({ describe }) => describe },
  { title: "WHY NOT", value: ({ state, reason }) => (state === "yes" ? "" : reason) },
];

const resultColumns = (title: string): readonly Column<SecurityResult>[] => [
  { title, value: ({ name }) => name },
  { title: "RESULT", value: ({ state }) => state },
  { title: "FOUND", value: ({ reason }) => reason },
];

const ALL_PASS = "\nnothing that was looked at stands open\n";

/**
 * Implements `tsctl doctor`. It exits with status 1 when this host cannot be a node, or is exposed where it must not be. A daemon that does not
 * answer is reported, but is not a failure.
 */
export const doctor: Action = async (invocation) => {
  const isPreflight = invocation.flags.beforeInstall === true;
  const { info, daemon } = isPreflight ? NOT_INSTALLED : await inspectDaemon(invocation);
  const checks = (info && (await probeByDaemon(invocation))) ?? (await probe(invocation));
  const { usable, text } = assessHost(checks);
  const { checkFirewall } = await import("./firewall.js");
  const firewall = checkFirewall(info);
  const containers = await inspectContainers(info);
  const security = isPreflight ? await preflight() : await inspectSecurity(invocation, info);
  const { checkVolumes } = await import("./volumes.js");
  const volumes = await checkVolumes(invocation, info ? info.controlAvailable : daemon.error === "");
  const failed = security.filter(({ state }) => state === "fail");
  const connections = trackedConnections();
  const host = { kernel: release(), node: process.version, user: process.getuid?.() ?? -1, connections };
  if (invocation.settings.format === "json") {
    printJson(invocation, {
      host,
      checks,
      daemon,
      usable,
      verdict: text,
      firewall,
      containers,
      volumes,
      ...(isPreflight ? { installation: security } : { security, secure: failed.length === 0 }),
    });
  } else {
    invocation.terminal.write(
      `${renderSections([
        ["Kernel", host.kernel],
        ["Node.js", host.node],
        ["User", host.user === 0 ? "root" : `${host.user}: without root, little can be probed`],
        ["Connections", connections ? `${connections.used} tracked, room for ${connections.limit}` : "not tracked"],
        ["tswarmd", daemon.error === "" ? `answers at ${daemon.socket}${daemon.state}` : daemon.error],
      ])}\n${renderTable(COLUMNS, checks)}\n${text}\n\n${renderSections([containerSections(containers)])}`,
    );
    invocation.terminal.write(`\n${renderTable(resultColumns("FIREWALL"), firewall)}`);
    invocation.terminal.write(`\n${renderTable(resultColumns("VOLUMES"), volumes)}`);
    const title = isPreflight ? "INSTALLATION" : "SECURITY";
    if (security.length > 0) invocation.terminal.write(`\n${renderTable(resultColumns(title), security)}`);
    const addressWarnings = (info?.networkProblems ?? []).map((remedy) => ({
      name: "addresses",
      state: "warn" as const,
      remedy,
    }));
    const blockers = obstacles(checks).map((check) => ({ ...check, state: "fail" as const }));
    invocation.terminal.write(
      remedies([
        ...blockers,
        ...conntrackWarnings(connections),
        ...addressWarnings,
        ...firewall,
        ...volumes,
        ...security,
      ]) || (security.length > 0 ? ALL_PASS : ""),
    );
  }
  return usable && failed.length === 0 ? ExitCode.success : ExitCode.failure;
};

/** Defines `tsctl doctor` and its flags. */
export const DOCTOR_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--before-install", "look at what an installation needs, and for no daemon")
      .addHelpText(
        "after",
        "\nWorks without a running tswarmd. Probes run in namespaces of their own; without root they say so.",
      );
  },
  run: doctor,
};

const NOT_INSTALLED = {
  info: undefined,
  daemon: { socket: "", state: "", error: "is not asked before the installation" },
};

async function preflight(): Promise<readonly SecurityResult[]> {
  const { preflightChecks } = await import("./preflight.js");
  return preflightChecks();
}

/** Returns what to do, with one line for each check that does not pass. */
function remedies(results: readonly Pick<SecurityResult, "name" | "state" | "remedy">[]): string {
  const open = results.filter(({ state, remedy }) => state !== "pass" && state !== "unknown" && remedy !== "");
  if (open.length === 0) return "";
  return `\n${renderSections([["What to do", open.map(({ name, state, remedy }) => `${name} (${state}): ${remedy}`)]])}`;
}

/**
 * Lets the daemon run the checks, since as a systemd unit it may have fewer rights than root.
 * @returns undefined when the daemon cannot be asked, or is of an earlier version
 */
async function probeByDaemon(invocation: Invocation): Promise<Check[] | undefined> {
  const { LocalNodeService } = await import("../../api/generated/tswarm/v1/node.js");
  try {
    const { checks } = await (await invocation.connectNode()).call(LocalNodeService.probeHost, {}, PROBE_TIMEOUT_MS);
    return checks as Check[];
  } catch (error) {
    if (error instanceof ClientError) return undefined;
    throw error;
  }
}

/** Runs the checks in this process. The native bindings are loaded only here in tsctl: loading them takes long, and may itself fail. */
async function probe({ terminal }: Invocation): Promise<Check[]> {
  let runChecks: typeof import("../../host/checks.js").runChecks;
  try {
    ({ runChecks } = await import("../../host/checks.js"));
  } catch (error) {
    throw new CommandError(
      `the native bindings cannot be loaded, so nothing can be probed: ${(error as Error).message}`,
    );
  }
  return runChecks(terminal.env.PATH ?? "");
}

interface Daemon {
  readonly socket: string;
  /** The node's state; empty when it is not known. */
  readonly state: string;
  readonly error: string;
}

/** Asks the daemon of this node; where there is none, tries the manager by itself. */
async function inspectDaemon(
  invocation: Invocation,
): Promise<{ readonly info: NodeInfoResponse | undefined; readonly daemon: Daemon }> {
  const { socket } = invocation.settings;
  if (socket.kind === "unix") {
    try {
      const node = await invocation.connectNode();
      const info = await invocation.nodeInfo();
      const state = (LocalNodeState[info.state] ?? "unknown").replace("NODE_", "").toLowerCase();
      return { info, daemon: { socket: node.address, state: `: ${state}`, error: "" } };
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
    }
  }
  try {
    const connection = await invocation.connect();
    await listNodes(connection);
    return { info: undefined, daemon: { socket: connection.address, state: "", error: "" } };
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return { info: undefined, daemon: { socket: formatSocketAddress(socket), state: "", error: error.message } };
  }
}

/** Checks the Docker Engine. A missing engine, or one that cannot run containers, is not a failure: a node runs processes without one. */
async function inspectContainers(info: NodeInfoResponse | undefined): Promise<ContainerVerdict> {
  const socketPath = info?.engineSocket || DEFAULT_ENGINE_SOCKET;
  return assessEngine(socketPath, socketPath === "off" ? undefined : await askEngine(socketPath), info);
}

async function inspectSecurity(invocation: Invocation, info: NodeInfoResponse | undefined): Promise<SecurityResult[]> {
  if (invocation.settings.socket.kind !== "unix") return [];
  const [{ thisNode }, { SECURITY_PROBES }] = await Promise.all([
    import("./security/this-node.js"),
    import("./security/probes.js"),
  ]);
  return runProbes(SECURITY_PROBES, await thisNode(invocation, info));
}

/** Describes a connection tracking table that is nearly full. */
export function conntrackWarnings(
  connections: TrackedConnections | undefined,
): readonly Pick<SecurityResult, "name" | "state" | "remedy">[] {
  if (!connections || connections.used < 0.9 * connections.limit) return [];
  const remedy = `sysctl -w net.netfilter.nf_conntrack_max=${2 * connections.limit}`;
  return [{ name: "room for connections", state: "warn", remedy }];
}
