/** `tswarmd`, the daemon of a node. */
import "./linux-only.js";
import { returnFreeMemoryRegularly } from "../../native-bindings/free-memory.js";
import { notifier } from "../../native-bindings/service-notifier.js";
import { isUnitProcess } from "../agent/daemon-unit.js";
import { announceRestart } from "../agent/session/restart-announcement.js";
import { useSmallBufferPool } from "../async/buffer-pool.js";
import { optimizeOnlyHotCode } from "../async/optimizer.js";
import { captureStrayOutput, isJournal, logTo } from "../log/log.js";
import { logLine } from "../log/log-line.js";
import { DEFAULT_CONTROL_SOCKET, localSockets } from "../model/nodes/local-sockets.js";
import { setUpEngine } from "./engine-setup.js";
import { localContainersService } from "./local-api/local-containers-service.js";
import { localMigrationService } from "./local-api/local-migration-service.js";
import { localInfoService, localNodeService } from "./local-api/local-node-service.js";
import { type LocalServer, serveGroup, serveLocally } from "./local-api/local-server.js";
import { localTasksServices } from "./local-api/local-tasks-service.js";
import { localImageNeedsService, localVolumeNeedsService } from "./local-api/local-volume-needs-service.js";
import { stopPackagedManager } from "./manager/manager-unit.js";
import { findManagerUser } from "./manager/manager-user.js";
import type { NodeContext } from "./manager/node-manager.js";
import { checkLeave, leaveCluster } from "./node/leave.js";
import { LocalNode } from "./node/local-node.js";
import { type RunFlags, readCommandLine } from "./options.js";
import { readMembership } from "./state/membership.js";
import { openStopped } from "./state/staging.js";
import { StateDirectory } from "./state/state-directory.js";

/** The shutdown timeout: longer than the manager's grace period of 5 s, and shorter than the systemd unit's TimeoutStopSec of 30 s. */
const STOP_TIMEOUT_MS = 10_000;
const journal = isJournal(process.stderr.fd);
const { log, setLevel, end: endLog } = logTo(process.stderr, { part: "tswarmd", isJournal: journal });
/** The manager applies the log level itself, so all its lines pass. */
const managerLog = logTo(process.stderr, { part: "manager", isJournal: journal });

/** Reports the error in one line and exits with status 1. */
function fail(error: unknown): never {
  const text = error instanceof Error ? error.message : String(error);
  if (journal) log(text, "err");
  else process.stderr.write(`tswarmd: ${logLine(text)}\n`);
  endLog();
  process.exit(1);
}

/** The restart goes on without an announcement, and then has the time of any daemon that stops. */
async function announce({ member }: LocalNode): Promise<void> {
  const agent = member?.agent;
  if (!agent) return;
  await announceRestart(() => agent.connectManager()).catch((error: unknown) =>
    log(`cannot announce the restart: ${(error as Error).message}`, "warning"),
  );
}

