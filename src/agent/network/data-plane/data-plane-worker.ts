/**
 * The data plane's Worker: everything that talks to the kernel synchronously runs here, so that DNS answers and heartbeats never
 * wait for it. Changes that arrive close together are applied in one pass.
 */

import { setPriority } from "node:os";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { parentPort, workerData } from "node:worker_threads";
import { chooseLoadBalancer } from "../../../../ipvs/choose.js";
import { closePending } from "../../../../ipvs/deferred-close.js";
import type { ObservedItem, ObserveRequest } from "../../../api/generated/tswarm/v1/link.js";
import type { Endpoint } from "../../cluster-view.js";
import { enterHostMountNamespace, isUnitProcess } from "../../daemon-unit.js";
import { HistoryFile } from "../allow-lists/history-file.js";
import { recentRefusals } from "../allow-lists/refusals.js";
import { NetworkKeyStore } from "../encryption/network-key-store.js";
import { GatewayAddresses, gatewayAddressesFile } from "../gateway-addresses.js";
import { portBackends } from "../inspect/port-backends.js";
import { containerPort } from "../kernel/container-port.js";
import { chooseBridgeSubnet, openKernel } from "../kernel/kernel.js";
import { missingAlgorithms } from "../wanted/algorithms.js";
import { DataPlane } from "./data-plane.js";
import type {
  DataPlaneChange,
  DataPlaneOptions,
  DataPlaneProblem,
  DriverTrial,
  FromDataPlane,
  ToDataPlane,
} from "./data-plane-protocol.js";
import { ownPorts, watchForwarding } from "./forwarding-watch.js";
import { observeInSlices } from "./observation-loop.js";
import { problemLine } from "./problem-line.js";
import { RelayWatch } from "./relay-watch.js";
import { watchReloads } from "./reload-watch.js";
import { Repairs } from "./repairs.js";
import { runResyncs, slices } from "./resync-loop.js";
import { threadCpuMs } from "./thread-cpu.js";

/** The retry interval for changes that the kernel rejected: soon enough for a transient error, without spinning on a permanent one. */
const RETRY_MS = 1000;
/**
 * After a pass, the next one waits this many times as long as the pass took, up to a limit, unless clients wait for it. The changes of that time
 * share one write to each sandbox.
 */
const PASS_GAP = { factor: 10, maxMs: 150 } as const;

/**
 * The interval at which the IPsec state of encrypted networks is checked. These networks carry no packets while it is wrong, so the next resync would
 * be too late.
 */
