/** Gives a task's container the socket that its service means by `/var/run/docker.sock`. */
import { chmodSync, chownSync, statSync, utimesSync } from "node:fs";
import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { Mount } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { chosenSocket, expectsSwarmSocket, isSocketMount } from "../../../model/docker/docker-socket.js";
import { taskLabel } from "../../../model/labels/task-label.js";
import type { TaskSockets } from "../../../model/nodes/local-sockets.js";
import { containerOf } from "../../../model/workload.js";
import { TaskError } from "../contract.js";

export interface NodeSockets {
  readonly engine: string;
  /** Undefined on a node that does not serve the Docker Engine API. */
  readonly api: TaskSockets | undefined;
}

/** Replaces the source of the task's mounts of the socket. @throws TaskError when the node lacks the socket that a label asks for */
export function withSocket(task: Task, mounts: readonly Mount[], { engine, api }: NodeSockets): readonly Mount[] {
  if (!mounts.some(isSocketMount)) return mounts;
  const isDefault = api !== undefined && expectsSwarmSocket(task);
  const choice = chosenSocket(containerOf(task.spec)?.labels ?? {}) ?? (isDefault ? "tswarm" : undefined);
  if (choice === undefined) return mounts;
  const source = { engine, tswarm: api?.full, "read-only": api?.readOnly }[choice];
  if (source === undefined) {
    const reason = "this node does not serve the Docker Engine API; start tswarmd without --no-docker-api";
    throw new TaskError(`${taskLabel(task)}: ${reason}`, true);
  }
  if (source !== engine) copyRights(engine, source);
  // Through a writable mount, a container could change the mode of the socket that it shares with others.
  const readonly = (mount: Mount) => mount.readonly || choice === "read-only";
  return mounts.map((mount) => (isSocketMount(mount) ? { ...mount, source, readonly: readonly(mount) } : mount));
}

/**
 * Gives a socket the owner and mode of the engine's, whose group stack files name. Some images change them when they start, and rely on that. So they
 * are copied once for each change of the engine's, whose time is kept as the socket's modification time.
 */
function copyRights(engine: string, socket: string): void {
  const wanted = statSync(engine, { throwIfNoEntry: false });
  // Without its socket, the engine creates no container either.
  if (!wanted || Math.abs(statSync(socket).mtimeMs - wanted.ctimeMs) < 1) return;
  chownSync(socket, wanted.uid, wanted.gid);
  chmodSync(socket, wanted.mode & 0o777);
  utimesSync(socket, wanted.ctimeMs / 1000, wanted.ctimeMs / 1000);
}
