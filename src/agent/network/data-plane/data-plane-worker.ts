/**
 * The data plane's Worker: everything that talks to the kernel synchronously runs here, so that DNS answers and heartbeats never
 * wait for it. Changes that arrive together are applied together. A resync of the whole kernel state is split into parts, one for
 * each sandbox, so that a change never waits for all of it.
 */

import { setPriority } from "node:os";
import { join } from "node:path";
import { parentPort, workerData } from "node:worker_threads";
import { chooseLoadBalancer } from "../../../../ipvs/choose.js";
import { enterHostMountNamespace, isUnitProcess } from "../../daemon-unit.js";
import { NetworkKeyStore } from "../encryption/network-key-store.js";
import { GatewayAddresses, gatewayAddressesFile } from "../gateway-addresses.js";
import { observeNode } from "../inspect/observation.js";
import { containerPort } from "../kernel/container-port.js";
import { chooseBridgeSubnet, openKernel } from "../kernel/kernel.js";
import { missingAlgorithms } from "../wanted/algorithms.js";
import { DataPlane } from "./data-plane.js";
import type {
  DataPlaneOptions,
  DataPlaneProblem,
  DriverTrial,
  FromDataPlane,
  ToDataPlane,
} from "./data-plane-protocol.js";
import { Repairs } from "./repairs.js";
import { threadCpuMs } from "./thread-cpu.js";

/** The retry interval for changes that the kernel rejected: soon enough for a transient error, without spinning on a permanent one. */
const RETRY_MS = 1000;
/**
 * The share of a core that resyncs may take at most: on a full node they run less often. Time in which other processes of the
 * host keep this thread waiting does not count.
 */
const RESYNC_SHARE = 0.1;

/**
 * The interval at which the IPsec state of encrypted networks is checked. These networks carry no packets while it is wrong, so the next resync would
 * be too late.
 */
const ENCRYPTION_CHECK_MS = 1000;
/** The share of a core that IPsec checks may take, because with hundreds of peers each check reads thousands of kernel objects. */
const ENCRYPTION_SHARE = 0.02;
/** The longest interval between IPsec checks, whatever they cost, because it bounds the outage after the kernel's state was flushed. */
const MAX_ENCRYPTION_CHECK_MS = 5000;

/** A resync is deferred until no change has arrived for this long, because a burst of changes needs the core. */
const QUIET_MS = 500;
/** The longest time that a resync is deferred, so that a steady stream of changes cannot starve it. */
const MAX_DELAY_MS = 2000;

/** The longest time that a change waits while the counters of sandboxes are read. */
const COUNT_SLICE_MS = 5;

/**
 * The nice value of this thread alone: where cores are scarce, DNS answers and heartbeats take precedence over programming the kernel.
 */
const NICE = 5;

const port = parentPort!;
const options = workerData as DataPlaneOptions;
const trial = workerData as Partial<DriverTrial>;
const post = (message: FromDataPlane) => port.postMessage(message);
const debug = options.isDebug ? (line: string) => post({ kind: "debug", line }) : undefined;

