/** Reads and checks the command line of `tswarmd`. */

import { resolve } from "node:path";
import { type Command, Option } from "commander";
import { type ConntrackTimeouts, HALF_CLOSED_SECONDS } from "../../overlay/conntrack-timeouts.js";
import type { CredentialHelper } from "../agent/images/credential-helpers.js";
import { DEFAULT_IMAGE_THRESHOLDS, type ImageThresholds } from "../agent/images/thresholds.js";
import type { LoadBalancerSetting, PacketFilterSetting } from "../agent/network/data-plane/data-plane-protocol.js";
import { packageVersion } from "../host/installation.js";
import { DEFAULT_ENGINE_CONFIG, DEFAULT_ENGINE_SOCKET } from "../host/installed-engines.js";
import { WrappingCommand } from "../host/wrapping-command.js";
import { DEFAULT_LOG_LEVEL, LOG_LEVELS, type LogLevel } from "../log/level.js";
import type { Privilege } from "../model/labels/spec-labels.js";
import { DEFAULT_DATA_PATH_PORT } from "../model/network/data-path.js";
import { DEFAULT_CONTROL_SOCKET, type TaskSockets } from "../model/nodes/local-sockets.js";
import { DEFAULT_LISTEN, type RequestedAddresses } from "./addresses/choose.js";
import type { EngineSetup } from "./engine-setup.js";
import {
  addressAndPort,
  credentialHelpers,
  heartbeatSeconds,
  hostNames,
  hostPort,
  integerInRange,
  joined,
  managerAddresses,
  PRIVILEGES,
  privileges,
  timeoutSeconds,
} from "./flag-values.js";
import { DEFAULT_MANAGER_USER } from "./manager/manager-user.js";
import type { StartFlags } from "./node/start-plan.js";
import type { NodeSettings } from "./state/membership.js";
import {
  addRestoreFlags,
  type RestoreFlags,
  readRestoreFlags,
  type TargetRestoreFlags,
} from "./state/restore-options.js";

export interface ContainerSettings {
  /** The socket of the Docker Engine; undefined when the node runs no containers. */
  readonly engineSocket: string | undefined;
  /** The privileges that containers may have beyond Docker's defaults. */
  readonly allowed: readonly Privilege[];
  /** Whether the node refuses tasks that have access to its host. */
  readonly noHostAccess?: boolean;
  readonly credentialHelpers?: readonly CredentialHelper[];
  /** When unused images are removed; by default {@link DEFAULT_IMAGE_THRESHOLDS}. */
  readonly imageThresholds?: ImageThresholds;
  /** The sockets of the Docker Engine API for containers; undefined on a node that does not serve it. */
  readonly apiSockets?: TaskSockets | undefined;
}

/** The flags as given on the command line. What is not given comes from the state directory, or has a default. */
export interface RunFlags {
  readonly stateDir: string;
  readonly logLevel: LogLevel;
  readonly start: StartFlags;
  readonly addresses: RequestedAddresses;
  readonly addressPools: readonly string[];
  /** The prefix length of the subnets that networks get; 0 for the default. */
  readonly addressPoolMaskLength: number;
  /** The user that the manager runs as; undefined for the default one, where that user exists. */
  readonly managerUser: string | undefined;
  /** The systemd unit that runs the manager; undefined when the daemon starts the manager itself. */
  readonly managerUnit: string | undefined;
  readonly loadBalancer: LoadBalancerSetting;
  readonly packetFilter: PacketFilterSetting;
  readonly timeouts?: ConntrackTimeouts;
  readonly noGossip?: boolean;
  readonly noDirectPath?: boolean;
  readonly containers: ContainerSettings;
  /** The address on which metrics are served; undefined when none are. */
  readonly metrics: { readonly host: string; readonly port: number } | undefined;
  readonly engineApi: EngineApiFlags;
  /** Undefined when the dashboard is not served. */
  readonly dashboard?: DashboardFlags | undefined;
  readonly heartbeatPeriodMs: number;
  readonly election: ElectionFlags;
}

/** Whether and where the node serves the Docker Engine API. */
export interface EngineApiFlags {
  readonly isOn: boolean;
  /** The TCP address beside the unix socket; undefined for none. */
  readonly address: { readonly host: string; readonly port: number } | undefined;
}

export interface DashboardFlags {
  readonly address: { readonly host: string; readonly port: number };
  /** The operator's own certificate; undefined for a self-signed one. */
  readonly files: { readonly certificateFile: string; readonly keyFile: string } | undefined;
  /** The host names that are accepted beside those of the certificate. */
  readonly names: readonly string[];
}

