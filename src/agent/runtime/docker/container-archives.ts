/** Reads and writes the files of a container through the engine's archive endpoints, which need no program in the image. */

import type { IncomingMessage } from "node:http";
import { Mount_Type as MountType } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { TaskPath_Kind as Kind, TaskPath } from "../../../api/generated/tswarm/v1/access.js";
import { cleanPath } from "../../../model/volumes/volume-directories.js";
import type { EngineClient } from "../../engine/engine-client.js";
import { ignoreGone, isStatus } from "../../engine/engine-error.js";
import { type TaskArchives, TaskError } from "../contract.js";
import type { ContainerTask } from "./container-task.js";

/** The header X-Docker-Container-Path-Stat. */
interface PathStat {
  readonly size: number;
  /** A FileMode of Go. */
  readonly mode: number;
  /** For a symbolic link, where it leads in the end. */
  readonly linkTarget: string;
}

const FOLDER_BIT = 2 ** 31;
/** The bits of Go's ModeType. */
const TYPE_BITS = 0x8f28_0000;
/** The engine answers an upload only at its end. The caller's signal ends one that stalls. */
const UPLOAD_TIMEOUT_MS = 24 * 3_600_000;

export function pathStatOf({ headers }: IncomingMessage): PathStat | undefined {
  const header = headers["x-docker-container-path-stat"];
  return typeof header === "string" ? JSON.parse(Buffer.from(header, "base64").toString()) : undefined;
}

export function containerArchives(client: EngineClient, id: string, { label, spec }: ContainerTask): TaskArchives {
  const path = `/containers/${id}/archive`;
  const tmpfs = spec.mounts.filter(({ type }) => type === MountType.TMPFS).map(({ target }) => cleanPath(target));
  const fail = (error: Error): never => {
    throw new TaskError(`${label}: ${error.message}`, true);
  };
  /** The engine would read and write what lies beneath such a mount, which the container does not see. */
  const visible = (file: string): string => {
    const mount = ["/dev", "/proc", "/sys", ...tmpfs].find((one) => `${file}/`.startsWith(`${one}/`));
    if (mount) fail(new Error(`Docker cannot copy from or to ${mount}, which is in memory; use "tsctl exec" with cat`));
    return file;
  };
  const stat = async (file: string): Promise<PathStat | undefined> => {
    const request = { path, query: { path: visible(file) } };
    const answer = await client
      .stream({ ...request, method: "HEAD" })
      // Only the answer to GET has the reason of a failure.
      .catch((error: unknown) => (isStatus(error, 404) ? undefined : client.stream(request).catch(ignoreGone)))
      .catch(fail);
    answer?.destroy();
    return answer && pathStatOf(answer);
  };
  return {
    async find(file) {
      const named = await stat(file);
      const found = named?.linkTarget ? await stat(named.linkTarget) : named;
      if (!found) return TaskPath.create();
      const kind = found.mode & FOLDER_BIT ? Kind.FOLDER : found.mode & TYPE_BITS ? Kind.SPECIAL : Kind.FILE;
      return { kind, realPath: named?.linkTarget || file, sizeBytes: found.size };
    },
    async pack(file, send, signal) {
      const archive = await client.stream({ path, query: { path: visible(file) }, signal }).catch(fail);
      try {
        for await (const data of archive) await send(data);
      } catch (error) {
        fail(new Error(`the engine has broken off the copy: ${(error as Error).message}`));
      }
    },
    async unpack(folder, archive, signal) {
      const query = { path: visible(folder), noOverwriteDirNonDir: "true" };
      const request = { path, query, archive, signal, timeoutMs: UPLOAD_TIMEOUT_MS };
      (await client.stream({ ...request, method: "PUT" }).catch(fail)).destroy();
    },
  };
}