async function run(flags: RunFlags, state: StateDirectory): Promise<void> {
  optimizeOnlyHotCode();
  useSmallBufferPool();
  returnFreeMemoryRegularly();
  setLevel(flags.logLevel);
  captureStrayOutput(log, (trace) =>
    fail(
      `an internal error has stopped tswarmd; tasks keep running; if tswarmd runs as a systemd service, it is restarted automatically; please report the error with this trace: ${trace}`,
    ),
  );
  const systemd = notifier(process.env, log);
  const managerUser = findManagerUser(flags.managerUser, process.getuid!());
  const remembered = readMembership(state.path)?.settings.controlSocket;
  const sockets = localSockets(flags.start.settings.controlSocket ?? remembered ?? DEFAULT_CONTROL_SOCKET);
  const servers: LocalServer[] = [];
  const endServers = () => Promise.all(servers.map((server) => server.close()));
  let stopping = false;
  const stop = async (status: number, isRestart = false) => {
    if (stopping) return;
    stopping = true;
    systemd.stopping();
    if (isRestart) await announce(node);
    // A part that hangs must not keep the node from being restarted.
    setTimeout(() => process.exit(1), STOP_TIMEOUT_MS).unref();
    await endServers();
    await node.stop();
    state.unlock();
    endLog();
    managerLog.end();
    process.exit(status);
  };
  const context: NodeContext = {
    state,
    flags,
    sockets,
    managerUser,
    log,
    managerLog: (line) => managerLog.log(journal ? `manager: ${line}` : line),
    onFailure: (reason) => {
      log(reason, "err");
      stop(1).catch(fail);
    },
  };
  const node = new LocalNode(context);
  for (const signal of ["SIGTERM", "SIGINT", "SIGUSR2"] as const) {
    // SIGINT is the unit's RestartKillSignal.
    const isRestart = signal === "SIGUSR2" || (signal === "SIGINT" && isUnitProcess());
    process.on(signal, () => {
      log(`${signal}: stopping${isRestart ? " for a restart" : ""}; tasks keep running`);
      stop(0, isRestart).catch(fail);
    });
  }
  try {
    const services = [
      localNodeService(node, log),
      localMigrationService(node, log),
      localContainersService(() => node.attachments, log),
      localImageNeedsService(node, log),
      localVolumeNeedsService(node, log),
      ...localTasksServices(() => node.tasks, log),
    ];
    servers.push(await serveLocally(sockets.node, services, undefined, log));
    if (managerUser) servers.push(await serveGroup(sockets.info, localInfoService(node, log), managerUser.gid, log));
    if (flags.metrics) {
      const { daemonSources, serveMetrics } = await import("./metrics/serve.js");
      servers.push(await serveMetrics(flags.metrics, daemonSources(context, node)));
    }
    if (flags.engineApi.isOn) {
      const { serveEngineApi } = await import("./engine-api/serve.js");
      servers.push(await serveEngineApi(context));
    } else {
      const { removeUnserved } = await import("./engine-api/listening-socket.js");
      await removeUnserved(sockets.docker);
    }
    if (flags.dashboard) {
      const { serveDashboard } = await import("./dashboard/serve.js");
      servers.push(await serveDashboard(context, flags.dashboard));
    }
    await node.start();
  } catch (error) {
    // A signal arrived during the start and stopped it, which is not an error.
    if (stopping) return;
    await endServers();
    await node.stop();
    throw error;
  }
  const status = node.isMember
    ? "member of a cluster"
    : 'not part of a cluster: run "tsctl init" to create one or "tsctl join" to join one';
  if (!node.isMember) log(status);
  systemd.ready(status);
}

async function main(): Promise<void> {
  const command = readCommandLine(process.argv.slice(2));
  if (process.getuid?.() !== 0)
    throw new Error("the daemon must run as root, because it manages namespaces, links and packet filters");
  if (command.kind === "engine-setup") {
    process.stdout.write(`${await setUpEngine(command.stateDir, command.setup)}\n`);
    process.exit(0);
  }
  if (command.kind === "import") {
    const { runImport } = await import("./state/import-command.js");
    process.stdout.write(`${await runImport(command.stateDir, command.importing)}\n`);
    return;
  }
  if (command.kind === "restore-target") {
    const { restoreFromTarget } = await import("./state/target-restore.js");
    process.stdout.write(`${await restoreFromTarget(command.stateDir, command.restoring)}\n`);
    return;
  }
  const stateDir = command.kind === "run" ? command.flags.stateDir : command.stateDir;
  const state = command.kind === "restore" ? openStopped(stateDir) : StateDirectory.open(stateDir);
  try {
    if (command.kind === "run") await run(command.flags, state);
    else if (command.kind === "restore") {
      const { restore } = await import("./state/restore.js");
      process.stdout.write(`${await restore(state.path, command.restoring)}\n`);
      state.unlock();
    } else {
      const membership = readMembership(state.path);
      if (!command.force) checkLeave(membership);
      await stopPackagedManager(state.managerPath);
      if (membership) await leaveCluster(state, membership, log);
      state.unlock();
    }
  } catch (error) {
    state.unlock();
    throw error;
  }
}

main().catch(fail);
