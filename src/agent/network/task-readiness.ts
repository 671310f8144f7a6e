/**
 * Waits until a task is ready to get traffic, or has finished with what it got. No event reports either, so the agent polls the sockets of the task's
 * sandbox.
 */
import type { ListeningPorts } from "../../api/generated/tswarm/v1/link.js";
import { type Clock, systemClock } from "../../async/clock.js";
import { isRangeTarget } from "../../model/ports/port-ranges.js";
import { IPV6_MARK, type PortNote } from "../../model/status/task-report.js";
import type { ActivateOptions, DrainOptions } from "../worker/sandbox-lifecycle.js";
import { type LocalTask, type PublishedPort, routedPorts, servingPorts, withArrivals } from "./local-task.js";
import { NO_PEERS, type ServicePeers } from "./rows/service-peers.js";

export interface SandboxSockets {
  /** Returns whether a client is connected to a program that listens in a sandbox. Connections from the ignored addresses do not count. */
  readonly isServing: (sandboxId: string, ignored?: ReadonlySet<string>) => boolean;
  /** Returns those of the ports that no program in the sandbox listens on. */
  readonly silentPorts: (sandboxId: string, ports: readonly PublishedPort[]) => readonly PublishedPort[];
  /** Returns the ports that programs in the sandbox listen on. Without it, only published ports are waited for. */
  readonly servedPorts?: (sandboxId: string) => ListeningPorts;
  /** Returns those of the ports that a program in the sandbox listens on at a loopback address. */
  readonly loopbackPorts?: (sandboxId: string, ports: readonly PublishedPort[]) => readonly PublishedPort[];
}

/** What a wait knows besides the task and its sockets. */
export interface WaitContext {
  readonly peers?: (task: LocalTask) => ServicePeers;
  readonly clock?: Clock;
  /** Called with one line when the wait ends at its limit. */
  readonly onLimit?: (text: string) => void;
}

/** How long a task that nobody stands in for waits for its connections. It is short, because new ones are refused meanwhile. */
const BRIEF_DRAIN_MS = 500;
/** How long to wait for a task to listen on its ports. It trades refused requests of slow starters against the delay for tasks that never listen. */
const LISTEN_DEADLINE_MS = 5000;
/** The same for a task that listens on no port at all, while others that do listen serve for it: it is still starting, and nothing is lost by waiting. */
const SLOW_START_DEADLINE_MS = 30_000;
/** The bounds of the polling backoff. They are short because the interval adds to the time that every start and stop takes. */
const INITIAL_POLL_MS = 5;
const MAX_POLL_MS = 40;
/** A long wait polls less often: the interval is this share of the time that it has lasted, up to {@link MAX_LATE_POLL_MS}. */
const LATE_POLL_SHARE = 0.05;
const MAX_LATE_POLL_MS = 500;

/**
 * Waits until the task listens on its ports: those that are published or routed, and those that the other tasks of its service listen on. A process that has
 * started does not serve yet, and requests that are sent to it would be refused. A task that never listens is put into rotation all the same, as it
 * would be without this check, as far as route-admission.ts allows.
 * @param task returns the task, or undefined when it was removed
 */
export async function untilListening(
  task: () => LocalTask | undefined,
  { silentPorts, servedPorts }: SandboxSockets,
  context: WaitContext & ActivateOptions = {},
): Promise<void> {
  const { peers = () => NO_PEERS, exposesPorts = false, onLimit } = context;
  const local = task();
  if (!local) return;
  const { listening } = peers(local);
  const ports = expectedPorts(local, { listening });
  // Programs that never listen share their images with servers, so what the other tasks do counts for more.
  const needsAnyPort = exposesPorts && listening === undefined && local.attachments.length > 0;
  if (ports.length === 0 && !needsAnyPort) return;
  const isSilent = () => servedPorts !== undefined && portList(servedPorts(local.id)).length === 0;
  const mayStartSlowly = listening !== undefined && portList(listening).length > 0;
  await until(task, context, (waitedMs) => {
    const missing = ports.length > 0 ? silentPorts(local.id, ports) : [];
    if (ports.length > 0 ? missing.length === 0 : !isSilent()) return true;
    if (waitedMs < LISTEN_DEADLINE_MS) return false;
    if (waitedMs < SLOW_START_DEADLINE_MS && mayStartSlowly && peers(local).isAnotherServing && isSilent())
      return false;
    const names = portNames(missing).join(", ");
    const isRouted = missing.some(({ taskAddress }) => taskAddress !== undefined);
    const result = isRouted ? "its routes wait for that" : "sending it traffic anyway";
    onLimit?.(`is not listening on ${names || "any port"} after ${seconds(waitedMs)}; ${result}`);
    return true;
  });
}

