/**
 * This program runs a manager as a process of its own. It prints `ready control=SOCKET remote=ADDRESS` on standard output once its servers answer,
 * with ` state=locked` in place of the address while it waits for its unlock key; it logs to standard error. It exits on SIGTERM or SIGINT, when
 * standard input is a pipe that closes (its parent has exited), when the file of --while-exists is removed, with status 1 when it cannot continue,
 * and with status 3 when it was removed from the cluster.
 */

import { existsSync, fstatSync, readFileSync, rmSync } from "node:fs";
import { parseArgs } from "node:util";
import { logVerbosity, setLogVerbosity } from "@grpc/grpc-js";
import type { Notifier } from "../../native-bindings/service-notifier.js";
import { InitClusterRequest } from "../api/generated/tswarm/v1/node.js";
import { useSmallBufferPool } from "../async/buffer-pool.js";
import { optimizeOnlyHotCode } from "../async/optimizer.js";
import { readLogLevel } from "../log/level.js";
import { captureStrayOutput, isJournal, type Log, logTo } from "../log/log.js";
import { stackOf } from "../log/stack-trace.js";
import { DEFAULT_DATA_PATH_PORT } from "../model/network/data-path.js";
import { DEFAULT_SETTINGS } from "../raft/node/settings.js";
import { portOf } from "./address.js";
import { Manager } from "./manager.js";
import { ManagerStartError } from "./manager-error.js";
import { DEFAULT_HEARTBEAT_MS, type ManagerOptions } from "./manager-options.js";
import { issueThroughDaemon } from "./member/own-renewal.js";

const FLAGS = {
  "state-dir": { type: "string" },
  "listen-control-api": { type: "string" },
  "listen-remote-api": { type: "string" },
  "advertise-remote-api": { type: "string" },
  "node-id": { type: "string" },
  "data-path-port": { type: "string" },
  "heartbeat-period-ms": { type: "string" },
  "support-socket": { type: "string" },
  "while-exists": { type: "string" },
  bootstrap: { type: "string" },
  join: { type: "string" },
  "force-new-cluster": { type: "boolean" },
  "tick-ms": { type: "string" },
  "election-ticks": { type: "string" },
  "heartbeat-ticks": { type: "string" },
} as const;

const journal = isJournal(process.stderr.fd);
/** A daemon that has started this process reads its lines, and adds the time and the priority itself. */
const sink = logTo(process.stderr, { part: journal ? "manager" : undefined, isJournal: journal });
const { log, setLevel, end: endLog } = sink;

/** The exit status after removal from the cluster. It differs from that of a failure, so that a supervisor can tell them apart. */
const STATUS_REMOVED = 3;
/** How often the daemon's files are checked. Once a second is cheap, and stops the manager promptly. */
const POLL_INTERVAL_MS = 1000;
const { tickMs: TICK_MS, electionTicks: ELECTION_TICKS, heartbeatTicks: HEARTBEAT_TICKS } = DEFAULT_SETTINGS;

interface Command {
  readonly manager: ManagerOptions;
  /** The manager runs only while this file exists. */
  readonly whileExists: string | undefined;
}

function readCommand(argv: readonly string[]): Command {
  const { values } = parseFlags(argv);
  const required = (flag: "state-dir" | "listen-control-api" | "node-id") => {
    const value = values[flag];
    if (value === undefined || value === "")
      throw new ManagerStartError(
        `--${flag} is required; tswarmd starts this program with all its flags, so start tswarmd instead`,
      );
    return value;
  };
  const nodeId = required("node-id");
  if (!/^[0-9a-z]{25}$/.test(nodeId))
    throw new ManagerStartError(`--node-id: "${nodeId}" is not a valid node ID (25 characters of 0-9 a-z)`);
  const remoteAddress = values["listen-remote-api"];
  const advertiseAddress = values["advertise-remote-api"];
  const join = readAddresses(values.join);
  const forceNewCluster = values["force-new-cluster"] ?? false;
  if (forceNewCluster && join.length > 0) {
    throw new ManagerStartError("--force-new-cluster cannot be used with --join");
  }
  const raft = {
    tickMs: parseInteger(values["tick-ms"], "tick-ms", TICK_MS, 60_000),
    electionTicks: parseInteger(values["election-ticks"], "election-ticks", ELECTION_TICKS, 1000),
    heartbeatTicks: parseInteger(values["heartbeat-ticks"], "heartbeat-ticks", HEARTBEAT_TICKS, 1000),
  };
  if (raft.electionTicks <= raft.heartbeatTicks) {
    throw new ManagerStartError(
      `--election-ticks (${raft.electionTicks}) must be greater than --heartbeat-ticks (${raft.heartbeatTicks}); the defaults are ${ELECTION_TICKS} and ${HEARTBEAT_TICKS}`,
    );
  }
  const support = values["support-socket"];
  const bootstrap = values.bootstrap === undefined ? undefined : readBootstrap(values.bootstrap);
  if (bootstrap && (join.length > 0 || forceNewCluster)) {
    throw new ManagerStartError("--bootstrap cannot be used with --join or --force-new-cluster");
  }
  const manager = {
    stateDir: required("state-dir"),
    controlSocket: required("listen-control-api"),
    nodeId,
    ...(remoteAddress === undefined ? {} : { remoteAddress }),
    ...(advertiseAddress === undefined ? {} : { advertiseAddress }),
    dataPathPort: parseInteger(values["data-path-port"], "data-path-port", DEFAULT_DATA_PATH_PORT, 65_535),
    heartbeatPeriodMs: parseInteger(
      values["heartbeat-period-ms"],
      "heartbeat-period-ms",
      DEFAULT_HEARTBEAT_MS,
      3_600_000,
    ),
    ...(bootstrap ? { bootstrap } : {}),
    ...(support ? { supportSocket: support, issue: (csrPem: string) => issueThroughDaemon(support, csrPem) } : {}),
    join,
    forceNewCluster,
    raft,
    log,
  };
  return { manager, whileExists: values["while-exists"] };
}

