/**
 * Builds the script that runs restic in confinement, and the input from which it reads what is secret. restic sees the host's programs, network and
 * root certificates, one volume and, if it is local, one repository. Pure.
 */
import { posix } from "node:path";
import type { Repository } from "../../api/generated/tswarm/v1/restic.js";
import { type FilePurpose, localFolderOf, RESTIC_PATH } from "../../model/backups/repository-settings.js";
import { invocation, quote } from "../shell.js";
import { hostProgramsLines } from "../volumes/transfer/rsync-scripts.js";

/** Where restic sees the data, so that all snapshots have the same path. */
export const DATA_PATH = "/volume";
/** Where restic sees a local repository. */
export const REPOSITORY_PATH = "/repository";
/** What the script reports when a local repository is not there; the folder of its target is, or is not. */
export const NO_REPOSITORY = "tswarm: no repository";
export const NO_TARGET = "tswarm: no target";
/** What it reports for a local repository that has data, but no configuration. */
export const NO_CONFIG = "tswarm: no configuration";
/** The script's regular report of the bytes that restic has read and written. */
export const IO_LINE = /^tswarm: io (\d+) (\d+)/;
/** How long restic has to remove its lock after the end of the script's input. */
export const GRACE_SECONDS = 5;

export interface Confinement {
  /** A folder of the host with the folders root, cache and tmp. It lasts for one run, so the final pass finds the first one's trees in the cache. */
  readonly folder: string;
  /** The host name that restic writes into its locks. */
  readonly hostname: string;
  readonly local?: LocalRepository | undefined;
  readonly data?: Data | undefined;
  /** Whether no part of the data's path may be a link. A task that mounts a directory above it could make one at any time. */
  readonly refusesLinks?: boolean;
  /** Whether restic may handle attributes named trusted.*, which takes SYS_ADMIN. */
  readonly isTrusted: boolean;
  readonly isBackground: boolean;
  /**
   * Whether restic is to judge locks. It takes one of its own host name for stale if no process has its pid. Each run has a pid namespace, where
   * restic gets about the same low number, so this run leaves those numbers unused.
   */
  readonly judgesLocks: boolean;
  /** restic is killed after this time, also if the agent hangs. */
  readonly limitSeconds?: number | undefined;
}

interface Data {
  readonly path: string;
  readonly access: "ro" | "rw";
  /** The only files of that folder that restic sees, if not all. The first one must exist. */
  readonly entries?: readonly string[] | undefined;
}

export interface LocalRepository {
  readonly path: string;
  /** A path that exists only if the target's folder is the right one. */
  readonly proof: string;
  readonly creates: boolean;
}

const RESTORE_CAPABILITIES = ["chown", "fowner", "fsetid", "setfcap", "mknod"];
const HOST_FILES = ["resolv.conf", "hosts", "ld.so.cache"];
/** The root certificates of Debian, Red Hat, Arch and SUSE, without the private keys beside them. */
const CERTIFICATE_FOLDERS = [
  "/etc/ssl/certs",
  "/etc/pki/tls/certs",
  "/etc/pki/ca-trust",
  "/etc/ca-certificates",
  "/var/lib/ca-certificates",
];

const fileOf = (purpose: FilePurpose | "password") => `/root/${purpose}`;
const SSH_CONFIG = `BatchMode yes
IdentityFile ${fileOf("ssh-key")}
UserKnownHostsFile ${fileOf("ssh-known-hosts")}
StrictHostKeyChecking yes
ConnectTimeout 20
ServerAliveInterval 15
`;
const FILE_VARIABLES = { "google-credentials": "GOOGLE_APPLICATION_CREDENTIALS", "rclone-config": "RCLONE_CONFIG" };
const FILE_FLAGS = { "ca-cert": "--cacert", "tls-client-cert": "--tls-client-cert" };