/** Settings of the managers' elections. Absent ones have the manager's own defaults. */
export interface ElectionFlags {
  readonly tickMs?: number;
  readonly electionTicks?: number;
  readonly heartbeatTicks?: number;
}

export interface ImportFlags {
  readonly dockerState: string;
  /** The file with the unlock key; "-" for standard input, undefined to ask. */
  readonly unlockKeyFile: string | undefined;
  readonly addresses: RequestedAddresses;
  /** The socket of this host's Docker Engine; undefined for a host without one. */
  readonly engineSocket: string | undefined;
}

export type DaemonCommand =
  | { readonly kind: "run"; readonly flags: RunFlags }
  | { readonly kind: "leave"; readonly stateDir: string; readonly force: boolean }
  | { readonly kind: "restore"; readonly stateDir: string; readonly restoring: RestoreFlags }
  | { readonly kind: "restore-target"; readonly stateDir: string; readonly restoring: TargetRestoreFlags }
  | { readonly kind: "import"; readonly stateDir: string; readonly importing: ImportFlags }
  | { readonly kind: "engine-setup"; readonly stateDir: string; readonly setup: EngineSetup };

const DEFAULT_STATE_DIR = "/var/lib/swarmd";
const STATE_DIR_HELP = "State directory";
const THRESHOLD_GAP = DEFAULT_IMAGE_THRESHOLDS.highPercent - DEFAULT_IMAGE_THRESHOLDS.lowPercent;

type Flags = Readonly<Record<string, unknown>>;

/** Reads the command line. Exits with a message of one line when it is not valid, and for --help and --version. */
export function readCommandLine(argv: readonly string[]): DaemonCommand {
  let command: DaemonCommand | undefined;
  daemonProgram((read) => {
    command = read;
  }).parse([...argv], { from: "user" });
  if (!command) throw new Error("no command was read");
  return command;
}