/** Reads the request from the daemon's file. The file may contain a root's key, so it is removed once it was read. */
function readBootstrap(path: string): InitClusterRequest {
  try {
    const bytes = readFileSync(path);
    rmSync(path);
    return InitClusterRequest.decode(bytes);
  } catch (error) {
    throw new ManagerStartError(`--bootstrap: ${(error as Error).message}`);
  }
}

/** Parses "HOST:PORT[,HOST:PORT…]". */
function readAddresses(text: string | undefined): readonly string[] {
  const addresses = (text ?? "").split(",").filter((address) => address !== "");
  for (const address of addresses) {
    const port = portOf(address);
    if (!/^[^:]+:\d+$|^\[[^\]]+\]:\d+$/.test(address) || port < 1 || port > 65_535) {
      throw new ManagerStartError(`--join: "${address}" is not HOST:PORT`);
    }
  }
  return addresses;
}

function parseFlags(argv: readonly string[]) {
  try {
    return parseArgs({ args: [...argv], options: FLAGS, strict: true });
  } catch (error) {
    throw new ManagerStartError((error as Error).message);
  }
}

function parseInteger(text: string | undefined, flag: string, absent: number, max: number): number {
  if (text === undefined) return absent;
  const value = Number(text);
  if (!Number.isInteger(value) || value < 1 || value > max) {
    throw new ManagerStartError(`--${flag}: "${text}" must be between 1 and ${max}`);
  }
  return value;
}

function onParentGone(action: () => void): void {
  const stdin = fstatSync(0);
  if (!stdin.isFIFO() && !stdin.isSocket()) return;
  process.stdin.on("end", action).on("error", action).on("close", action).resume();
}

/**
 * Returns the notifier when systemd has started this process. Only then are native bindings loaded, because Node cannot send a datagram to a unix
 * socket.
 */
async function systemdOf(log: Log): Promise<Notifier | undefined> {
  if (!process.env.NOTIFY_SOCKET) return undefined;
  const { notifier } = await import("../../native-bindings/service-notifier.js");
  return notifier(process.env, log);
}

/**
 * Follows the files through which a daemon controls a manager that is not its child: the log level, and the file of --while-exists, whose
 * removal calls `stop`.
 * @returns a function that ends the checks
 */
function followDaemon(stateDir: string, whileExists: string | undefined, stop: () => void): () => void {
  if (whileExists === undefined) return () => {};
  const timer = setInterval(() => {
    setLevel(readLogLevel(stateDir));
    if (!existsSync(whileExists)) stop();
  }, POLL_INTERVAL_MS);
  return () => clearInterval(timer);
}

let hasStarted = false;

async function main(): Promise<void> {
  const { manager: options, whileExists } = readCommand(process.argv.slice(2));
  optimizeOnlyHotCode();
  useSmallBufferPool();
  setLevel(readLogLevel(options.stateDir));
  captureStrayOutput(log, fail);
  const systemd = await systemdOf(options.log);
  if (systemd) (await import("../../native-bindings/free-memory.js")).returnFreeMemoryRegularly();
  // gRPC's own log is off, because its errors reach this program anyway.
  setLogVerbosity(logVerbosity.NONE);
  let isEnding = false;
  const end = (line: string | undefined, status: number) => {
    if (isEnding) return;
    isEnding = true;
    systemd?.stopping();
    stopPolling();
    // Without this file, the service manager does not start this program again.
    if (status === STATUS_REMOVED && whileExists) rmSync(whileExists, { force: true });
    if (line !== undefined) options.log(journal ? line : `tswarm-manager: ${line}`, "err");
    manager.stop().then(() => {
      endLog();
      process.exit(status);
    }, fail);
  };
  const manager: Manager = new Manager({
    ...options,
    onRemoved: () => end("this manager was removed from the cluster", STATUS_REMOVED),
    onFailure: (error) => end(textOf(error), 1),
  });
  const stop = () => end(undefined, 0);
  process.on("SIGTERM", stop);
  process.on("SIGINT", stop);
  onParentGone(stop);
  const stopPolling = followDaemon(options.stateDir, whileExists, stop);
  try {
    await manager.start();
  } catch (error) {
    // A stop in the middle of the start is not a failure.
    if (!isEnding) fail(error);
  }
  if (isEnding) return;
  hasStarted = true;
  const host = options.remoteAddress?.slice(0, options.remoteAddress.lastIndexOf(":"));
  const remote = manager.remotePort === undefined ? "" : ` remote=${host}:${manager.remotePort}`;
  const state = manager.phase === "locked" ? " state=locked" : "";
  systemd?.ready(manager.phase === "locked" ? "locked: waiting for the unlock key" : "manager started");
  process.stdout.write(`ready control=${options.controlSocket}${remote}${state}\n`);
}

function textOf(error: unknown): string {
  if (error instanceof ManagerStartError) return error.message;
  const restart = hasStarted ? ", and tswarmd or systemd restarts the manager" : "";
  return `an internal error has stopped the manager; tasks keep running${restart}; please report the error with this trace: ${stackOf(error)}`;
}

function fail(error: unknown): never {
  log(journal ? textOf(error) : `tswarm-manager: ${textOf(error)}`, "err");
  endLog();
  process.exit(1);
}

main().catch(fail);
