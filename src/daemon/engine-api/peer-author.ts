/** Names the peer of a unix socket for the history: the task or container in which it runs, or else its user. */
import { readFile } from "node:fs/promises";
import type { Socket } from "node:net";
import { peerCredentials } from "../../../native-bindings/socket-descriptors.js";
import { userNames } from "../../agent/runtime/process/accounts.js";
import type { EngineApi } from "../../engine-api/server/engine-api.js";
import type { AuthorName } from "../../model/author.js";
import { TASK_NAME_LABEL } from "../../model/labels/spec-labels.js";
import { descriptorOf } from "./protocol.js";

/** The engine names a container's cgroup by its id: `/docker/ID`, or `/system.slice/docker-ID.scope`. */
const CONTAINER_CGROUP = /[/-]([0-9a-f]{64})(?:\.scope)?(?:\/|$)/m;

/**
 * @param expected for whom the socket is meant; a peer that is in no container of the engine is a user only on the socket for users
 * @throws SystemCallError when the connection is closed
 */
export async function peerAuthor(
  socket: Socket,
  engine: Pick<EngineApi, "container">,
  expected: "user" | "task",
): Promise<AuthorName> {
  const { pid, uid } = peerCredentials(descriptorOf(socket));
  const [, id] = CONTAINER_CGROUP.exec(await textOf(`/proc/${pid}/cgroup`)) ?? [];
  const container = id === undefined ? undefined : await engine.container(id).catch(() => undefined);
  if (container) {
    const task = container.labels[TASK_NAME_LABEL];
    return task ? { kind: "task", name: task } : { kind: "container", name: container.name };
  }
  if (expected === "task") return { kind: "task", name: "" };
  // As tsctl does, this names the person behind sudo. Only root is believed, which could be any user anyway.
  const [, sudoUser] = (uid === 0 && /(?:^|\0)SUDO_USER=([^\0]+)/.exec(await textOf(`/proc/${pid}/environ`))) || [];
  return { kind: "user", name: sudoUser ?? userNames(await textOf("/etc/passwd"))(uid) };
}

/** The process may have ended, or be hidden from this one. */
function textOf(path: string): Promise<string> {
  return readFile(path, "utf8").catch(() => "");
}