/** Process 1 of the namespace. The end of its input, which the agent's death causes too, stops restic. */
const SUPERVISOR = `read -r size && head -c "$size" >/root/start || exit 1
exec 3<&0
(. /root/start) </dev/null 3<&- &
pid=$!
[ -z "$1" ] || { sleep "$1"; kill -KILL $pid; } >/dev/null 2>&1 &
{ cat <&3; kill -INT $pid; sleep ${GRACE_SECONDS}; kill -KILL $pid; } >/dev/null 2>&1 &
while sleep 2; do echo tswarm: io $(sed -n 's/^[rw]char: //p' /proc/$pid/io 2>/dev/null); done >&2 &
wait $pid`;

export function resticScript(confinement: Confinement): string {
  const { folder, hostname, local, data, isTrusted, isBackground, judgesLocks, limitSeconds = "" } = confinement;
  const capabilities = [
    "dac_override",
    ...(data && isTrusted ? ["sys_admin"] : []),
    ...(data?.access === "rw" ? RESTORE_CAPABILITIES : []),
  ];
  const bounds = ["-all", ...capabilities.map((name) => `+${name}`)].join();
  const bind = (path: string, access: string, at: string) =>
    `mount --bind -o ${access},nosuid,nodev,noexec ${quote(path)} .${at}`;
  const lines = [
    ...(local ? localLines(local) : []),
    `mount -t tmpfs -o mode=755,size=16m tswarm ${quote(`${folder}/root`)}`,
    `cd ${quote(`${folder}/root`)}`,
    `mkdir -p dev proc host etc cache tmp root/.ssh .${DATA_PATH} .${REPOSITORY_PATH}`,
    "for name in null urandom; do : >dev/$name; mount --bind -o ro /dev/$name dev/$name; done",
    "mount -t proc -o nosuid,nodev,noexec proc proc",
    `echo ${quote(hostname)} >proc/sys/kernel/hostname`,
    "mount -o remount,bind,ro,nosuid,nodev,noexec proc",
    ...hostProgramsLines(),
    "! mountpoint -q /usr/local || mount --bind -o ro /usr/local usr/local",
    // It may be a link to a folder that is not mounted here.
    `: >restic; mount --bind -o ro "$(PATH=${RESTIC_PATH}; command -v restic)" restic`,
    `for name in ${HOST_FILES.join(" ")}; do [ ! -e /etc/$name ] || cp -L /etc/$name etc; done`,
    `for path in ${CERTIFICATE_FOLDERS.join(" ")}; do`,
    "  [ ! -d $path ] || { mkdir -p .$path; mount --bind -o ro $path .$path; }",
    "done",
    "echo root:x:0:0::/root:/bin/sh >etc/passwd",
    "echo hosts: files dns >etc/nsswitch.conf",
    `printf %s ${quote(SSH_CONFIG)} >root/.ssh/config`,
    bind(`${folder}/cache`, "rw", "/cache"),
    bind(`${folder}/tmp`, "rw", "/tmp"),
    ...(local ? [bind(local.path, "rw", REPOSITORY_PATH)] : []),
    ...(data?.entries ? fileLines(data.path, data.entries) : data ? [bind(data.path, data.access, DATA_PATH)] : []),
    ...(data && !data.entries && confinement.refusesLinks ? [sameDirectoryLine(data.path)] : []),
    // A task that swaps a folder for a link must not lead restic to its own keys. Older systems lack the option.
    ...(data?.access === "ro"
      ? [`mount -o remount,bind,ro,nosuid,nodev,noexec,nosymfollow .${DATA_PATH} 2>/dev/null || :`]
      : []),
    "pivot_root . host",
    "umount --lazy /host",
    ...(judgesLocks ? ["for _ in $(seq 500); do (:); done"] : []),
    `exec setpriv --no-new-privs --inh-caps=-all --bounding-set=${bounds} -- sh -c ${quote(SUPERVISOR)} sh ${limitSeconds}`,
  ];
  const priority = isBackground ? "nice -n 10 ionice -t -c 2 -n 7 " : "";
  return `exec ${priority}unshare --mount --pid --ipc --uts --fork --kill-child -- sh -ec ${quote(lines.join("\n"))}`;
}

