import { isIP } from "node:net";
import { release } from "node:os";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { LocalNodeService, LocalNodeState, type NodeInfoResponse } from "../../api/generated/tswarm/v1/node.js";
import { formatSocketAddress, type SocketAddress } from "../../client/socket-address.js";
import { routeCommand, routeFaultText, routeRemedy } from "../../diagnosis/network/host-route-wording.js";
import { assessHost, type Check } from "../../host/assessment.js";
import { installedEngines, runningEngine } from "../../host/installed-engines.js";
import { isNearlyFull, type TrackedConnections, trackedConnections } from "../../host/tracked-connections.js";
import { about, type Finding, say } from "../../model/findings/finding.js";
import { ClientError, unlessFailed } from "../../operations/failure.js";
import { listNodes } from "../../operations/objects.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { CommandError, ExitCode, UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { printJson } from "../render/list.js";
import { requireThisNode } from "../settings.js";
import { askEngine, checkEngine, isInSwarm } from "./containers.js";
import { engineJson, findingJson } from "./json.js";
import { renderReport } from "./report.js";
import { findingOf, runProbes, type SecurityResult } from "./security/probe.js";

/** The timeout for the daemon's host checks; it exceeds the daemon's own limit of 30 seconds, so that the daemon gives up first. */
const PROBE_TIMEOUT_MS = 40_000;
const DEFAULT_ENGINE_SOCKET = "/var/run/docker.sock";

/** The report is prose, which is harder to read in longer lines. */
const MAX_WIDTH = 80;

/**
 * Implements `tsctl doctor`. It exits with status 1 when this host cannot be a node, or is exposed where it must not be. A daemon that does not
 * answer is reported, but is not a failure.
 */
