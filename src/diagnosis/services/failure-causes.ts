/** Explains why tasks end, do not start on their nodes, or run without serving. This module is pure. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
  RestartPolicy_RestartCondition as Restart,
  TaskState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { durationMs, humanDuration } from "../../api/time.js";
import { PRE_START_OF_LABEL } from "../../model/hooks/pre-start.js";
import { isClusterImage } from "../../model/images/cluster-images.js";
import { parseImage, shortReference } from "../../model/images/image-reference.js";
import { hasHostlessCheck, httpRoutingOf } from "../../model/ingress/http-routes.js";
import { askedTarget, portNumbers } from "../../model/ingress/http-targets.js";
import { NOT_RESTARTED_LABEL } from "../../model/labels/task-label.js";
import { DEFAULT_RESTART } from "../../model/policy-defaults.js";
import { NATIVE_IPV6_LABEL } from "../../model/ports/native-ipv6.js";
import { restrictsPorts } from "../../model/ports/publish-label.js";
import { isJob } from "../../model/service-spec.js";
import { endedFromOutside, isOutOfMemory, whyNotRestarted } from "../../model/status/task-facts.js";
import { IPV6_MARK } from "../../model/status/task-report.js";
import { stateOf } from "../../model/task-states.js";
import { formatBytes, formatEnum } from "../../model/text/format.js";
import { quote } from "../../model/text/shell-quote.js";
import { containerOf, readWorkload } from "../../model/workload.js";
import { createdMs, serviceName } from "../../operations/objects.js";
import { type Cause, changedMs, engineProblem, type ServiceCase, type TaskError, taskError } from "../facts.js";
import { serviceLogs, setRoute, updateService } from "../next-step.js";
import { restoreAdvice } from "../volumes/backup-problems.js";
import { hostOf, onHost, readable, shownTaskName, tsctl } from "../wording.js";
import { withCallees } from "./called-services.js";
import { currentPortNote } from "./current-port-note.js";
import { signOfServer } from "./exited-servers.js";
import { hostKillCommand } from "./memory-advice.js";
import { rollBackCommand } from "./rollback-advice.js";
import { withStartPeriod } from "./slow-start.js";

/** A task that ends within this time has crashed at its start. */
const EARLY_MS = 10_000;
const MIB = 2 ** 20;
/** The exit statuses that say more than a number: those of shells, and 128 plus a signal. */
const STATUS_MEANINGS: Readonly<Record<string, string>> = {
  126: "a command cannot be executed",
  127: "a command was not found",
  132: "SIGILL, an illegal instruction",
  134: "SIGABRT",
  135: "SIGBUS, as when /dev/shm is full, which you can enlarge with shm_size or a tmpfs mount",
  137: "SIGKILL",
  139: "SIGSEGV, a segmentation fault",
  143: "SIGTERM",
};

/** Explains the end of a task that has failed, was rejected, or has completed although it should run. */
export function failureCause(serviceCase: ServiceCase, task: Task): Cause {
  const { snapshot, service } = serviceCase;
  const name = serviceName(service);
  const error = taskError(snapshot, task);
  const host = hostOf(snapshot, task.nodeId);
  const image = containerOf(task.spec)?.image;
  const program = image ? `image ${shortReference(image)}` : "its command";
  const command = serviceLogs(name);
  if (stateOf(task) === TaskState.COMPLETE) {
    const text = `${program} exits with status 0 and is started again; a server has to stay in the foreground, and a program that finishes needs the mode replicated-job`;
    return { text, command: rollBackCommand(serviceCase) ?? command };
  }
  const { kind, reason, exitStatus: status, detail, output } = error;
  if (endedFromOutside(task))
    return {
      text: `its task on ${host} was ended by an outside event, not by a fault of its program: ${error.text}`,
      output,
      command,
    };
  if (kind === "unhealthy" || reason === "unhealthy") return healthCause(serviceCase, task, "fails", error);
  if (status === undefined) return { ...startCause(serviceCase, task, error), output };
  if (isOutOfMemory(task)) return memoryCause(serviceCase, task, reason === "probably-out-of-memory");
  const meaning = detail ?? STATUS_MEANINGS[status];
  const exit = `${program} exits with status ${status}${meaning ? ` (${meaning})` : ""}`;
  const when = ranMs(task) < EARLY_MS ? "right after the start" : `after ${humanDuration(ranMs(task))}`;
  const text = `${isJob(service.spec) || task.jobIteration ? "" : "it crashes, because "}${exit} ${when}`;
  return withCallees(serviceCase, { text, output, command }, rollBackCommand(serviceCase));
}