const ENCRYPTION_CHECK_MS = 1000;
/** The share of a core that IPsec checks may take, because with hundreds of peers each check reads thousands of kernel objects. */
const ENCRYPTION_SHARE = 0.02;
/** The longest interval between IPsec checks, whatever they cost, because it bounds the outage after the kernel's state was flushed. */
const MAX_ENCRYPTION_CHECK_MS = 5000;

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
  const historyFile = new HistoryFile(options.stateDir, plane.listRefusals.history);
  let newest = 0;
  let done = 0;
  let passTimer: NodeJS.Timeout | undefined;
  let flushedMs = Number.NEGATIVE_INFINITY;
  let nextPassMs = 0;
  let checksEncryption = false;
  let retryScheduled = false;
  let announcedKey = 0;
  let encryptionProblems = "";
  let missingLines: ReadonlySet<string> = new Set();
  const facts = () => ({ ...kernel.facts, gatewaySubnet: addresses.subnet });
  const shortestCheckMs = Math.min(ENCRYPTION_CHECK_MS, options.lookIntervalMs);

  const report = (problems: readonly DataPlaneProblem[]) => {
    for (const problem of problems) {
      post({ kind: "log", line: problemLine(problem, plane.wanted.tasks.get(problem.place)?.name) });
    }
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
      ...plane.ignoredRows.map((text) => `${text}; if connections on that network keep failing, run "tsctl net check"`),
    ];
    for (const line of lines) if (!missingLines.has(line)) post({ kind: "log", line });
    missingLines = new Set(lines);
  };

  const flush = () => {
    if (done === newest) return;
    clearTimeout(passTimer);
    passTimer = undefined;
    done = newest;
    const startedMs = performance.now();
    const problems = plane.flush();
    announceKey();
    flushedMs = performance.now();
    nextPassMs = flushedMs + Math.min((flushedMs - startedMs) * PASS_GAP.factor, PASS_GAP.maxMs);
    post({ kind: "done", sequence: done, problems });
    if (!checksEncryption) scheduleEncryptionCheck(shortestCheckMs);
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

  const scheduleEncryptionCheck = (delayMs: number) => {
    checksEncryption = [...plane.wanted.networks.values()].some(({ encryption }) => encryption === "ipsec");
    if (checksEncryption) setTimeout(checkEncryption, delayMs);
  };

  const checkEncryption = () => {
    const started = threadCpuMs();
    const problems = repairs.watch(!plane.isDirty, "", () => plane.repairEncryption());
    const text = JSON.stringify(problems);
    // A problem that persists is logged once.
    if (text !== encryptionProblems) report(problems);
    encryptionProblems = text;
    const pauseMs = Math.min((threadCpuMs() - started) / ENCRYPTION_SHARE, MAX_ENCRYPTION_CHECK_MS);
    scheduleEncryptionCheck(Math.max(pauseMs, shortestCheckMs));
  };

  const count = async () => {
    const collect = (sandboxId: string) => {
      plane.collectTraffic(sandboxId);
      plane.listRefusals.collectSandbox(sandboxId);
    };
    for (const slice of slices(plane.sandboxIds(), collect)) {
      slice();
      await nextTurn();
    }
    post({ kind: "counted", traffic: { ...plane.traffic.take(), refusals: plane.listRefusals.endRound() } });
    historyFile.saveIfDue();
  };

  const observe = async (sequence: number, request: ObserveRequest) => {
    const onItems = (items: readonly ObservedItem[]) => post({ kind: "observed-items", sequence, items });
    const result = await observeInSlices(request, { plane, kernel, options, flush, onItems });
    post({ kind: "observed", sequence, result });
  };

  const relay = new RelayWatch(options.bridgeName, (judged) => post({ kind: "relay-closures", sequence: 0, judged }));

  // What the kernel refuses here, the next resync tries again and reports.
  const endReloadWatch = watchReloads({
    onChange: () => repairs.watch(!plane.isDirty, "", () => plane.repairHostRules()),
    onQuiet: () => {
      plane.repairHostFirewall();
      flush();
      // The changed rules may name the ingress sandbox, which ends the direct paths.
      report(plane.flush());
      relay.look();
    },
    version: () => kernel.hostRuleset?.version,
  });

  port.on("message", (message: ToDataPlane) => {
    switch (message.kind) {
      case "change": {
        plane.take(message.change);
        newest = message.sequence;
        const restMs = isUrgent(message.change) ? 0 : nextPassMs - performance.now();
        if (restMs <= 0) setImmediate(flush);
        else passTimer ??= setTimeout(flush, restMs);
        return;
      }
      case "observe":
        void observe(message.sequence, message.request);
        return;
      case "refusals":
        post({
          kind: "refused",
          sequence: message.sequence,
          refusals: recentRefusals(plane.wanted, kernel, message.serviceId),
        });
        return;
      case "refused-destinations":
        post({
          kind: "remembered",
          sequence: message.sequence,
          history: plane.listRefusals.destinationsOf(message.serviceIds),
        });
        return;
      case "allow":
        flush();
        post({ kind: "allowed", sequence: message.sequence, problems: plane.allowAddresses(message.named) });
        return;
      case "refused-names":
        plane.listRefusals.addLookUps(message.refused);
        return;
      case "backends":
        flush();
        post({
          kind: "balanced",
          sequence: message.sequence,
          backends: portBackends(plane.wanted, options.nodeId, message.port),
        });
        return;
      case "relayed":
        flush();
        post({ kind: "relay-closures", sequence: message.sequence, judged: relay.follow(message.ports) });
        return;
      case "count":
        void count();
        return;
      case "load-balancer":
        // Sandboxes that are about to go are cleared by the driver that has written to them.
        flush();
        // The direct paths follow the driver.
        report([...plane.followLoadBalancer(message.choice), ...plane.flush()]);
        post({ kind: "switched", facts: facts() });
        reportUnused();
        if (plane.isDirty) scheduleRetry();
        return;
      case "teardown":
        historyFile.remove();
        done = message.sequence;
        newest = message.sequence;
        post({ kind: "done", sequence: done, problems: plane.teardown() });
        return;
      case "stop":
        historyFile.save();
        endReloadWatch();
        kernel.close();
        closePending();
        process.exit();
    }
  });
  post({ kind: "ready", facts: facts() });
  const ports = () => [...ownPorts(options.managerPort), ...plane.wanted.unrestrictedPorts()];
  void watchForwarding(
    kernel.hostFirewall,
    (forwarding) => post({ kind: "forwarding", forwarding }),
    ports,
    (line) => post({ kind: "log", line }),
  );
  void runResyncs({
    plane,
    repairs,
    intervalMs: options.lookIntervalMs,
    flush,
    flushedMs: () => flushedMs,
    onProblems: (problems) => {
      report(problems);
      announceKey();
    },
    onOutcome: (outcome) => post({ kind: "resynced", outcome }),
  });
}

/** Returns whether clients wait for the change. They do not for a drain, because the task serves until it is applied. */
function isUrgent(change: DataPlaneChange): boolean {
  return change.kind === "rows" && change.update.endpoints.some((row: Endpoint) => row.isUnreachable || row.rotation);
}

try {
  start();
} catch (error) {
  post({ kind: "failed", error: error instanceof Error ? error.message : String(error) });
}