/** Returns what the script reads first: commands that write the secrets to its memory, and start restic. */
export function resticInput(repository: Repository, args: readonly string[]): string {
  const { location, password, files, options } = repository;
  const given = (table: Record<string, string>) =>
    Object.entries(table).flatMap(([purpose, name]) =>
      purpose in files ? [[name, fileOf(purpose as FilePurpose)] as const] : [],
    );
  const environment = {
    ...repository.environment,
    ...Object.fromEntries(given(FILE_VARIABLES)),
    PATH: RESTIC_PATH,
    HOME: "/root",
    TMPDIR: "/tmp",
    TZ: "UTC",
    RESTIC_CACHE_DIR: "/cache",
    RESTIC_PROGRESS_FPS: "2",
    RESTIC_REPOSITORY: localFolderOf(location) === undefined ? location : REPOSITORY_PATH,
    RESTIC_PASSWORD_FILE: fileOf("password"),
  };
  const flags = [
    ...given(FILE_FLAGS).flat(),
    ...Object.entries(options).map(([name, value]) => `--option=${name}=${value}`),
  ];
  // printf is built into the shell, so its arguments are on no command line. ssh refuses a key without a final line feed.
  const write = ([name, content]: readonly [string, Uint8Array]) =>
    `printf %s ${Buffer.from(content).toString("base64")}'' | base64 -d >/root/${name}; echo >>/root/${name}`;
  const { exports, exec } = invocation(Object.entries(environment), ["/restic", ...flags, ...args]);
  // The braces keep the shell from running input that was cut off.
  const text = [
    // "restic repair packs" saves copies in its working directory.
    "{ set -e; umask 077; cd /tmp",
    ...Object.entries({ ...files, password: Buffer.from(password) }).map(write),
    ...exports,
    exec,
    "}\n",
  ].join("\n");
  return `${Buffer.byteLength(text)}\n${text}`;
}

/** Returns a command that fails unless the directory that was mounted is the one whose real path this is. */
function sameDirectoryLine(path: string): string {
  const identity = `cd -P ${quote(path)} && [ "$(pwd -P)" = ${quote(path)} ] && stat -c %d:%i .`;
  return `[ "$(${identity})" = "$(stat -c %d:%i .${DATA_PATH})" ] || { echo ${quote(path)} has a symbolic link in its path >&2; exit 1; }`;
}

/** Returns commands that mount single files read-only. They fail if a link has led to another file. */
function fileLines(folder: string, names: readonly string[]): readonly string[] {
  return names.map((name, at) => {
    const [source, target] = [quote(posix.join(folder, name)), quote(`.${DATA_PATH}/${name}`)];
    const real = `cd -P ${quote(folder)} && [ "$(pwd -P)" = ${quote(folder)} ] && stat -c %d:%i ${quote(`./${name}`)}`;
    const commands = [
      `: >${target}`,
      `mount --bind -o ro,nosuid,nodev,noexec ${source} ${target}`,
      `[ "$(${real})" = "$(stat -c %d:%i ${target})" ] || { echo ${source} has a symbolic link in its path >&2; exit 1; }`,
    ].join("\n");
    return at === 0 ? commands : `if [ -f ${source} ]; then\n${commands}\nfi`;
  });
}

/** The agent does not look at the folder itself, because a share that hangs would block it. */
function localLines({ path, proof, creates }: LocalRepository): readonly string[] {
  const fail = (line: string) => `{ echo ${quote(line)} >&2; exit 1; }`;
  const data = ["data", "index", "snapshots"].map((name) => quote(posix.join(path, name))).join(" ");
  return [
    `if [ ! -e ${quote(posix.join(path, "config"))} ]; then`,
    `  [ -e ${quote(proof)} ] || ${fail(NO_TARGET)}`,
    `  [ -z "$(find ${data} -type f -print -quit 2>/dev/null)" ] || ${fail(NO_CONFIG)}`,
    // An interrupted init has left any key that is there.
    `  ${creates ? `(umask 077; mkdir -p ${quote(path)}; rm -f ${quote(path)}/keys/*)` : fail(NO_REPOSITORY)}`,
    "fi",
  ];
}