/** Defines the commands and flags. @param accept called with the command when a command line is parsed */
export function daemonProgram(accept: (command: DaemonCommand) => void): Command {
  const program = new WrappingCommand("tswarmd")
    .description(
      'Run a tswarm node: its tasks, its networks and, on a manager node, the manager. A new node waits for "tsctl init" or "tsctl join", and keeps its cluster membership and addresses in the state directory across restarts.',
    )
    .version(version(), "--version", "Print the version and exit")
    .helpOption("-h, --help", "Show help")
    .option("-d, --state-dir <dir>", STATE_DIR_HELP, DEFAULT_STATE_DIR)
    .addOption(new Option("-l, --log-level <level>", "Log level").choices(LOG_LEVELS).default(DEFAULT_LOG_LEVEL))
    .option(
      "--listen-control-api <socket>",
      `Unix socket of the manager's control API (default: ${DEFAULT_CONTROL_SOCKET})`,
    )
    .option("--hostname <name>", "Node name in the cluster (default: the host name)")
    .option("--init", "Initialize a cluster with this node as its first manager, unless it is already in one")
    .option(
      "--join-addr <host:port,...>",
      "Join a cluster through any of these managers, unless the node is already in one (repeatable)",
      joined(managerAddresses),
    )
    .option("--join-token-file <file>", "File with the join token for --join-addr, which determines the node's role")
    .option(
      "--force-new-cluster",
      "Recover from a permanent loss of quorum: restart the cluster from this manager's state, with no other managers",
    )
    .option(
      "--listen-addr <address:port>",
      `Address or interface on which a manager listens for other nodes (default: ${DEFAULT_LISTEN})`,
      hostPort,
    )
    .option(
      "--advertise-addr <address:port>",
      "Address or interface advertised to other nodes (default: the host's only address, or the one on the route to the managers)",
      hostPort,
    )
    .option(
      "--data-path-addr <address>",
      "Address or interface for overlay network traffic (default: the advertised address)",
    )
    .option(
      "--data-path-port <port>",
      `UDP port for overlay network traffic, 1024-49151; with --init (default: ${DEFAULT_DATA_PATH_PORT})`,
      integerInRange(1024, 49151),
    )
    .option(
      "--default-addr-pool <subnet,...>",
      "Address pools for the subnets of networks; with --init (repeatable; default: a part of 10.0.0.0/8)",
      joined((text) => text.split(",")),
    )
    .option(
      "--default-addr-pool-mask-length <bits>",
      "Prefix length of the subnets from --default-addr-pool (default: 24)",
      integerInRange(1, 32),
    )
    .option("--manager-user <user>", `User to run the manager as (default: ${DEFAULT_MANAGER_USER}, if it exists)`)
    .option("--manager-unit <unit>", "Run the manager in this systemd unit instead of a child process")
    .addOption(
      new Option("--load-balancer <driver>", "Load balancer of this node; auto follows the cluster's choice")
        .choices(["auto", "ipvs", "nftables"])
        .default("auto"),
    )
    .addOption(
      new Option("--packet-filter <back-end>", "Back end for packet-filter rules")
        .choices(["auto", "nftables", "iptables-nft", "iptables-legacy"])
        .default("auto"),
    )
    .option(
      "--conntrack-tcp-timeout <seconds>",
      "Time that conntrack and IPVS keep an idle TCP connection (default: 5 days)",
      timeoutSeconds,
    )
    .option(
      "--conntrack-half-closed-timeout <seconds>",
      `Time that conntrack and IPVS keep a TCP connection that one side has closed (default: ${HALF_CLOSED_SECONDS})`,
      timeoutSeconds,
    )
    .option(
      "--conntrack-udp-timeout <seconds>",
      "Time that conntrack and IPVS keep an idle UDP flow (default: 120 in conntrack, 300 in IPVS)",
      timeoutSeconds,
    )
    .option(
      "--no-direct-path",
      "Route every connection to a published port through the ingress network's namespace, and never directly to a task",
    )
    .option("--engine-socket <path>", 'Docker Engine socket, or "off" to run no containers', DEFAULT_ENGINE_SOCKET)
    .option(
      "--allow <privilege,...>",
      `Privileges that containers may request beyond Docker's defaults: ${PRIVILEGES.join(", ")} (repeatable)`,
      joined(privileges),
    )
    .option("--no-gossip", "Turn off gossip, so that another program can use port 7946; tunnels are still probed")
    .option("--no-host-access", "Refuse processes, bind mounts and other task settings that give access to this host")
    .option(
      "--credential-helper <scope=name>",
      "Get logins for a registry, or a path in it, from docker-credential-NAME; every service may then pull from there (repeatable)",
      credentialHelpers,
    )
    .option(
      "--image-gc-high-threshold <percent>",
      "Disk usage at which unused images pulled by tswarm are removed; 100 disables removal",
      integerInRange(0, 100),
      DEFAULT_IMAGE_THRESHOLDS.highPercent,
    )
    .option(
      "--image-gc-low-threshold <percent>",
      `Disk usage at which image removal stops (default: ${THRESHOLD_GAP} below the high threshold, at most ${DEFAULT_IMAGE_THRESHOLDS.lowPercent})`,
      integerInRange(0, 100),
    )
    .option(
      "--metrics-addr <address:port>",
      "Serve Prometheus metrics at /metrics without authentication, e.g. on 127.0.0.1:9323",
      addressAndPort,
    )
    .option("--no-docker-api", "Do not serve the Docker Engine API on docker.sock")
    .option(
      "--docker-api-addr <address:port>",
      "Also serve the Docker Engine API over TLS to clients with a certificate of the cluster, e.g. on 0.0.0.0:2376",
      addressAndPort,
    )
    .option(
      "--dashboard-addr <address:port>",
      'Serve the web dashboard over TLS to holders of a "tsctl dashboard token", e.g. on 0.0.0.0:9443; works while the node is a manager',
      addressAndPort,
    )
    .option("--dashboard-cert <file>", "TLS certificate of the dashboard, with its chain (default: self-signed)")
    .option("--dashboard-key <file>", "Private key for --dashboard-cert")
    .option(
      "--dashboard-name <name,...>",
      "Host names that the dashboard accepts, in addition to those in its certificate (repeatable)",
      joined(hostNames),
    )
    .option("--heartbeat-period <seconds>", "Interval between the heartbeats of nodes", heartbeatSeconds, 5)
    .option(
      "--raft-tick-ms <ms>",
      "Length of a Raft tick; must be the same on all managers",
      integerInRange(10, 10_000),
    )
    .option("--heartbeat-tick <ticks>", "Raft ticks between the leader's heartbeats", integerInRange(1, 100))
    .option("--election-tick <ticks>", "Raft ticks without a heartbeat before a new election", integerInRange(2, 1000))
    .action((flags: Flags) => {
      const { highPercent, lowPercent } = imageThresholds(flags);
      if (lowPercent > highPercent) {
        program.error(
          `error: --image-gc-low-threshold (${lowPercent}) must not exceed --image-gc-high-threshold (${highPercent})`,
        );
      }
      const opening = flags.allow ? "--allow" : flags.dockerApiAddr && "--docker-api-addr";
      if (flags.hostAccess === false && opening) {
        program.error(
          `error: --no-host-access conflicts with ${opening}, which gives access to the host; remove one of the two flags`,
        );
      }
      const problem = dashboardProblem(flags);
      if (problem) program.error(`error: ${problem}`);
      accept({ kind: "run", flags: readRunFlags(flags) });
    });
  program
    .command("leave")
    .description("Leave the cluster while the daemon is stopped: stop this node's tasks and remove its networks")
    .option("-d, --state-dir <dir>", STATE_DIR_HELP, DEFAULT_STATE_DIR)
    .option("-f, --force", "Leave even if this node is still a Raft member")
    .action((flags: Flags, self: Command) => {
      accept({ kind: "leave", stateDir: stateDirOf(self, program), force: flags.force === true });
    });
  const restore = program
    .command("restore")
    .argument("[backup]", 'File written by "tsctl backup"')
    .description("Restore a manager from a backup file or a backup target into an unused state directory")
    .option("-d, --state-dir <dir>", STATE_DIR_HELP, DEFAULT_STATE_DIR)
    .action((backup: string | undefined, flags: Flags, self: Command) => {
      const restoring = readRestoreFlags(self, backup, requestedAddresses({ ...program.opts(), ...flags }));
      const stateDir = stateDirOf(self, program);
      if ("backup" in restoring) accept({ kind: "restore", stateDir, restoring });
      else accept({ kind: "restore-target", stateDir, restoring });
    });
  addRestoreFlags(restore);
  program
    .command("import")
    .description("Import a Docker swarm from the swarm folder of a manager; this host becomes its only manager")
    .requiredOption("--docker-state <dir>", "Copy or backup of /var/lib/docker/swarm; it is only read")
    .option("-d, --state-dir <dir>", STATE_DIR_HELP, DEFAULT_STATE_DIR)
    .option(
      "--unlock-key-file <file>",
      "File with the unlock key of a swarm with autolock, or '-' for standard input (default: ask)",
    )
    .option("--listen-addr <address:port>", "Address or interface to listen on (default: Docker's)", hostPort)
    .option("--advertise-addr <address:port>", "Address or interface to advertise (default: Docker's)", hostPort)
    .option("--data-path-addr <address>", "Address or interface for overlay network traffic (default: Docker's)")
    .option(
      "--engine-socket <path>",
      'Socket of the Docker Engine, which must not be in a swarm, or "off"',
      DEFAULT_ENGINE_SOCKET,
    )
    .action((_: Flags, self: Command) => {
      const names = self.options.map((option) => option.attributeName());
      const flags = Object.fromEntries(names.map((name) => [name, flagOf(name, self, program)]));
      const importing = {
        dockerState: resolve(String(flags.dockerState)),
        unlockKeyFile: flags.unlockKeyFile as string | undefined,
        addresses: requestedAddresses(flags),
        engineSocket: engineSocketOf(flags),
      };
      accept({ kind: "import", stateDir: stateDirOf(self, program), importing });
    });
  program
    .command("engine-setup")
    .description(
      "Register the OCI runtime tswarm with Docker Engine, without restarting it; required to run containers",
    )
    .option("-d, --state-dir <dir>", STATE_DIR_HELP, DEFAULT_STATE_DIR)
    .option(
      "--config-file <file>",
      `Docker Engine configuration file (default: that of the running engine, or ${DEFAULT_ENGINE_CONFIG})`,
    )
    .option("--pid-file <file>", "Docker Engine PID file, to choose one of several engines")
    .option("--if-installed", "Do nothing if Docker Engine is not installed")
    .option("--remove", "Unregister the runtime")
    .addOption(
      new Option(
        "--allow-loopback",
        "Only add 127.0.0.0/8 to insecure-registries, which the cluster's images need if that list is set",
      ).conflicts(["remove", "ifInstalled"]),
    )
    .action((flags: Flags, self: Command) => {
      accept({
        kind: "engine-setup",
        stateDir: stateDirOf(self, program),
        setup: {
          configFile: flags.configFile === undefined ? undefined : resolve(String(flags.configFile)),
          pidFile: flags.pidFile === undefined ? undefined : resolve(String(flags.pidFile)),
          onlyIfInstalled: flags.ifInstalled === true,
          isRemoval: flags.remove === true,
          allowsLoopback: flags.allowLoopback === true,
        },
      });
    });
  return program.enablePositionalOptions();
}

