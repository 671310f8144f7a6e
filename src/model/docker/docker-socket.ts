/**
 * Which socket a container gets for its bind mount of `/var/run/docker.sock`. Stack files expect the swarm's API there, which only tswarm's socket has.
 * Services of earlier releases got the engine's own and keep it, so the manager marks the others with a label that clients do not see.
 * The mount in the specification is never rewritten, so a deployment finds no difference. Tasks have two sockets of their own, for full and for
 * read-only access, which can have the engine's owner and mode without opening the API to users of the host. The module is pure.
 */

import { posix } from "node:path";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type Mount, Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import { containerLabel, internalLabel, type Label, oneOf } from "../labels/label.js";
import { isMadeByDocker } from "../labels/task-label.js";
import { containerOf } from "../workload.js";

export const SOCKET_LABEL = "com.tswarm.docker-socket";
export const READ_ONLY_SOCKET_LABEL = "com.tswarm.docker-socket.read-only";
/** The manager's mark. It is a label of the service, so that it never replaces a task. */
export const SOCKET_MARK_LABEL = "tswarm.docker-socket-default";
/** The plugin that a node lists when it gives containers tswarm's socket. */
export const SOCKET_PLUGIN = { type: "Socket", name: "tswarm" } as const;

export type SocketChoice = "tswarm" | "read-only" | "engine";

type Labels = Readonly<Record<string, string>>;

const PATHS = ["/var/run/docker.sock", "/run/docker.sock"];
/** A misspelled label for read-only access would leave all rights in place. */
const GUARDED = { restrictsAccess: true, reserves: /^(?:com\.)?tswarm\.docker[-_.]?sock/i };

export const SOCKET_LABELS: readonly Label[] = [
  containerLabel(SOCKET_LABEL, "which socket the container gets when it mounts docker.sock", {
    ...GUARDED,
    ...oneOf("tswarm", "engine", ""),
  }),
  containerLabel(READ_ONLY_SOCKET_LABEL, "permits reading only", { ...GUARDED, ...oneOf("true", "false", "") }),
  internalLabel(SOCKET_MARK_LABEL, "service"),
];

export function isSocketMount({ type, source }: Mount): boolean {
  return type === MountType.BIND && PATHS.includes(posix.resolve("/", source));
}

/** Reads the labels of a container. A value that an earlier release has stored unchecked never widens the access. @returns undefined without a choice */
export function chosenSocket(labels: Labels): SocketChoice | undefined {
  if ((labels[READ_ONLY_SOCKET_LABEL] || "false") !== "false") return "read-only";
  const choice = labels[SOCKET_LABEL];
  return choice === "tswarm" || choice === "engine" ? choice : undefined;
}

/** Whether only a node with {@link SOCKET_PLUGIN} may run a container: another would give it the engine's socket, with all rights. */
export function needsTswarmSocket(labels: Labels, mounts: readonly Mount[]): boolean {
  return (chosenSocket(labels) ?? "engine") !== "engine" && mounts.some(isSocketMount);
}

/** Whether the labels of a stored service make tswarm's socket its default. */
export function hasSocketMark(labels: Labels | undefined): boolean {
  return labels?.[SOCKET_MARK_LABEL] !== undefined;
}

/** Whether a task gets tswarm's socket unless a label chooses. Under Docker the engine's socket has the swarm's API, so its tasks expect that. */
export function expectsSwarmSocket(task: Task): boolean {
  return hasSocketMark(task.serviceAnnotations?.labels) || isMadeByDocker(task);
}

/**
 * Returns the specification to store: marked if it mounts the socket, unless the service has done so without a mark before.
 * @param written a specification without the mark
 */
export function withSocketMark(written: ServiceSpec, stored: ServiceSpec | undefined): ServiceSpec {
  const { annotations } = written;
  if (!annotations || !mountsSocket(written)) return written;
  if (mountsSocket(stored) && !hasSocketMark(stored?.annotations?.labels)) return written;
  const labels = { ...annotations.labels, [SOCKET_MARK_LABEL]: "tswarm" };
  return { ...written, annotations: { ...annotations, labels } };
}

/** Returns a specification as clients see it; the same object if it has no mark. */
export function withoutSocketMark(spec: ServiceSpec): ServiceSpec {
  const { annotations } = spec;
  if (!annotations || !hasSocketMark(annotations.labels)) return spec;
  const { [SOCKET_MARK_LABEL]: _, ...labels } = annotations.labels;
  return { ...spec, annotations: { ...annotations, labels } };
}

/** Lists the labels about the socket that would not do what they say, each in one line. */
export function* socketProblems(spec: ServiceSpec): Iterable<string> {
  const labels = containerOf(spec.task)?.labels ?? {};
  for (const name of [SOCKET_LABEL, READ_ONLY_SOCKET_LABEL]) {
    if ((labels[name] || "false") === "false" || mountsSocket(spec)) continue;
    yield `label ${name} has no effect; mount ${PATHS[0]} of the host, or remove the label`;
  }
  if (labels[SOCKET_LABEL] === "engine" && chosenSocket(labels) === "read-only") {
    yield `label ${READ_ONLY_SOCKET_LABEL}: the Docker Engine's own socket cannot be read-only, so the tasks get tswarm's read-only socket; remove ${SOCKET_LABEL}=engine`;
  }
}

function mountsSocket(spec: ServiceSpec | undefined): boolean {
  return containerOf(spec?.task)?.mounts.some(isSocketMount) ?? false;
}

export function readsSocketOnly(task: TaskSpec | undefined): boolean {
  const container = containerOf(task);
  return (
    container !== undefined && chosenSocket(container.labels) === "read-only" && container.mounts.some(isSocketMount)
  );
}
