/**
 * Sending 300 MB to three nodes takes longer than all else in a short test. So its base image has only the programs
 * that the Dockerfile runs, and the tasks mount the others.
 */
import { execFile } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";

const MOUNTED = ["usr/bin", "usr/lib", "usr/share"];
const PROGRAMS = ["sh", "apt-get", "dpkg", "rm", "install"].map((name) => `/usr/bin/${name}`).join(" ");
const SPLIT = `tar -xf "$1" --numeric-owner '--exclude=./dev/*'
  files="${PROGRAMS} $(chroot . ldd ${PROGRAMS} | grep -o '/lib/[^ ]*' | sed 's,^,/usr,')"
  { echo $files /usr/share/dpkg usr/lib/*/ld-linux* | xargs -n 1; chroot . realpath $files; } | sed 's,^/,,' | sort -u |
    tar -c --numeric-owner --exclude=var/lib/dpkg/info $(ls | grep -vx usr) usr/sbin usr/lib?* --files-from=-`;

export interface ThinImage {
  /** A tar archive. */
  readonly base: Buffer;
  /** What a service of a Compose file needs with it. */
  readonly volumes: readonly string[];
}

/** @param archive the files of the whole image @param folder a new one for them, which all hosts see */
export async function thinImage(archive: string, folder: string): Promise<ThinImage> {
  mkdirSync(folder);
  const options = { cwd: folder, encoding: "buffer", maxBuffer: 1 << 30 } as const;
  const flags = ["-e", "-o", "pipefail", "-O", "nullglob", "-c"];
  const { stdout } = await promisify(execFile)("bash", [...flags, SPLIT, "bash", archive], options);
  return { base: stdout, volumes: MOUNTED.map((path) => `${join(folder, path)}:/${path}:ro`) };
}