/** Returns the value of a flag that may also be given before the subcommand. */
function flagOf(name: string, command: Command, program: Command): unknown {
  return (command.getOptionValueSource(name) === "cli" ? command : program).getOptionValue(name);
}

function stateDirOf(command: Command, program: Command): string {
  return resolve(String(flagOf("stateDir", command, program)));
}

function requestedAddresses(flags: Flags): RequestedAddresses {
  return withoutAbsent<RequestedAddresses>({
    listen: flags.listenAddr,
    advertise: flags.advertiseAddr,
    dataPath: flags.dataPathAddr,
  });
}

function engineSocketOf(flags: Flags): string | undefined {
  return flags.engineSocket === "off" ? undefined : resolve(String(flags.engineSocket));
}

function readRunFlags(flags: Flags): RunFlags {
  return {
    stateDir: resolve(String(flags.stateDir)),
    logLevel: flags.logLevel as LogLevel,
    start: {
      init: flags.init === true,
      joinAddresses: (flags.joinAddr as readonly string[] | undefined) ?? [],
      joinTokenFile: flags.joinTokenFile as string | undefined,
      forceNewCluster: flags.forceNewCluster === true,
      settings: withoutAbsent<NodeSettings>({
        hostname: flags.hostname,
        controlSocket: flags.listenControlApi === undefined ? undefined : resolve(String(flags.listenControlApi)),
        dataPathPort: flags.dataPathPort,
      }),
    },
    addresses: requestedAddresses(flags),
    addressPools: (flags.defaultAddrPool as readonly string[] | undefined) ?? [],
    addressPoolMaskLength: (flags.defaultAddrPoolMaskLength as number | undefined) ?? 0,
    managerUser: flags.managerUser as string | undefined,
    managerUnit: flags.managerUnit as string | undefined,
    loadBalancer: flags.loadBalancer as LoadBalancerSetting,
    packetFilter: flags.packetFilter as PacketFilterSetting,
    timeouts: withoutAbsent<ConntrackTimeouts>({
      tcpS: flags.conntrackTcpTimeout,
      tcpFinS: flags.conntrackHalfClosedTimeout,
      udpS: flags.conntrackUdpTimeout,
    }),
    containers: {
      engineSocket: engineSocketOf(flags),
      allowed: (flags.allow as readonly Privilege[] | undefined) ?? [],
      noHostAccess: flags.hostAccess === false,
      imageThresholds: imageThresholds(flags),
      ...(flags.credentialHelper ? { credentialHelpers: flags.credentialHelper as readonly CredentialHelper[] } : {}),
    },
    noGossip: flags.gossip === false,
    noDirectPath: flags.directPath === false,
    metrics: flags.metricsAddr as RunFlags["metrics"],
    engineApi: {
      isOn: flags.dockerApi !== false,
      address: flags.dockerApiAddr as EngineApiFlags["address"],
    },
    dashboard: dashboardFlags(flags),
    heartbeatPeriodMs: Number(flags.heartbeatPeriod) * 1000,
    election: withoutAbsent<ElectionFlags>({
      tickMs: flags.raftTickMs,
      electionTicks: flags.electionTick,
      heartbeatTicks: flags.heartbeatTick,
    }),
  };
}

