/** Reads and checks the command line of `tswarmd`. */
import { readFileSync } from "node:fs";
import { hostname } from "node:os";
import { resolve } from "node:path";
import { Command, Option } from "commander";
import { DEFAULT_IMAGE_THRESHOLDS, type ImageThresholds } from "../agent/images/thresholds.js";
import type { LoadBalancerSetting, PacketFilterSetting } from "../agent/network/data-plane/data-plane-protocol.js";
import { DEFAULT_DATA_PATH_PORT } from "../model/data-path.js";
import type { Privilege } from "../model/labels/spec-labels.js";
import { DEFAULT_CONTROL_SOCKET, type TaskSockets } from "../model/local-sockets.js";
import { DEFAULT_LISTEN, type RequestedAddresses } from "./addresses/choose.js";
import {
  DEFAULT_ENGINE_CONFIG,
  DEFAULT_ENGINE_PID_FILE,
  DEFAULT_ENGINE_SOCKET,
  type EngineSetup,
} from "./engine-setup.js";
import {
  addressAndPort,
  heartbeatSeconds,
  hostPort,
  integerInRange,
  managerAddresses,
  PRIVILEGES,
  privileges,
} from "./flag-values.js";
import { DEFAULT_MANAGER_USER } from "./manager/manager-user.js";
import type { StartFlags } from "./node/start-plan.js";
import type { NodeSettings } from "./state/membership.js";
import type { RestoreFlags } from "./state/restore.js";

export interface ContainerSettings {
  /** The socket of the Docker Engine; undefined when the node runs no containers. */
  readonly engineSocket: string | undefined;
  /** The privileges that containers may have beyond Docker's defaults. */
  readonly allowed: readonly Privilege[];
  /** When unused images are removed; by default {@link DEFAULT_IMAGE_THRESHOLDS}. */
  readonly imageThresholds?: ImageThresholds;
  /** The sockets of the Docker Engine API for containers; undefined on a node that does not serve it. */
  readonly apiSockets?: TaskSockets | undefined;
}

/** The flags as given on the command line. What is not given comes from the state folder, or has a default. */
export interface RunFlags {
  readonly stateDir: string;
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
  readonly containers: ContainerSettings;
  /** The address on which metrics are served; undefined when none are. */
  readonly metrics: { readonly host: string; readonly port: number } | undefined;
  readonly engineApi: EngineApiFlags;
  readonly heartbeatPeriodMs: number;
  readonly election: ElectionFlags;
}

/** Whether and where the node serves the Docker Engine API. */
export interface EngineApiFlags {
  readonly isOn: boolean;
  /** The TCP address beside the unix socket; undefined for none. */
  readonly address: { readonly host: string; readonly port: number } | undefined;
}

/** Settings of the managers' elections. Absent ones have the manager's own defaults. */
export interface ElectionFlags {
  readonly tickMs?: number;
  readonly electionTicks?: number;
  readonly heartbeatTicks?: number;
}

export type DaemonCommand =
  | { readonly kind: "run"; readonly flags: RunFlags }
  | { readonly kind: "leave"; readonly stateDir: string; readonly force: boolean }
  | { readonly kind: "restore"; readonly stateDir: string; readonly restoring: RestoreFlags }
  | { readonly kind: "engine-setup"; readonly stateDir: string; readonly setup: EngineSetup };

const DEFAULT_STATE_DIR = "/var/lib/swarmd";
const THRESHOLD_GAP = DEFAULT_IMAGE_THRESHOLDS.highPercent - DEFAULT_IMAGE_THRESHOLDS.lowPercent;

type Flags = Readonly<Record<string, unknown>>;