export const doctor: Action = async (invocation) => {
  const isPreflight = invocation.flags.beforeInstall === true;
  const named = new FlagReader(invocation.flags).values("--node-addr", parseNodeAddress);
  const remote = new FlagReader(invocation.flags).value("--node", nonEmpty);
  if (remote !== undefined) {
    if (isPreflight) throw new UsageError("--before-install checks this host, and cannot be combined with --node");
    return (await import("./remote.js")).remoteDoctor(invocation, remote, named);
  }
  // With a context for SSH, the checks of the laptop would be taken for those of the host.
  const { socket } = invocation.settings;
  if (process.platform !== "linux" || (socket.kind === "ssh" && !isPreflight)) requireHost(socket);
  const { info, daemon } = isPreflight ? NOT_INSTALLED : await inspectDaemon(invocation);
  const checks = (info && (await probeByDaemon(invocation))) ?? (await probe(invocation));
  const { usable, text } = assessHost(checks);
  const { checkTraffic, checkGossipPort, checkProxyPorts, checkClosedPorts } = await import("./firewall.js");
  const { otherNodes } = await import("./other-nodes.js");
  const others = await otherNodes(invocation, info, named);
  const { checkIpv6Firewall } = await import("./native-ipv6.js");
  const { checkPortRules } = await import("./port-rules.js");
  const firewall = [
    ...checkTraffic(info, others),
    ...checkClosedPorts(info),
    ...checkPortRules(info?.publishedServices),
    ...(await checkIpv6Firewall(info?.forwardedIpv6, info?.publishedServices)),
  ];
  const { checkGossip } = await import("./gossip.js");
  const engineSocket = info?.engineSocket || DEFAULT_ENGINE_SOCKET;
  const engine = engineSocket === "off" ? undefined : await askEngine(engineSocket);
  const gossip = await checkGossip(invocation, info, checkGossipPort(others), isInSwarm(engine));
  // A missing engine, or one that cannot run containers, is not a failure: a node runs processes without one.
  const containers = checkEngine(engineSocket, engine, info, { ...installedEngines(), ...runningEngine() });
  const security = isPreflight
    ? await (await import("./preflight.js")).preflightChecks(isInSwarm(engine))
    : await inspectSecurity(invocation, info);
  const { checkVolumes } = await import("./volumes.js");
  const { checkBackups } = await import("./backups.js");
  const { checkEncryption } = await import("./encryption.js");
  const hasManager = info ? info.controlAvailable : daemon.error === "";
  const [volumes, backups, encryption] = await Promise.all([
    checkVolumes(invocation, hasManager),
    checkBackups(invocation, hasManager),
    hasManager ? checkEncryption(invocation) : [],
  ]);
  const { checkProxy, withShownName } = await import("./ingress.js");
  const ingress = info?.proxy ? [checkProxy(info.proxy), ...checkProxyPorts()] : [];
  const gateway = info ? await (await import("./gateway.js")).checkGateway(invocation) : [];
  const { checkDisks } = await import("./disks.js");
  const disks = checkDisks(info?.hostReport?.fileSystems ?? []);
  const { checkRestarts } = await import("./restarts.js");
  const restarts = isPreflight ? [] : checkRestarts();
  const failed = security.filter(({ state }) => state === "fail");
  const connections = trackedConnections();
  const host = { kernel: release(), node: process.version, user: process.getuid?.() ?? -1, connections };
  if (invocation.settings.format === "json") {
    printJson(invocation, {
      host,
      checks,
      daemon,
      noHostAccess: info?.noHostAccess ?? false,
      usable,
      verdict: text,
      gateway: gateway.map(findingJson),
      firewall: firewall.map(findingJson),
      gossip: gossip.map(findingJson),
      containers: engineJson(containers),
      disks: disks.map(findingJson),
      volumes: volumes.map(findingJson),
      backups: backups.map(findingJson),
      ingress: ingress.map(findingJson),
      encryption: encryption.map(findingJson),
      restarts: restarts.map(findingJson),
      ...(isPreflight ? { installation: security } : { security, secure: failed.length === 0 }),
    });
  } else {
    const groups = [
      { title: "HOST", findings: [...checkHost(host, isPreflight ? undefined : daemon, info), ...gateway] },
      { title: "CONTAINERS", findings: containers },
      { title: "DISKS", findings: disks },
      { title: "FIREWALL", findings: firewall },
      { title: "GOSSIP", findings: gossip },
      { title: "VOLUMES", findings: volumes },
      { title: "BACKUPS", findings: backups },
      { title: "HTTPS PROXY", findings: ingress.map(withShownName) },
      { title: "ENCRYPTION", findings: encryption },
      { title: "RESTARTS", findings: restarts },
      { title: isPreflight ? "INSTALLATION" : "SECURITY", findings: security.map(findingOf) },
    ];
    const width = Math.min(invocation.terminal.outputColumns() || MAX_WIDTH, MAX_WIDTH);
    invocation.terminal.write(renderReport({ checks, groups }, width, invocation.flags.verbose === true));
  }
  return usable && failed.length === 0 ? ExitCode.success : ExitCode.failure;
};

/** Defines `tsctl doctor` and its flags. */
export const DOCTOR_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--before-install", "Check the requirements for installation, without contacting tswarmd")
      .option("--node <node>", "Check this node of the cluster instead of the local host")
      .option(
        "--node-addr <address>",
        "Also check that the firewall allows a node with this address (repeatable)",
        repeated,
      )
      .option("--verbose", "List all checks, not only the problems");
  },
  helpText: "\nWorks without a running tswarmd. Most checks need root; kernel checks run in temporary namespaces.",
  run: doctor,
};

function requireHost(socket: SocketAddress): void {
  try {
    requireThisNode(socket);
  } catch (error) {
    if (socket.kind !== "unix")
      (error as Error).message += '; to check a node from here, run "tsctl doctor --node NAME"';
    throw error;
  }
}