function start(): void {
  // On Linux a process id of 0 means the calling thread.
  setPriority(0, NICE);
  if (isUnitProcess()) enterHostMountNamespace();
  if (trial.driver) {
    post({ kind: "tried", refusal: chooseLoadBalancer({ only: trial.driver }).refused[0]?.reason });
    return;
  }
  const repairs = new Repairs();
  const own = openKernel(options, debug, repairs);
  // Not a copy, because the facts change with the load balancer.
  const kernel = Object.assign(own, { containers: containerPort(options, own) });
  const addresses = new GatewayAddresses(gatewayAddressesFile(options.stateDir), () =>
    chooseBridgeSubnet(options.bridgeName),
  );
  const keys = new NetworkKeyStore(join(options.stateDir, "network", "keys.json"), (line) =>
    post({ kind: "log", line }),
  );
  const plane = new DataPlane(options, kernel, addresses, keys);
  let newest = 0;
  let scheduled = false;
  let lastFlush = 0;
  let pendingResync: string[] = [];
  let resyncStarted = 0;
  let resyncSpentMs = 0;
  let resyncProblems: DataPlaneProblem[] = [];
  let wasRefused = false;
  let retryScheduled = false;
  let announcedKey = 0;
  let encryptionProblems = "";
  let missingLines: ReadonlySet<string> = new Set();
  const facts = () => ({ ...kernel.facts, gatewaySubnet: addresses.subnet });
  const shortestCheckMs = Math.min(ENCRYPTION_CHECK_MS, options.lookIntervalMs);

  const report = (problems: readonly DataPlaneProblem[]) => {
    for (const { place, text } of problems) post({ kind: "log", line: `data plane, ${place}: ${text}` });
  };

  const announceKey = () => {
    const lamportTime = plane.receivingKey;
    if (lamportTime === announcedKey) return;
    announcedKey = lamportTime;
    post({ kind: "network-key", lamportTime });
  };

  const reportUnused = () => {
    const lines = [
      ...missingAlgorithms(plane.wanted.rows.services.values(), kernel.facts).map(({ text }) => text),
      ...plane.ignoredRows.map((text) => `data plane: ignoring a row of ${text}`),
    ];
    for (const line of lines) if (!missingLines.has(line)) post({ kind: "log", line });
    missingLines = new Set(lines);
  };

  const flush = () => {
    scheduled = false;
    const sequence = newest;
    const problems = plane.flush();
    announceKey();
    lastFlush = performance.now();
    post({ kind: "done", sequence, problems });
    reportUnused();
    if (problems.length > 0) scheduleRetry();
  };

  const scheduleRetry = () => {
    if (retryScheduled) return;
    retryScheduled = true;
    setTimeout(() => {
      retryScheduled = false;
      report(plane.flush());
      announceKey();
      if (plane.isDirty) scheduleRetry();
    }, RETRY_MS);
  };

  const timed = (sandboxId: string, work: () => readonly DataPlaneProblem[]) => {
    const started = threadCpuMs();
    const problems = repairs.watch(!plane.isDirty, sandboxId, work);
    report(problems);
    resyncProblems = resyncProblems.concat(problems);
    resyncSpentMs += threadCpuMs() - started;
  };

  const resyncWhenIdle = (dueSince = performance.now()) => {
    const now = performance.now();
    if (now - lastFlush > QUIET_MS || now - dueSince > MAX_DELAY_MS) beginResync();
    else setTimeout(resyncWhenIdle, QUIET_MS, dueSince);
  };

  const beginResync = () => {
    resyncStarted = performance.now();
    resyncSpentMs = 0;
    resyncProblems = [];
    timed("", () => plane.resyncNode());
    announceKey();
    pendingResync = [...plane.sandboxIds()];
    setImmediate(continueResync);
  };

  const continueResync = () => {
    const sandboxId = pendingResync.pop();
    if (sandboxId !== undefined) {
      timed(sandboxId, () => plane.resyncSandbox(sandboxId));
      setImmediate(continueResync);
      return;
    }
    const outcome = { repairs: repairs.take(), problems: resyncProblems };
    if (wasRefused || outcome.repairs.length + resyncProblems.length > 0) post({ kind: "resynced", outcome });
    wasRefused = resyncProblems.length > 0;
    const delayMs = Math.max(
      options.lookIntervalMs - (performance.now() - resyncStarted),
      resyncSpentMs / RESYNC_SHARE,
    );
    setTimeout(resyncWhenIdle, delayMs);
  };

  const checkEncryption = () => {
    const started = threadCpuMs();
    const problems = repairs.watch(!plane.isDirty, "", () => plane.repairEncryption());
    const text = JSON.stringify(problems);
    // A problem that persists is logged once.
    if (text !== encryptionProblems) report(problems);
    encryptionProblems = text;
    const pauseMs = Math.min((threadCpuMs() - started) / ENCRYPTION_SHARE, MAX_ENCRYPTION_CHECK_MS);
    setTimeout(checkEncryption, Math.max(pauseMs, shortestCheckMs));
  };

  const count = (sandboxIds: string[]) => {
    const untilMs = performance.now() + COUNT_SLICE_MS;
    while (sandboxIds.length > 0 && performance.now() < untilMs) plane.collectTraffic(sandboxIds.pop()!);
    if (sandboxIds.length > 0) setImmediate(count, sandboxIds);
    else post({ kind: "counted", traffic: plane.traffic.take() });
  };

  port.on("message", (message: ToDataPlane) => {
    switch (message.kind) {
      case "change":
        plane.take(message.change);
        newest = message.sequence;
        if (!scheduled) {
          scheduled = true;
          setImmediate(flush);
        }
        return;
      case "observe":
        post({
          kind: "observed",
          sequence: message.sequence,
          result: observeNode(plane, kernel, message.request, options),
        });
        return;
      case "count":
        count([...plane.sandboxIds()]);
        return;
      case "load-balancer":
        // Sandboxes that are about to go are cleared by the driver that has written to them.
        flush();
        report(plane.followLoadBalancer(message.choice));
        post({ kind: "switched", facts: facts() });
        reportUnused();
        if (plane.isDirty) scheduleRetry();
        return;
      case "teardown":
        post({ kind: "done", sequence: message.sequence, problems: plane.teardown() });
    }
  });
  post({ kind: "ready", facts: facts() });
  setTimeout(resyncWhenIdle, options.lookIntervalMs);
  setTimeout(checkEncryption, shortestCheckMs);
}

try {
  start();
} catch (error) {
  post({ kind: "failed", error: error instanceof Error ? error.message : String(error) });
}
