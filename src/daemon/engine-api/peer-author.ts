/** Names the peer of a unix socket for the history: the task or container in which it runs, or else its user. */
import { readFile } from "node:fs/promises";
import type { Socket } from "node:net";
import { peerCredentials } from "../../../native-bindings/socket-descriptors.js";
import { userNames } from "../../agent/runtime/process/accounts.js";
import type { EngineApi } from "../../engine-api/server/engine-api.js";
import type { AuthorName } from "../../model/history/author.js";
import { TASK_NAME_LABEL } from "../../model/labels/spec-labels.js";
import { descriptorOf } from "./protocol.js";

/** The engine names a container's cgroup by its id: `/docker/ID`, or `/system.slice/docker-ID.scope`. */
const CONTAINER_CGROUP = /[/-]([0-9a-f]{64})(?:\.scope)?(?:\/|$)/m;
const NO_LOGIN = 2 ** 32 - 1;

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
  // The login uid survives sudo and su, so it names the person behind root. A process that no login has started has none.
  const login = uid === 0 ? Number((await textOf(`/proc/${pid}/loginuid`)) || NO_LOGIN) : NO_LOGIN;
  return { kind: "user", name: userNames(await textOf("/etc/passwd"))(login === NO_LOGIN ? uid : login) };
}

/** The process may have ended, or be hidden from this one. */
function textOf(path: string): Promise<string> {
  return readFile(path, "utf8").catch(() => "");
}