function parseNodeAddress(text: string, flag: string): string {
  if (isIP(text) !== 0 && !text.includes("%")) return text;
  throw new UsageError(`${flag}: "${text}" is not an address such as 192.0.2.1 or 2001:db8::1`);
}

const NO_MANAGER = `not running, or locked; the cluster's volumes, backups and settings were not checked; for the manager's state, run "tsctl info"`;

const NOT_INSTALLED = {
  info: undefined,
  daemon: { socket: "", state: "", error: "not checked before installation" },
};

export interface Host {
  readonly kernel: string;
  readonly node: string;
  readonly user: number;
  readonly connections: TrackedConnections | undefined;
}

/** @param daemon undefined when it was not contacted */
export function checkHost(
  host: Host,
  daemon: Daemon | undefined,
  info: NodeInfoResponse | undefined,
): readonly Finding[] {
  const lacksManager = info?.role === NodeRole.MANAGER && !info.controlAvailable;
  const user = about("user");
  return [
    about("kernel").ok("version", host.kernel),
    about("Node.js").ok("version", host.node),
    host.user === 0
      ? user.ok("root", "root")
      : user.note("not-root", say`${host.user} is not root, and most checks need root`),
    checkConntrack(host.connections),
    ...(daemon ? [checkDaemon(daemon)] : []),
    ...(lacksManager ? [about("manager").warning("not-serving", NO_MANAGER)] : []),
    ...(info?.noHostAccess ? [about("host access").note("disabled", "disabled for tasks by --no-host-access")] : []),
    ...(info?.networkProblems ?? []).map((problem) => about("addresses").warning("reported", problem)),
    ...(info?.routeFaults ?? []).map((fault) => {
      const command = routeCommand(fault);
      return about("routes").warning("misrouted", routeFaultText(fault), command ? { command } : routeRemedy(fault));
    }),
  ];
}

function checkDaemon({ socket, state, error }: Daemon): Finding {
  const { ok, warning } = about("tswarmd");
  return error === "" ? ok("responds", say`responds at ${socket}${state}`) : warning("no-answer", error);
}

export function checkConntrack(connections: TrackedConnections | undefined): Finding {
  const { ok, warning } = about("conntrack table");
  if (!connections) return ok("not-loaded", "not loaded");
  const usage = say`${connections.used} of ${connections.limit} entries used`;
  const command = say`sysctl -w net.netfilter.nf_conntrack_max=${2 * connections.limit}`;
  return isNearlyFull(connections) ? warning("nearly-full", usage, { command }) : ok("has-room", usage);
}

/**
 * Lets the daemon run the checks, since as a systemd unit it may have fewer privileges than root.
 * @returns undefined when the daemon cannot be asked
 */
async function probeByDaemon(invocation: Invocation): Promise<Check[] | undefined> {
  const call = invocation.connectNode().then((daemon) => daemon.call(LocalNodeService.probeHost, {}, PROBE_TIMEOUT_MS));
  return (await unlessFailed(call))?.checks as Check[] | undefined;
}

/** Runs the checks in this process. The native bindings are loaded only here in tsctl: loading them takes long, and may itself fail. */
async function probe({ terminal }: Invocation): Promise<Check[]> {
  let runChecks: typeof import("../../host/checks.js").runChecks;
  try {
    ({ runChecks } = await import("../../host/checks.js"));
  } catch (error) {
    throw new CommandError(`cannot check this host; the native bindings failed to load: ${(error as Error).message}`);
  }
  return runChecks(terminal.env.PATH ?? "");
}

export interface Daemon {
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

async function inspectSecurity(invocation: Invocation, info: NodeInfoResponse | undefined): Promise<SecurityResult[]> {
  if (invocation.settings.socket.kind !== "unix") return [];
  const [{ thisNode }, { SECURITY_PROBES }] = await Promise.all([
    import("./security/this-node.js"),
    import("./security/probes.js"),
  ]);
  return runProbes(SECURITY_PROBES, await thisNode(invocation, info));
}
