/** Keeps one HAProxy running in the ingress sandbox: starts it, adopts it from an earlier agent, and replaces it. */

import { existsSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { namespaceInode } from "../../../netns/namespace.js";
import type { ProxyRecords } from "../../api/generated/tswarm/v1/access_log.js";
import type { RequestCounts, RequestOutcomes } from "../../api/generated/tswarm/v1/ingress.js";
import { pause } from "../../async/timeout.js";
import { isInMemory } from "../../host/in-memory.js";
import { readIfExists } from "../../host/missing-file.js";
import type { Log } from "../../log/log.js";
import { isAlive, type ProcessIdentity } from "../runtime/process/process-identity.js";
import { LOG_PORT } from "./access-log/log-socket.js";
import type { RequestRecorder } from "./access-log/request-recorder.js";
import { alertOf, HAPROXY_OUTPUT, haproxyArguments } from "./haproxy/command-line.js";
import { HaproxyControl } from "./haproxy/haproxy-control.js";
import { ProxyFolder, type ProxyLaunch } from "./proxy-folder.js";
import { descriptorLimit, findHaproxy, haproxyPath, inspectHaproxy, proxyOwner } from "./proxy-host.js";
import { closeProxyPorts, kernelHasIpv6, listenerNumbers, openProxyPorts } from "./proxy-ports.js";
import { endProxyProcess, removeProxy, startProxyProcess } from "./proxy-process.js";
import { proxyScript } from "./proxy-script.js";
import { STOP_GRACE_MS, stopScript } from "./proxy-stop.js";
import { stampsOf, UpgradeWatch } from "./proxy-upgrade.js";
import type { ProxySettings, ProxyWanted } from "./wanted.js";

export interface ProxyRunnerOptions {
  /** A folder on a file system in memory. */
  readonly runDir: string;
  /** The namespace file of the ingress sandbox. */
  readonly namespacePath: string;
  /** The name of the proxy's unit; undefined without systemd. */
  readonly unit?: string | undefined;
  /** The folders in which HAProxy is looked for; by default the daemon's PATH and the system's folders. */
  readonly path?: string | undefined;
  /** Without it no request is recorded. */
  readonly recorder?: RequestRecorder | undefined;
  readonly log: Log;
}

interface Running {
  readonly identity: ProcessIdentity;
  readonly control: HaproxyControl;
  launch: ProxyLaunch;
  /** What it is known to serve. */
  applied?: ProxyWanted | undefined;
  /** When it last answered, and when it was last maintained, by the monotonic clock. */
  answeredMs: number;
  maintainedMs: number;
}

/** How long HAProxy may take to start. It reads every certificate first. */
const START_LIMIT_MS = 60_000;
const START_POLL_MS = 10;
const END_POLL_MS = 250;
const MAINTENANCE_MS = 5000;
/** After this long without an answer HAProxy counts as hung, and is replaced. */
const HUNG_MS = 30_000;
/** HAProxy's messages are in memory. */
const MAX_OUTPUT_BYTES = 1024 * 1024;
const MAX_MESSAGE_LENGTH = 300;

export class ProxyRunner {
  /** The version of the HAProxy that has answered last. */
  version = "";
  /** Whether HAProxy has answered the last question. */
  isAnswering = false;
  /** By service id, as of the last maintenance. */
  counts: ReadonlyMap<string, RequestCounts> = new Map();
  outcomes: ReadonlyMap<string, RequestOutcomes> = new Map();
  /** The tasks whose requests have failed between the last two counts. */
  suspects?: readonly string[];
  /** As of the last maintenance. */
  records: ProxyRecords | undefined;
  readonly #options: ProxyRunnerOptions;
  readonly #folder: ProxyFolder;
  readonly #closing = new AbortController();
  readonly #upgrades = new UpgradeWatch();
  #running: Running | undefined;

  constructor(options: ProxyRunnerOptions) {
    this.#options = options;
    this.#folder = new ProxyFolder(options.runDir);
  }

  /** Whether an agent has started a proxy that was not removed since. */
  get hasFiles(): boolean {
    return this.#folder.exists;
  }

  /** Whether an earlier agent had begun to remove the proxy. */
  get isEnding(): boolean {
    return this.#folder.isEnding;
  }

  /** Whether the host is shutting down, and waits for load balancers to notice. */
  get isStopping(): boolean {
    return existsSync(this.#folder.stopMark);
  }

  get isRunning(): boolean {
    const identity = this.#folder.process();
    return identity !== undefined && isAlive(identity);
  }

  /** A line for each wanted value that HAProxy cannot serve, such as a certificate. */
  get refusals(): readonly string[] {
    return this.#running?.control.refusals ?? [];
  }

  /** Returns what the proxy of an earlier agent was to serve, whether it still runs or not. */
  async lastSettings(): Promise<ProxySettings | undefined> {
    const launch = this.#folder.launch();
    if (!launch) return undefined;
    const control = this.#controlOf(launch);
    const settings = await control.adopted().finally(() => control.close());
    const accessLog = this.#options.recorder?.config;
    return settings && accessLog ? { ...settings, accessLog } : settings;
  }

  /** Makes HAProxy serve this. It must be called often, since it also notices that HAProxy has ended. @throws Error of one line */
  async serve(wanted: ProxyWanted): Promise<void> {
    this.#closing.signal.throwIfAborted();
    if (this.isEnding) await this.remove();
    await this.#options.recorder?.follow(wanted, this.#running !== undefined || this.isRunning);
    this.#closing.signal.throwIfAborted();
    const running = (await this.#find()) ?? (await this.#start(wanted));
    // A reload would wait long for the new worker of a master that has ended.
    const watch = setInterval(() => isAlive(running.identity) || running.control.close(), END_POLL_MS);
    try {
      if (running.applied !== wanted) {
        running.applied = undefined;
        await running.control.apply(wanted);
        running.applied = wanted;
      }
      if (performance.now() - running.maintainedMs >= MAINTENANCE_MS) await this.#maintain(running);
      this.#answered(running);
    } catch (error) {
      this.#closing.signal.throwIfAborted();
      this.#checkAlive(running);
      await this.#checkAnswers(running);
      throw error;
    } finally {
      clearInterval(watch);
    }
  }

  /** Lets HAProxy finish its requests, and removes its keys. */
  async remove(): Promise<void> {
    if (!this.hasFiles) return;
    this.#forget();
    await removeProxy(this.#options.runDir, STOP_GRACE_MS, this.#closing.signal);
    await this.#options.recorder?.end();
    this.version = "";
    this.#options.log("stopped the HTTPS proxy");
  }

  /** Ends all waits. HAProxy runs on. */
  close(): void {
    this.#closing.abort();
    this.#forget();
  }

  /** @returns undefined when HAProxy has to be started @throws Error when it has just ended */
  async #find(): Promise<Running | undefined> {
    this.#running ??= this.#adopt();
    const running = this.#running;
    if (!running) return undefined;
    this.#checkAlive(running);
    const inode = namespaceInode(this.#options.namespacePath);
    if (inode === undefined || inode === running.launch.namespaceInode) return running;
    this.#options.log(
      "restarting the HTTPS proxy, because the network namespace of the routing mesh was recreated",
      "warning",
    );
    await this.#kill();
    return undefined;
  }

  #adopt(): Running | undefined {
    const identity = this.#folder.process();
    const launch = identity && isAlive(identity) ? this.#folder.launch() : undefined;
    return launch && runningOf(identity!, launch, this.#controlOf(launch));
  }

  async #start(wanted: ProxyWanted): Promise<Running> {
    const folder = this.#folder;
    const launch = await this.#planLaunch();
    const control = this.#controlOf(launch);
    try {
      this.#closing.signal.throwIfAborted();
      folder.create();
      await control.writeFiles(wanted);
      this.#closing.signal.throwIfAborted();
      folder.writeLaunch(launch);
      writeFileSync(folder.script, proxyScript(folder, launch, haproxyArguments(folder.haproxy)));
      writeFileSync(folder.stopScript, stopScript(folder));
      writeFileSync(launch.output, "", { mode: 0o600 });
      for (const path of [folder.pidFile, folder.stopMark]) rmSync(path, { force: true });
      await startProxyProcess(folder, launch, this.#options.unit, this.#options.log).catch((error: Error) => {
        throw new Error(`cannot start HAProxy: ${lastWords(launch) ?? error.message}`);
      });
      this.#running = runningOf(await this.#untilAnswering(control, launch), launch, control);
    } catch (error) {
      control.close();
      throw error;
    }
    this.#options.log(`started the HTTPS proxy, HAProxy ${this.version}`);
    return this.#running;
  }

  /** @throws Error that says what the host lacks */
  async #planLaunch(): Promise<ProxyLaunch> {
    const { runDir, namespacePath, path = haproxyPath() } = this.#options;
    const program = await findHaproxy(path);
    const hasIpv6 = kernelHasIpv6();
    closeProxyPorts(openProxyPorts(hasIpv6));
    const files = await inspectHaproxy(program);
    if (!isInMemory(runDir)) {
      throw new Error(
        `${runDir} is on a disk, and the HTTPS proxy never writes private keys to a disk; mount a tmpfs on /run, and reboot the node`,
      );
    }
    const inode = namespaceInode(namespacePath);
    if (inode === undefined)
      throw new Error(
        "the network namespace of the routing mesh is missing on the node; see the log of tswarmd on the node",
      );
    return {
      program,
      ...files,
      namespacePath,
      namespaceInode: inode,
      hasIpv6,
      owner: proxyOwner(),
      maxDescriptors: descriptorLimit(),
      output: join(this.#folder.haproxy, HAPROXY_OUTPUT),
    };
  }

  async #untilAnswering(control: HaproxyControl, launch: ProxyLaunch): Promise<ProcessIdentity> {
    for (const untilMs = performance.now() + START_LIMIT_MS; performance.now() < untilMs; await pause(START_POLL_MS)) {
      this.#closing.signal.throwIfAborted();
      const identity = this.#folder.process();
      if (!identity) continue;
      if (!isAlive(identity)) throw new Error(`cannot start HAProxy: ${lastWords(launch) ?? "it exited"}`);
      const version = await control.version();
      if (version === undefined) continue;
      this.version = version;
      return identity;
    }
    await this.#kill();
    throw new Error(`cannot start HAProxy: ${lastWords(launch) ?? `no answer in ${START_LIMIT_MS / 1000} s`}`);
  }

  async #maintain(running: Running): Promise<void> {
    const { control, launch } = running;
    await control.maintain();
    await this.#followUpgrade(running);
    this.version = (await control.version()) ?? this.version;
    this.counts = await control.counts();
    this.outcomes = control.outcomes;
    this.suspects = control.takeSuspects();
    await this.#options.recorder?.watchSenders(this.#folder.haproxy, this.counts);
    this.records = this.#options.recorder?.records();
    running.maintainedMs = performance.now();
    if ((statSync(launch.output, { throwIfNoEntry: false })?.size ?? 0) > MAX_OUTPUT_BYTES) truncateSync(launch.output);
  }

  /** A reload runs the program anew, so a fix of HAProxy or of a library takes effect, and the old worker finishes its connections. */
  async #followUpgrade(running: Running): Promise<void> {
    const { program, programStamp, libraries } = running.launch;
    // What an earlier release has started may have any libraries, and is reloaded once, unless a new configuration has just done that.
    const isCurrent = !libraries && running.control.hasReloaded;
    const loaded = { [program]: libraries ? programStamp : "unknown", ...libraries };
    const present = stampsOf(Object.keys(loaded));
    const replaced = this.#upgrades.due(loaded, present, performance.now());
    if (replaced.length === 0 || present[program] === "") return;
    try {
      const files = await inspectHaproxy(program);
      if (!isCurrent) await running.control.reload();
      this.#closing.signal.throwIfAborted();
      running.launch = { ...running.launch, ...files };
      this.#folder.writeLaunch(running.launch);
      const what = libraries ? replaced.join(", ") : "its libraries";
      this.#options.log(`reloaded the HTTPS proxy, to use the installed version of ${what}`);
    } catch (error) {
      this.#closing.signal.throwIfAborted();
      this.#options.log(
        `cannot reload HAProxy after a package update, so the HTTPS proxy keeps its old HAProxy and libraries: ${(error as Error).message}`,
        "warning",
      );
    }
  }

  /** @throws Error when HAProxy has ended */
  #checkAlive({ identity, launch }: Running): void {
    if (isAlive(identity)) return;
    this.#forget();
    const alert = alertOf(readIfExists(launch.output) ?? "");
    throw new Error(`HAProxy exited${alert === undefined ? "" : ` (${alert})`}: restarting it`);
  }

  /** @throws Error when HAProxy was killed because it hangs */
  async #checkAnswers(running: Running): Promise<void> {
    this.isAnswering = false;
    if ((await running.control.version().catch(() => undefined)) !== undefined) this.#answered(running);
    if (performance.now() - running.answeredMs < HUNG_MS) return;
    await this.#kill();
    throw new Error(`HAProxy has not answered for ${HUNG_MS / 1000} s: restarting it`);
  }

  #answered(running: Running): void {
    this.isAnswering = true;
    running.answeredMs = performance.now();
  }

  async #kill(): Promise<void> {
    this.#closing.signal.throwIfAborted();
    this.#forget();
    await endProxyProcess(this.#folder, 0);
  }

  #forget(): void {
    this.#running?.control.close();
    this.#running = undefined;
    this.isAnswering = false;
    this.counts = new Map();
    this.outcomes = new Map();
    this.records = undefined;
  }

  #controlOf({ owner, hasIpv6, maxDescriptors }: ProxyLaunch): HaproxyControl {
    const listeners = listenerNumbers(hasIpv6);
    const { recorder } = this.#options;
    const recording = recorder && {
      logPort: LOG_PORT,
      onLost: recorder.countLost.bind(recorder),
      takeFailures: () => recorder.takeFailures(),
    };
    return new HaproxyControl({ folder: this.#folder.haproxy, owner, listeners, maxDescriptors, ...recording });
  }
}

function runningOf(identity: ProcessIdentity, launch: ProxyLaunch, control: HaproxyControl): Running {
  return { identity, launch, control, answeredMs: performance.now(), maintainedMs: Number.NEGATIVE_INFINITY };
}

/** Returns why a start has failed: HAProxy's alert, or else the first line of the programs before it. */
function lastWords({ output }: ProxyLaunch): string | undefined {
  const text = (readIfExists(output) ?? "").trim();
  return (alertOf(text) ?? text.split("\n", 1)[0]!).slice(0, MAX_MESSAGE_LENGTH) || undefined;
}