/** Explains a health check that does not pass. Its output is not in the task's log, which may well be empty. */
function healthCause(serviceCase: ServiceCase, task: Task, verb: string, error: TaskError): Cause {
  const name = serviceName(serviceCase.service);
  const { reason, missing: program, output } = error;
  if (reason !== "missing-program" && reason !== "missing-shell") {
    // The specification shows the check's command and times, unless they are the image's.
    const isOwn = readWorkload(task.spec).settings.healthcheck?.test.length;
    const text = reason === "unhealthy" ? error.text : error.detail;
    const command = tsctl(isOwn ? "service inspect --pretty" : "service ps --no-trunc", name);
    return withCallees(
      serviceCase,
      withStartPeriod(serviceCase, task, ranMs(task), { text: `its health check ${verb}: ${text}`, output, command }),
      rollBackCommand(serviceCase),
    );
  }
  const image = containerOf(task.spec)?.image;
  const where = image ? `in image ${shortReference(image)}` : `on ${hostOf(serviceCase.snapshot, task.nodeId)}`;
  const remedy =
    reason === "missing-shell"
      ? 'write its test as ["CMD", "PROGRAM", "ARGUMENT"]'
      : "install it, set another check with --health-cmd";
  return {
    text: `its health check cannot run: ${program ? `the program "${program}"` : "its program"} is missing ${where}; ${remedy}, or turn the check off`,
    command: rollBackCommand(serviceCase) ?? updateService(name, "--no-healthcheck"),
  };
}

/** Estimates for how long an ended task ran. Most have waited for their restart delay first. */
function ranMs(task: Task): number {
  const delayMs = durationMs(task.spec?.restart?.delay ?? DEFAULT_RESTART.delay, 0);
  return changedMs(task) - createdMs(task) - delayMs;
}

function memoryCause({ snapshot, service }: ServiceCase, task: Task, isGuess: boolean): Cause {
  const limitBytes = task.spec?.resources?.limits?.memoryBytes ?? 0;
  const killed = `it ${isGuess ? "probably " : ""}runs out of memory and is killed`;
  if (limitBytes === 0) {
    const text = `${killed}; it has no memory limit, and ${hostOf(snapshot, task.nodeId)} has no memory left`;
    return { text, command: hostKillCommand(snapshot, service, task) };
  }
  return {
    text: `${killed} at its limit of ${formatBytes(limitBytes)}`,
    command: updateService(serviceName(service), "--limit-memory", `${Math.ceil((2 * limitBytes) / MIB)}M`),
  };
}

/** Explains why a node cannot prepare or start a task. */
function startCause(serviceCase: ServiceCase, task: Task, { text: err, reason, missing }: TaskError): Cause {
  const { snapshot, service } = serviceCase;
  const name = serviceName(service);
  const node = snapshot.nodes.get(task.nodeId);
  const image = containerOf(task.spec)?.image ?? "";
  const host = hostOf(snapshot, task.nodeId);
  const text = err
    ? `it cannot start on ${host}: ${err}`
    : `its task on ${host} has failed without an error message, so the cause is unknown`;
  if (node && image && engineProblem(node)) {
    const blames = { kind: "node", id: node.id, effect: "cannot start there" } as const;
    return { text, command: onHost(node, "tsctl doctor"), blames };
  }
  if (node && reason === "rival-container") return { text, command: onHost(node, "docker ps") };
  const restore = restoreAdvice(snapshot, reason === "missing-volume" ? missing : undefined);
  if (restore) return { text: `${text}; ${restore.backup} can be restored`, command: restore.command };
  const rollBack = rollBackCommand(serviceCase);
  if (reason === "registry-login") {
    return { text, command: updateService(name, "--with-registry-auth") };
  }
  if (rollBack) return { text, command: rollBack };
  if (reason === "pull-never") return { text, command: updateService(name, "--pull", "missing") };
  if (reason === "push-again") return { text, command: "tsctl image push IMAGE" };
  if (node && !isClusterImage(image) && reason === "missing-image" && parseImage(image)) {
    return { text, command: onHost(node, `docker pull ${quote(image)}`) };
  }
  return { text, command: tsctl("service inspect", name) };
}

