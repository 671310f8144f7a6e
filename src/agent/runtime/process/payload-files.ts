/**
 * Provides a task's secrets and configs as files that only the task can see: on in-memory file systems in its own mount namespace. Their data arrives through
 * a FIFO, one file after another, and is never on a disk or in a script. Only {@link PayloadFeed} does I/O.
 */

import { closeSync, constants, openSync } from "node:fs";
import { Socket } from "node:net";
import { dirname, join } from "node:path";
import type { ConfigReference, FileTarget, SecretReference } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { CONFIGS_FOLDER, fileTargetProblem, SECRETS_FOLDER } from "../../../model/process/process-rules.js";
import { quote } from "../../shell.js";
import type { PayloadFile } from "../contract.js";

/** The name of the FIFO in the task's folder. */
export const PAYLOADS = "payloads";

/** The folders that contain the files whose names have no leading slash. */
export type PayloadFolders = Readonly<Record<PayloadFile["kind"], string>>;

const FOLDERS: PayloadFolders = { secret: SECRETS_FOLDER, config: CONFIGS_FOLDER };

/** Reads a task's references to secrets and configs. @param fail called with the reason when such a file can never exist */
export function readPayloadFiles(
  secrets: readonly SecretReference[],
  configs: readonly ConfigReference[],
  fail: (reason: string) => never,
  folders = FOLDERS,
): readonly PayloadFile[] {
  const read = (kind: PayloadFile["kind"], id: string, name: string, file: FileTarget | undefined): PayloadFile => {
    if (!file) return fail(`${kind} ${name} has no target file`);
    const folder = folders[kind];
    const target = file.name.startsWith(`${folder}/`) ? file.name.slice(folder.length + 1) : file.name;
    const why = fileTargetProblem(target);
    if (why !== undefined) fail(`${kind} ${name}: the target ${JSON.stringify(file.name)} ${why}`);
    const [uid, gid] = [file.uid, file.gid].map((text) => Number(text || "0")) as [number, number];
    if (![uid, gid].every((number) => Number.isInteger(number) && number >= 0)) {
      fail(`${kind} ${name}: uid and gid must be numbers`);
    }
    return { kind, id, name, folder, target, uid, gid, mode: file.mode & 0o777 };
  };
  return [
    ...secrets.map(({ secretId, secretName, target }) => read("secret", secretId, secretName, target?.value)),
    ...configs.map(({ configId, configName, target }) =>
      read("config", configId, configName, target?.$case === "file" ? target.value : undefined),
    ),
  ];
}

/** The additional space for each file: an in-memory file system stores whole pages and metadata, which is more than the data. */
const OVERHEAD_PER_FILE_BYTES = 16 * 1024;
const FLAGS = "nosuid,nodev,noexec";

/**
 * Returns lines for the set-up that create the files. They read the FIFO through file descriptor 7, and fail if the data ends too early.
 * @param sizes the sizes of the files, in bytes
 */
export function payloadLines(files: readonly PayloadFile[], sizes: readonly number[]): readonly string[] {
  if (files.length === 0) return [];
  const folders = [...new Set(files.map(({ folder }) => folder))];
  const tmpfsSize = (folder: string) =>
    files.reduce((sum, file, at) => (file.folder === folder ? sum + sizes[at]! + OVERHEAD_PER_FILE_BYTES : sum), 0);
  return [
    `exec 7<${PAYLOADS}`,
    ...folders.flatMap((folder) => [
      `mkdir -p -m 755 ${quote(folder)}`,
      `mount -t tmpfs -o ${FLAGS},mode=755,size=${tmpfsSize(folder)} tswarm ${quote(folder)}`,
    ]),
    ...files.flatMap((file, at) => fileLines(file, sizes[at]!, at)),
    ...folders.map((folder) => `mount -o remount,bind,ro,${FLAGS} ${quote(folder)}`),
    "exec 7<&-",
  ];
}

function fileLines({ folder, target, uid, gid, mode, name }: PayloadFile, size: number, at: number): readonly string[] {
  const isBound = target.startsWith("/");
  const path = quote(isBound ? join(folder, `.${at}`) : join(folder, target));
  const parent = dirname(target);
  return [
    ...(isBound || parent === "." ? [] : [`(umask 022; mkdir -p ${quote(join(folder, parent))})`]),
    `head -c ${size} <&7 >${path}`,
    `if [ "$(wc -c <${path})" -ne ${size} ]; then echo ${quote(`${name} was not received completely`)} >&2; exit 1; fi`,
    `chown ${uid}:${gid} ${path}`,
    `chmod ${mode.toString(8)} ${path}`,
    // The mount keeps the file after its name was removed.
    ...(isBound ? [`mount --no-canonicalize -o bind,ro,${FLAGS} ${path} ${quote(target)}`, `rm ${path}`] : []),
  ];
}

/** Writes a task's secrets and configs into the FIFO that its set-up reads. */
export class PayloadFeed {
  readonly #socket: Socket;

  /** Opens the FIFO, so that the set-up finds a writer, and begins to write. */
  constructor(path: string, data: readonly Uint8Array[]) {
    const fd = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
    this.#socket = new Socket({ fd, readable: false });
    // Errors are ignored here, because the set-up notices and reports missing data.
    this.#socket.on("error", () => this.#socket.destroy());
    for (const bytes of data) this.#socket.write(bytes);
  }

  /** Closes the FIFO: a process that still reads from it gets the end of file. */
  close(): void {
    this.#socket.destroy();
  }

  /** Ends the wait of a set-up for data from an agent process that no longer exists, by giving it the end of file. */
  static hangUp(path: string): void {
    closeSync(openSync(path, constants.O_RDWR | constants.O_NONBLOCK));
  }
}