/** Returns the ports that are published or routed, and those that the other tasks of the service listen on. */
export function expectedPorts(
  task: LocalTask,
  { listening }: Pick<ServicePeers, "listening">,
): readonly PublishedPort[] {
  const ofPeers = listening ? portList(listening) : [];
  const isLasting = ({ protocol, targetPort }: PublishedPort) =>
    ![task.ingressPorts, task.hostPorts].some((ports) => isRangeTarget(ports, protocol, targetPort));
  const lasting = [...servingPorts(task), ...ofPeers.filter(isLasting)];
  // What the others have bound of a range may belong to their clients, so it counts only if nothing else tells.
  return lasting.length > 0 ? lasting : ofPeers;
}

/**
 * Says on which of a task's published or routed ports nothing listens, and where its programs listen instead; undefined when all are served.
 * @param awaited the routed ports that count as silent, because the proxies do not use them yet
 */
export function findSilentPorts(
  task: LocalTask,
  sockets: SandboxSockets,
  awaited: readonly number[] = [],
): PortNote | undefined {
  const { id } = task;
  const unused = routedPorts(task).filter(({ targetPort }) => awaited.includes(targetPort));
  const silent = [...unused, ...sockets.silentPorts(id, servingPorts(withArrivals(task)))];
  if (silent.length === 0) return undefined;
  return {
    silent: portNames(silent),
    listening: listeningNames(id, sockets),
    loopback: portNames(sockets.loopbackPorts?.(id, silent) ?? []),
  };
}

export function listeningNames(taskId: string, { servedPorts }: SandboxSockets): readonly string[] {
  return servedPorts ? portNames(portList(servedPorts(taskId))) : [];
}

/**
 * Waits until the task has answered its clients, because few programs finish their work when they are told to end. That may last for the service's
 * drain timeout, but only as long as another task takes the new connections.
 * @param task returns the task, or undefined when it was removed
 */
export function untilServed(
  task: () => LocalTask | undefined,
  { isServing }: SandboxSockets,
  context: WaitContext & DrainOptions = {},
): Promise<void> {
  const { peers = () => NO_PEERS, isBrief = false, onLimit } = context;
  return until(task, context, (waitedMs, local) => {
    const { isAnotherServing, isRemoved, drainTimeoutMs, memberAddresses } = peers(local);
    if (isRemoved || !isServing(local.id, memberAddresses)) return true;
    if (isBrief || !isAnotherServing) return waitedMs >= BRIEF_DRAIN_MS;
    if (waitedMs < drainTimeoutMs) return false;
    onLimit?.(`still has connections after the drain timeout of ${seconds(drainTimeoutMs)}; stopping it`);
    return true;
  });
}

/** Waits until no other task of the service gets new connections. */
export function untilAlone(
  task: () => LocalTask | undefined,
  context: WaitContext,
  signal: AbortSignal,
): Promise<void> {
  return until(task, { ...context, signal }, (_, local) => !context.peers?.(local).isAnotherServing);
}

/** Polls until the wait is over, the task is removed, or the signal is aborted. */
async function until(
  find: () => LocalTask | undefined,
  { clock = systemClock, signal }: WaitContext & { readonly signal?: AbortSignal },
  isOver: (waitedMs: number, task: LocalTask) => boolean,
): Promise<void> {
  const begunMs = clock.steady();
  for (let pauseMs = INITIAL_POLL_MS; !signal?.aborted; pauseMs = Math.min(pauseMs * 2, MAX_POLL_MS)) {
    const task = find();
    const waitedMs = clock.steady() - begunMs;
    if (!task || isOver(waitedMs, task)) return;
    await clock.pause(Math.max(pauseMs, Math.min(waitedMs * LATE_POLL_SHARE, MAX_LATE_POLL_MS)), signal);
  }
}

function portList(ports: ListeningPorts): readonly PublishedPort[] {
  return (["tcp", "udp"] as const).flatMap((protocol) =>
    ports[protocol].map((targetPort) => ({ protocol, targetPort, publishedPort: 0 })),
  );
}

function portNames(ports: readonly PublishedPort[]): readonly string[] {
  return [
    ...new Set(ports.map(({ targetPort, protocol, isIpv6 }) => `${targetPort}/${protocol}${isIpv6 ? IPV6_MARK : ""}`)),
  ];
}

function seconds(ms: number): string {
  return `${Math.round(ms / 100) / 10} s`;
}