/** Explains a server that has exited with status 0, which its restart policy takes for the end of its work. */
export function exitedCause(serviceCase: ServiceCase, task: Task): Cause {
  const condition = task.spec?.restart?.condition === Restart.NONE ? "none" : "on-failure";
  const exit = `${shownTaskName(serviceCase.snapshot, task)} has exited with status 0, and the restart condition ${condition} does not start it again`;
  return {
    text: `${exit}; it seems to be a server, because ${signOfServer(serviceCase, task)}`,
    command:
      rollBackCommand(serviceCase) ?? updateService(serviceName(serviceCase.service), "--restart-condition", "any"),
  };
}

/** Explains a slot whose last task is not replaced. */
export function givenUpCause(serviceCase: ServiceCase, task: Task): Cause {
  const said = whyNotRestarted(task);
  const why = task.annotations?.labels[NOT_RESTARTED_LABEL] ?? said ?? "its restart policy does not allow a restart";
  const restart = updateService(serviceName(serviceCase.service), "--force");
  const state = stateOf(task);
  const isOwn = state >= TaskState.COMPLETE && state <= TaskState.REJECTED && state !== TaskState.SHUTDOWN;
  const stopped: Cause = { text: `${shownTaskName(serviceCase.snapshot, task)} was stopped`, command: restart };
  const { text, output, command } = isOwn ? failureCause(serviceCase, task) : stopped;
  // A pre-start step has no restart policy of the user's.
  const policy = serviceCase.service.spec?.annotations?.labels[PRE_START_OF_LABEL]
    ? ""
    : `; it is not restarted: ${why}`;
  return { text: text + policy, output, command: endedFromOutside(task) ? restart : command };
}

/** Explains a task that makes no progress towards running. */
export function stuckCause(serviceCase: ServiceCase, task: Task): Cause {
  const { snapshot } = serviceCase;
  const error = taskError(snapshot, task);
  if (error.kind === "not-healthy-yet" || error.kind === "unhealthy" || error.reason === "unhealthy") {
    return healthCause(serviceCase, task, "has not passed yet", error);
  }
  if (error.text) return { ...startCause(serviceCase, task, error), output: error.output };
  const node = snapshot.nodes.get(task.nodeId);
  const state = formatEnum(TaskState, stateOf(task));
  // The message of a new or an assigned task is a routine text, which explains nothing.
  const said = [TaskState.NEW, TaskState.ASSIGNED].includes(stateOf(task))
    ? ""
    : readable(snapshot, task.status?.message ?? "");
  const where = node ? ` on ${hostOf(snapshot, node.id)}` : "";
  return {
    text: `${shownTaskName(snapshot, task)} stays in the state "${state}"${where}${said && said !== state ? `: ${said}` : ""}`,
    command: node ? onHost(node, "tsctl doctor") : tsctl("task inspect", task.id),
  };
}

/** Returns "port 80", or "ports 80, 81 and 82". */
function portsText(ports: readonly (number | string)[]): string {
  return ports.length > 1 ? `ports ${ports.slice(0, -1).join(", ")} and ${ports.at(-1)}` : `port ${ports[0]}`;
}

