/**
 * Finds the containers that have an earlier socket mounted. A bind mount holds a file, not its name, and a socket's file cannot be listened on a
 * second time. So each start of the daemon leaves such containers with a socket that is dead.
 */
import { closeSync, openSync, readFileSync, realpathSync } from "node:fs";
import { open, readdir } from "node:fs/promises";
import { join, relative } from "node:path";
import { unescapeMountPath } from "../../host/cgroup-hierarchies.js";

/** A socket, and how proc_pid_mountinfo(5) names it as the root of a mount. */
export interface MountSource {
  readonly path: string;
  /** "major:minor" of its file system. */
  readonly device: string;
  /** Its path within that file system. */
  readonly root: string;
}

export interface DeadMount {
  /** The socket that has replaced the mounted one. */
  readonly source: string;
  /** The mount point, as the process sees it. */
  readonly target: string;
  readonly isReadOnly: boolean;
}

export interface ProcessMount extends DeadMount {
  /** A process that has the mount. */
  readonly pid: number;
}

/** What the kernel appends to the root of a mount that has lost its name. */
const DELETED = "//deleted";
/** Enough of a mount table to tell namespaces apart: it begins with the id of a mount, which is unique on the host. */
const HEAD_BYTES = 32;
/** open(2) with this flag opens any kind of file, and only to refer to it. */
const O_PATH = 0o10000000;

/** Picks the mounts of replaced sockets from the text of a mountinfo file. Pure. */
export function deadMountsIn(mountinfo: string, sources: readonly MountSource[]): readonly DeadMount[] {
  return mountinfo.split("\n").flatMap((line) => {
    if (!line.includes(DELETED)) return [];
    const [, , device, root = "", target = "", options = ""] = line.split(" ");
    const source = sources.find((one) => one.device === device && one.root + DELETED === unescapeMountPath(root));
    if (!source) return [];
    return [{ source: source.path, target: unescapeMountPath(target), isReadOnly: options.startsWith("ro") }];
  });
}

/** Searches all mount namespaces of the host that have a process. @throws Error when a socket does not exist */
export async function findDeadMounts(sockets: readonly string[]): Promise<readonly ProcessMount[]> {
  const sources = sockets.map(sourceOf);
  const seen = new Set<string>();
  const found: ProcessMount[] = [];
  for (const pid of (await readdir("/proc")).map(Number).filter(Number.isInteger)) {
    // A process may end at any time.
    const mountinfo = await readIfNew(pid, seen).catch(() => "");
    for (const mount of deadMountsIn(mountinfo, sources)) found.push({ ...mount, pid });
  }
  return found;
}

/** Reads the mount table of a process. @returns "" for one that was seen before, since the host's own may have thousands of lines and of processes */
async function readIfNew(pid: number, seen: Set<string>): Promise<string> {
  const file = await open(`/proc/${pid}/mountinfo`);
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(HEAD_BYTES), 0, HEAD_BYTES);
    const head = buffer.subarray(0, bytesRead);
    if (seen.has(head.toString())) return "";
    const text = Buffer.concat([head, await file.readFile()]).toString();
    seen.add(head.toString());
    return text;
  } finally {
    await file.close();
  }
}

function sourceOf(path: string): MountSource {
  const fd = openSync(path, O_PATH);
  try {
    const [, id] = /^mnt_id:\s*(\d+)$/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, "utf8")) ?? [];
    const lines = readFileSync("/proc/self/mountinfo", "utf8").split("\n");
    const [, , device, root, point] = lines.find((line) => line.startsWith(`${id} `))?.split(" ") ?? [];
    if (!device || !root || !point) throw new Error(`cannot find the mount that contains ${path}`);
    return {
      path,
      device,
      root: join(unescapeMountPath(root), relative(unescapeMountPath(point), realpathSync(path))),
    };
  } finally {
    closeSync(fd);
  }
}
