/** Lists or sends the files of a backup for `tsctl backup files` and `fetch`. It writes nothing to the repository. */
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { join, posix } from "node:path";
import { Writable } from "node:stream";
import {
  type BackupContent,
  BackupEntry,
  type BackupPart,
  type ReadSnapshotRequest,
  ResticFilesService,
} from "../../api/generated/tswarm/v1/backup_files.js";
import { timestampOf } from "../../api/time.js";
import { FETCH_STALL_MS } from "../../model/backups/files.js";
import { jsonOf } from "../../model/text/decode.js";
import { volumeNameProblem } from "../../model/volumes/volume-name.js";
import {
  failedPrecondition,
  invalidArgument,
  notFound,
  resourceExhausted,
  StatusError,
} from "../../rpc/status-error.js";
import { type CallHandler, streamHandler } from "../calls/call-handler.js";
import { type BackupNode, backupsFolder } from "./node-backup.js";
import { Restic } from "./restic.js";
import { DATA_PATH } from "./restic-scripts.js";

/** The limit on backups that are read at once, because each restic uses some hundred MB. */
const MAX_AT_ONCE = 4;
/** A list is held in memory, here and by the client that aligns its columns. */
const MAX_LISTED = 100_000;
/** With paths of 4 KiB, a message stays below gRPC's limit. */
const ENTRIES_IN_PART = 500;
const MAX_SPECIAL_NAMES = 10_000;
const ORDINARY_TYPES = ["file", "dir", "symlink"];

/** A line of `restic ls --json`. */
interface ListedNode {
  readonly path?: string;
  readonly type: string;
  readonly size?: number;
  readonly mode?: number;
  readonly uid: number;
  readonly gid: number;
  readonly mtime: string;
}

interface Reading extends Pick<ReadSnapshotRequest, "volume" | "snapshotId" | "path"> {
  readonly restic: Restic;
  readonly signal: AbortSignal;
  send(part: BackupPart["part"]): Promise<void>;
}

export function backupFilesHandler(node: BackupNode): CallHandler {
  let running = 0;
  const handler = streamHandler(ResticFilesService.read, async ({ requests, send, over }) => {
    for await (const request of requests) {
      if (running >= MAX_AT_ONCE)
        throw resourceExhausted(`the node is already reading ${running} backups, which is its limit; try again later`);
      running++;
      return serve(node, request, (part) => send({ part }), over).finally(() => running--);
    }
  });
  return { ...handler, isBulk: true };
}

async function serve(
  { nodeId, noHostAccess, stateDir, runDir, isUnit }: BackupNode,
  request: ReadSnapshotRequest,
  send: Reading["send"],
  signal: AbortSignal,
): Promise<void> {
  const { volume, repository, snapshotId, lists } = request;
  const problem = volumeNameProblem(volume);
  if (problem !== undefined) throw invalidArgument(problem);
  if (!repository || !/^[0-9a-f]+$/.test(snapshotId)) throw invalidArgument("the request names no backup");
  await mkdir(backupsFolder(stateDir), { recursive: true, mode: 0o700 });
  const folder = await mkdtemp(join(backupsFolder(stateDir), "files-"));
  try {
    const unitFolder = isUnit ? join(runDir, "backups") : undefined;
    const restic = new Restic(
      { nodeId, noHostAccess, folder, unitFolder, stallMs: FETCH_STALL_MS },
      repository,
      volume,
    );
    await (lists ? list : fetch)({ ...request, restic, signal, send });
  } catch (error) {
    throw error instanceof StatusError ? error : failedPrecondition((error as Error).message);
  } finally {
    await rm(folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

async function list(reading: Reading): Promise<void> {
  const entries: BackupEntry[] = [];
  let count = 0;
  const own = await walk(reading, [], (entry) => {
    if (++count <= MAX_LISTED) entries.push(entry);
  });
  if (own.type !== "dir") entries.push(own);
  while (entries.length > 0) {
    await reading.send({ $case: "entries", value: { entries: entries.splice(0, ENTRIES_IN_PART) } });
  }
  if (count > MAX_LISTED) {
    throw resourceExhausted(
      `only ${MAX_LISTED} of the folder's ${count} entries are listed; fetch the folder to see all entries`,
    );
  }
}

/** `restic dump` ends an archive without an error at a folder that it cannot read. The walk before it fails there. */
async function fetch(reading: Reading): Promise<void> {
  const { restic, snapshotId, path, signal, send } = reading;
  const below = { sizeBytes: 0, count: 0, specialCount: 0, specialNames: [] as string[] };
  const entry = await walk(reading, ["--recursive"], ({ type, sizeBytes, path: own }) => {
    below.sizeBytes += sizeBytes;
    if (ORDINARY_TYPES.includes(type)) below.count++;
    else {
      below.specialCount++;
      const name = posix.basename(own);
      if (own === posix.join(path, name) && below.specialNames.length < MAX_SPECIAL_NAMES)
        below.specialNames.push(name);
    }
  });
  if (entry.type !== "file" && entry.type !== "dir") {
    const what =
      entry.type === "symlink"
        ? "a symbolic link; fetch the folder that contains the link"
        : "neither a file nor a folder";
    throw failedPrecondition(`${JSON.stringify(path)} in backup ${snapshotId} is ${what}`);
  }
  const content: BackupContent = { ...below, entry, sizeBytes: below.sizeBytes + entry.sizeBytes };
  await send({ $case: "content", value: content });
  const output = new Writable({
    write: (value: Buffer, _encoding, done) => void send({ $case: "data", value }).then(() => done(), done),
  });
  await restic.read(snapshotId, path, output, signal);
}

/** Calls a function for the entries below the path. @returns the path's own entry @throws StatusError, ResticError */
async function walk(
  { restic, volume, snapshotId, path, signal }: Reading,
  flags: readonly string[],
  onEntry: (entry: BackupEntry) => void,
): Promise<BackupEntry> {
  const top = posix.join(DATA_PATH, path);
  let own: BackupEntry | undefined;
  const onLine = (line: string): boolean => {
    const node = line.startsWith('{"name":') ? (jsonOf(line) as ListedNode | undefined) : undefined;
    if (node?.path === top) own = entryOf(node);
    else if (node?.path?.startsWith(`${top}/`)) onEntry(entryOf(node));
    return node !== undefined;
  };
  await restic.inspect({ args: ["ls", "--json", ...flags, snapshotId, top], onLine }, signal);
  if (own) return own;
  const advice = `a path begins at the top of the volume; to list the top folder, run "tsctl backup files ${volume}"`;
  throw notFound(`backup ${snapshotId} of volume ${volume} has no ${JSON.stringify(path)}; ${advice}`);
}

function entryOf({ path = "", type, size = 0, mode = 0, uid, gid, mtime }: ListedNode): BackupEntry {
  const modified = timestampOf(Date.parse(mtime) || 0);
  const inVolume = path.slice(DATA_PATH.length + 1);
  return BackupEntry.fromPartial({ path: inVolume, type, sizeBytes: size, mode: mode & 0o777, uid, gid, modified });
}