/** Reads the command line. Exits with a message of one line when it is not valid, and for --help and --version. */
export function readCommandLine(argv: readonly string[]): DaemonCommand {
  let command: DaemonCommand | undefined;
  const program = new Command("tswarmd")
    .description(
      'The daemon of a tswarm node: runs tasks, keeps the kernel\'s networks as the cluster wants them and, on a manager, starts the manager. It waits for "tsctl init" or "tsctl join"; what a node is told at first it keeps in its state folder: after a restart it needs no flags.',
    )
    .version(version(), "--version")
    .option("-d, --state-dir <dir>", "where the node keeps what must outlive it", DEFAULT_STATE_DIR)
    .option(
      "--listen-control-api <socket>",
      `unix socket of the manager's API for tsctl (default ${DEFAULT_CONTROL_SOCKET})`,
    )
    .option("--hostname <name>", `the node's name in the cluster (default ${hostname()})`)
    .option("--init", "begin a cluster with this node as its first manager, unless it is in one", false)
    .option(
      "--join-addr <host:port,...>",
      "join the cluster of these managers, one is enough, unless the node is in one",
      managerAddresses,
    )
    .option("--join-token-file <file>", "with --join-addr: a file with the join token, which says the node's role")
    .option(
      "--force-new-cluster",
      "begin the cluster anew from what this manager's log holds, with it as the only manager: when most managers are lost for good",
      false,
    )
    .option(
      "--listen-addr <address:port>",
      `where a manager listens for nodes and managers; an interface's name will do (default ${DEFAULT_LISTEN})`,
      hostPort,
    )
    .option(
      "--advertise-addr <address:port>",
      "where others reach this node; an interface's name will do (default: the only address, or the one that leads to the managers)",
      hostPort,
    )
    .option(
      "--data-path-addr <address>",
      "the address of this node that carries the overlays; an interface's name will do (default: the one that others reach it at)",
    )
    .option(
      "--data-path-port <port>",
      `with --init: UDP port of the overlays, 1024-49151 (default ${DEFAULT_DATA_PATH_PORT})`,
      integerInRange(1024, 49151),
    )
    .option(
      "--default-addr-pool <subnet,...>",
      "with --init: what the subnets of networks are cut from (default 10.0.0.0/8)",
      (text: string) => text.split(","),
    )
    .option(
      "--default-addr-pool-mask-length <bits>",
      "with --default-addr-pool: length of the subnets' masks (default 24)",
      integerInRange(1, 32),
    )
    .option(
      "--manager-user <user>",
      `whom the manager's process runs as (default ${DEFAULT_MANAGER_USER}, where there is such a user)`,
    )
    .option("--manager-unit <unit>", "systemd runs the manager by this unit, while the node is to have one")
    .addOption(
      new Option("--load-balancer <driver>", "how services are balanced")
        .choices(["auto", "ipvs", "nftables"])
        .default("auto"),
    )
    .addOption(
      new Option("--packet-filter <back-end>", "how packet-filter rules are written")
        .choices(["auto", "nftables", "iptables-nft", "iptables-legacy"])
        .default("auto"),
    )
    .option(
      "--engine-socket <path>",
      'socket of the Docker Engine that runs containers; "off": this node runs none',
      DEFAULT_ENGINE_SOCKET,
    )
    .option(
      "--allow <right,...>",
      `what containers may have of this host beyond Docker's defaults: ${PRIVILEGES.join(", ")}`,
      privileges,
    )
    .option(
      "--image-gc-high-threshold <percent>",
      "disk usage at which unused images that tswarm has pulled are removed; 100: never",
      integerInRange(0, 100),
      DEFAULT_IMAGE_THRESHOLDS.highPercent,
    )
    .option(
      "--image-gc-low-threshold <percent>",
      `disk usage at which their removal ends (default: ${THRESHOLD_GAP} below the high threshold, at most ${DEFAULT_IMAGE_THRESHOLDS.lowPercent})`,
      integerInRange(0, 100),
    )
    .option(
      "--metrics-addr <address:port>",
      "serve figures for Prometheus at http://ADDRESS:PORT/metrics, to whoever reaches it, such as 127.0.0.1:9323 (default: none)",
      addressAndPort,
    )
    .option("--no-docker-api", "do not serve the Docker Engine API to docker and its like, on the socket docker.sock")
    .option(
      "--docker-api-addr <address:port>",
      "serve the Docker Engine API by TCP too, such as at 0.0.0.0:2376, to whoever has a client certificate of the cluster (default: by its socket alone)",
      addressAndPort,
    )
    .option("--heartbeat-period <seconds>", "how often nodes tell a manager that they live", heartbeatSeconds, 5)
    .option("--raft-tick-ms <ms>", "a tick of the managers' log, the same on all managers", integerInRange(10, 10_000))
    .option("--heartbeat-tick <ticks>", "ticks between two heartbeats of the leading manager", integerInRange(1, 100))
    .option(
      "--election-tick <ticks>",
      "ticks without a heartbeat before another manager takes over",
      integerInRange(2, 1000),
    )
    .action((flags: Flags) => {
      const { highPercent, lowPercent } = imageThresholds(flags);
      if (lowPercent > highPercent) {
        program.error(
          `error: --image-gc-low-threshold ${lowPercent} is above --image-gc-high-threshold ${highPercent}: lower the first, or raise the second`,
        );
      }
      command = { kind: "run", flags: readRunFlags(flags) };
    });
  program
    .command("leave")
    .description("end this node's tasks and remove all that the daemon made in the kernel; the daemon must not run")
    .option("-d, --state-dir <dir>", "the node's state folder", DEFAULT_STATE_DIR)
    .option("-f, --force", "also on a manager that the others still count on", false)
    .action((flags: Flags, self: Command) => {
      command = { kind: "leave", stateDir: stateDirOf(self, program), force: flags.force === true };
    });
  program
    .command("restore")
    .argument("<backup>", 'a file that "tsctl backup" has written')
    .description("bring a manager back from a backup, into a state folder without a node")
    .option("-d, --state-dir <dir>", "the node's state folder", DEFAULT_STATE_DIR)
    .option("--key-file <file>", "file with the key of the backup, - for standard input", "-")
    .action((backup: string, flags: Flags, self: Command) => {
      const restoring = { backup: resolve(backup), keyFile: String(flags.keyFile) };
      command = { kind: "restore", stateDir: stateDirOf(self, program), restoring };
    });
  program
    .command("engine-setup")
    .description(
      "make the OCI runtime tswarm known to this host's Docker Engine, which loads its configuration anew and goes on: without it this node runs no containers",
    )
    .option("-d, --state-dir <dir>", "the node's state folder", DEFAULT_STATE_DIR)
    .option("--config-file <file>", "the engine's configuration", DEFAULT_ENGINE_CONFIG)
    .option("--pid-file <file>", "the engine's pid file", DEFAULT_ENGINE_PID_FILE)
    .option("--remove", "take the runtime out of the configuration again", false)
    .action((flags: Flags, self: Command) => {
      command = {
        kind: "engine-setup",
        stateDir: stateDirOf(self, program),
        setup: {
          configFile: resolve(String(flags.configFile)),
          pidFile: resolve(String(flags.pidFile)),
          isRemoval: flags.remove === true,
        },
      };
    });
  program.enablePositionalOptions();
  program.parse([...argv], { from: "user" });
  if (!command) throw new Error("no command was read");
  return command;
}