function dashboardProblem({ dashboardAddr, dashboardCert, dashboardKey, dashboardName }: Flags): string | undefined {
  if ((dashboardCert === undefined) !== (dashboardKey === undefined)) {
    return "--dashboard-cert and --dashboard-key must be given together";
  }
  if (dashboardAddr || (dashboardCert === undefined && !dashboardName)) return undefined;
  return `${dashboardName ? "--dashboard-name" : "--dashboard-cert"} requires --dashboard-addr`;
}

function dashboardFlags({
  dashboardAddr,
  dashboardCert,
  dashboardKey,
  dashboardName,
}: Flags): DashboardFlags | undefined {
  if (!dashboardAddr) return undefined;
  const files = { certificateFile: resolve(String(dashboardCert)), keyFile: resolve(String(dashboardKey)) };
  return {
    address: dashboardAddr as DashboardFlags["address"],
    files: dashboardCert === undefined ? undefined : files,
    names: (dashboardName as readonly string[] | undefined) ?? [],
  };
}

function imageThresholds(flags: Flags): ImageThresholds {
  const highPercent = Number(flags.imageGcHighThreshold);
  const low = Math.max(0, Math.min(highPercent - THRESHOLD_GAP, DEFAULT_IMAGE_THRESHOLDS.lowPercent));
  return { highPercent, lowPercent: (flags.imageGcLowThreshold as number | undefined) ?? low };
}

/** Drops the values that are undefined. The others have the right type, since flags are checked when they are parsed. */
export function withoutAbsent<T extends object>(values: { readonly [K in keyof T]: unknown }): T {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)) as T;
}

/** The version of the package that this file belongs to. */
export function version(): string {
  return packageVersion();
}
