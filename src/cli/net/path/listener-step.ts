/** Says whether the sockets of a task take the connection of `tsctl net check`, and what to do if not. The module is pure. */
import { isIPv4 } from "node:net";
import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { TaskListener } from "../../../api/generated/tswarm/v1/task_traffic.js";
import { endText, isOnLoopback } from "../../../diagnosis/connections/calls.js";
import { judgeListeners, targetPortBehind } from "../../../diagnosis/connections/listeners.js";
import { shownTaskName, tsctl } from "../../../diagnosis/wording.js";
import { type Finding, say } from "../../../model/findings/finding.js";
import { nameList } from "../../../operations/name-list.js";
import { type Evidence, isConnected } from "./evidence.js";
import { LISTENER } from "./hops.js";
import { isLoopback } from "./plan.js";

const TOO_SLOW =
  "the program accepts connections too slowly; add workers or replicas, or raise its backlog and net.core.somaxconn";

/** @returns undefined where the task's sockets are not known */
export function listenerStep(evidence: Evidence, task: Task, address: string): Finding | undefined {
  const { snapshot, to, samples, results, overflowing } = evidence;
  const sample = samples.get(task.id);
  if (sample?.error !== "") return undefined;
  const name = shownTaskName(snapshot, task);
  const wanted = { protocol: "tcp", port: to.port, isIpv6: !isIPv4(address), address };
  const { code, listeners } = judgeListeners(sample.listeners, wanted);
  if (code !== "listening") {
    if (isConnected(results.get(address)))
      return LISTENER.ok("accepts", say`${name} accepts connections on port ${to.port}`);
    if (code === "other-port") return publishedPort(evidence, task) ?? wrongPort(evidence, task, listeners);
    if (code !== "other-protocol") return wrongAddress(name, { code, listeners }, address);
    const advice = "use UDP in the caller, or make the program listen on TCP too";
    return LISTENER.error(code, say`${name} listens on port ${to.port} for UDP only`, advice);
  }
  const overflows = listeners.some(({ drops }) => drops > 0) ? (sample.totals?.overflows ?? 0) : 0;
  const full = fullBacklog(name, listeners);
  if (full) return full;
  const backlog = say`the backlog of ${name} on port ${to.port}`;
  // The kernel counts overflows for the whole task, so the socket's own drops must show that it is this one.
  if (overflowing.has(task.id) && overflows > 0) {
    const found = say`${backlog} overflows, so connections are dropped (${overflows} times so far)`;
    return LISTENER.error("overflows", found, TOO_SLOW);
  }
  const past = say`${backlog} has overflowed ${overflows} times since its start`;
  if (overflows > 0) return LISTENER.warning("has-overflowed", past, TOO_SLOW);
  return LISTENER.ok("listening", say`${name} listens on ${endText(listeners[0]!.address, to.port)}`);
}

export function fullBacklog(name: string, listeners: readonly TaskListener[]): Finding | undefined {
  const full = listeners.find(({ queued, backlog }) => queued > backlog);
  if (!full) return undefined;
  const found = say`the backlog of ${name} on port ${full.port} is full: ${full.queued} connections wait to be accepted`;
  return LISTENER.error("full", found, TOO_SLOW);
}

export function wrongAddress(
  name: string,
  { code, listeners }: ReturnType<typeof judgeListeners>,
  address: string,
): Finding {
  const { port } = listeners[0]!;
  const where = nameList(listeners.map((one) => endText(one.address, port)));
  const advice = say`make the program listen on ${endText(isIPv4(address) ? "0.0.0.0" : "::", port)}`;
  if (code === "other-family") {
    const [has, lacks] = isIPv4(address) ? [6, 4] : [4, 6];
    const found = say`${name} listens on ${where} for IPv${has} only, and is called over IPv${lacks}`;
    return LISTENER.error(code, found, advice);
  }
  const isHidden = !isLoopback(address) && code === "loopback-only";
  const why = isHidden ? "which no other task can reach" : say`and is called at ${address}`;
  return LISTENER.error(code, say`${name} listens only on ${where}, ${why}`, advice);
}

/** Recognizes the published port of a task's service in place of its target port. */
export function publishedPort({ snapshot, to, samples }: Evidence, task: Task): Finding | undefined {
  const targetPort = targetPortBehind(snapshot.services.get(task.serviceId), to.port);
  const sample = samples.get(task.id);
  const isServed = sample?.error !== "" || sample.listeners.some(({ port }) => port === targetPort);
  if (targetPort === undefined || !isServed) return undefined;
  const found = say`${to.port} is the published port, which is open only on the nodes' addresses; between tasks the port is ${targetPort}`;
  return LISTENER.error("published-port", found, say`connect to ${endText(to.host, targetPort)}`);
}

function wrongPort({ snapshot, to, results }: Evidence, task: Task, tcp: readonly TaskListener[]): Finding {
  const name = shownTaskName(snapshot, task);
  const open = [...new Set(tcp.filter((one) => !isOnLoopback(one)).map(({ port }) => port))];
  const logs = say`to see why its program does not listen, run "${tsctl("service logs", task.id)}"`;
  if (tcp.length === 0) return LISTENER.error("no-port", say`${name} listens on no TCP port`, logs);
  const all = nameList([...new Set(tcp.map(({ address, port }) => endText(address, port)))]);
  const found = say`${name} does not listen on port ${to.port}, only on ${all}`;
  // Where another task accepts the port, the caller is right.
  if (open.length === 0 || [...results.values()].some(isConnected)) return LISTENER.error("other-port", found, logs);
  const use = open.length === 1 ? endText(to.host, open[0]!) : "one of those ports";
  return LISTENER.error("other-port", found, say`connect to ${use}, or make the program listen on port ${to.port}`);
}