/** Returns the state folder, whose flag may also be given before the subcommand. */
function stateDirOf(command: Command, program: Command): string {
  const own = command.getOptionValueSource("stateDir") === "cli" ? command : program;
  return resolve(String(own.opts().stateDir));
}

function readRunFlags(flags: Flags): RunFlags {
  return {
    stateDir: resolve(String(flags.stateDir)),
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
    addresses: withoutAbsent<RequestedAddresses>({
      listen: flags.listenAddr,
      advertise: flags.advertiseAddr,
      dataPath: flags.dataPathAddr,
    }),
    addressPools: (flags.defaultAddrPool as readonly string[] | undefined) ?? [],
    addressPoolMaskLength: (flags.defaultAddrPoolMaskLength as number | undefined) ?? 0,
    managerUser: flags.managerUser as string | undefined,
    managerUnit: flags.managerUnit as string | undefined,
    loadBalancer: flags.loadBalancer as LoadBalancerSetting,
    packetFilter: flags.packetFilter as PacketFilterSetting,
    containers: {
      engineSocket: flags.engineSocket === "off" ? undefined : resolve(String(flags.engineSocket)),
      allowed: (flags.allow as readonly Privilege[] | undefined) ?? [],
      imageThresholds: imageThresholds(flags),
    },
    metrics: flags.metricsAddr as RunFlags["metrics"],
    engineApi: {
      isOn: flags.dockerApi !== false,
      address: flags.dockerApiAddr as EngineApiFlags["address"],
    },
    heartbeatPeriodMs: Number(flags.heartbeatPeriod) * 1000,
    election: withoutAbsent<ElectionFlags>({
      tickMs: flags.raftTickMs,
      electionTicks: flags.electionTick,
      heartbeatTicks: flags.heartbeatTick,
    }),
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
  const file = new URL("../../../package.json", import.meta.url);
  return (JSON.parse(readFileSync(file, "utf8")) as { version: string }).version;
}