/** Explains a running task on whose published or routed ports nothing listens. @returns also whether its routes, or all its published ports, are dead */
export function silentPortCause({ snapshot, service }: ServiceCase, task: Task): Cause & { readonly isTotal: boolean } {
  const { silent, listening, loopback } = currentPortNote(snapshot, task)!;
  const name = serviceName(service);
  if (silent.every((port) => port.endsWith(IPV6_MARK))) {
    const targets = silent.map((port) => port.slice(0, -IPV6_MARK.length)).join(", ");
    const text = `IPv6 clients are refused, because its tasks listen on ${targets} over IPv4 only; its label tswarm.ports.ipv6=native sends IPv6 straight to the tasks; let the program listen on [::] too, or remove that label so that the node relays IPv6 to IPv4`;
    return { text, command: updateService(name, "--label-rm", NATIVE_IPV6_LABEL), isTotal: false };
  }
  const ports = (task.endpoint?.ports ?? service.endpoint?.ports ?? []).map((port) => {
    const protocol = formatEnum(Protocol, port.protocol);
    return { ...port, protocol, target: `${port.targetPort}/${protocol}` };
  });
  const dead = ports.filter(({ target }) => silent.includes(target));
  const routed = portNumbers(askedTarget(task)).map((port) => `${port}/tcp`);
  const isRouteDead = routed.some((port) => silent.includes(port));
  const isTotal =
    isRouteDead ||
    ![...routed, ...ports.map(({ target }) => target)].some(
      (port) => listening.includes(port) && !silent.includes(port),
    );
  const published = [...new Set(dead.map(({ publishedPort }) => publishedPort))].filter((port) => port > 0);
  const ways = [
    isRouteDead && (hasHostlessCheck(task.serviceAnnotations?.labels) ? "its route check" : "its HTTP routes"),
    published.length > 0 && `published ${portsText(published)}`,
  ].filter(Boolean);
  const leads = ways.length > 0 ? `, the target of ${ways.join(" and of ")}` : "";
  const start = `nothing listens on ${portsText(silent)} in its tasks${leads}`;
  const logs = serviceLogs(name);
  if (loopback.length > 0) {
    const text = `${start}; the program has bound ${loopback.join(", ")} to localhost only, and has to listen on 0.0.0.0`;
    return { text, command: tsctl("service inspect", name), isTotal };
  }
  if (listening.length === 0) return { text: `${start}; the tasks listen on no port at all`, command: logs, isTotal };
  if (silent.some((port) => listening.includes(port))) {
    const through = ways.length > 0 ? `, so it cannot be reached through ${ways.join(" or ")}` : "";
    const text = `the program does not listen on 0.0.0.0${through}; the program has bound ${portsText(silent)} to a single address, or to IPv6 only; set the program's listen address to 0.0.0.0`;
    return { text, command: tsctl("service inspect", name), isTotal };
  }
  const text = `${start}; the tasks listen on ${listening.join(", ")}`;
  const [port] = dead;
  const spare = listening.filter(
    (one) => one.endsWith(isRouteDead ? "/tcp" : `/${port?.protocol}`) && ports.every((p) => p.target !== one),
  );
  const unrouted = spare.filter((one) => !routed.includes(one));
  const routes = httpRoutingOf(task.serviceAnnotations?.labels)?.routes ?? [];
  const route = routes.find(({ target }) => silent.includes(`${target?.port}/tcp`));
  if (route && unrouted.length === 1) {
    return { text, command: setRoute(name, route.name, "port", Number.parseInt(unrouted[0]!, 10)), isTotal };
  }
  // The command below names no addresses.
  if (restrictsPorts(service.spec)) return { text, command: logs, isTotal };
  if (!port?.publishedPort || dead.length > 1) return { text, command: logs, isTotal };
  // A forgotten "/udp" is more likely than a wrong number.
  const twin = listening.find((one) => one.startsWith(`${port.targetPort}/`) && ports.every((p) => p.target !== one));
  const meant = twin ?? (spare.length === 1 ? spare[0] : undefined);
  if (!meant) return { text, command: logs, isTotal };
  const [target, protocol = ""] = meant.split("/");
  const suffix = (of: string): string => (of === "tcp" ? "" : `/${of}`);
  const added =
    port.publishMode === PublishMode.HOST
      ? `published=${port.publishedPort},target=${target},protocol=${protocol},mode=host`
      : `${port.publishedPort}:${target}${suffix(protocol)}`;
  const command = updateService(
    name,
    "--publish-rm",
    `${port.targetPort}${suffix(port.protocol)}`,
    "--publish-add",
    added,
  );
  return { text, command, isTotal };
}
