/**
 * Builds the scripts that run rsync(1) at both ends of a transfer, connected by their standard input and output. Each end sees only the host's
 * programs and the volume, and has no network. Pure.
 */
import { quote } from "../../shell.js";

export interface RsyncPlace {
  /** The volume's data on the host. */
  readonly data: string;
  /** An empty folder, on which the script mounts its root. */
  readonly root: string;
}

/** Which files a run sends: those whose size or time differs, only the small ones of these, all, or those that a file lists, separated by NUL. */
export type FileSelection = "differing" | "small" | "all" | { readonly list: string };

/** Of a file above this size, a block run sends only what has changed. A smaller one is sent whole in less time than such a run takes to start. */
export const LARGE_FILE_BYTES = 4 << 20;

/** The time without any data after which either end gives up. rsync sends keep-alive messages while it works. */
export const TIMEOUT_SECONDS = 60;

/** Attributes named trusted.* can be neither read nor written without sys_admin. */
const SENDER_CAPABILITIES = ["dac_override", "sys_admin"];
const RECEIVER_CAPABILITIES = [
  ...SENDER_CAPABILITIES,
  "chown",
  "fowner",
  "fsetid",
  "setfcap",
  "mknod",
  "sys_chroot",
  "setgid",
  "setuid",
];

const DAEMON_CONFIG = `log file = /dev/null
reverse lookup = no
forward lookup = no
[volume]
path = /volume
use chroot = yes
munge symlinks = no
numeric ids = yes
uid = 0
gid = 0
read only = no
write only = yes
timeout = ${TIMEOUT_SECONDS}
`;

/** What rsync starts in place of ssh. It relays to the script's own standard streams, and ends when the receiver has. */
const BRIDGE = "exec 5<&0\ncat <&5 >&4 &\nexec cat <&3\n";

const OPTIONS = [
  // rsync sends a hole as zeros, so a sparse file takes as long as a full one. A hole that is punched into a large file during a move stays zeros.
  ...["--archive", "--hard-links", "--acls", "--xattrs", "--sparse", "--numeric-ids", "--modify-window=-1"],
  // SELinux labels belong to a host's policy. With any such rule, rsync no longer leaves out system.* by itself.
  ...["--filter=-x security.selinux", "--filter=-x system.*"],
  ...["--no-motd", `--timeout=${TIMEOUT_SECONDS}`, "--rsh=sh /bridge"],
  // rsync's own search for unchanged blocks reads both copies while the service is down, and takes longer than sending a file over a LAN.
  "--whole-file",
  // Otherwise the bridge writes to a non-blocking socket, and cat fails when that is full.
  "--blocking-io",
];

const TREE_OPTIONS = { differing: [], small: [`--max-size=${LARGE_FILE_BYTES}`], all: ["--ignore-times"] };

export function senderScript(place: RsyncPlace, selection: FileSelection): string {
  const chosen =
    typeof selection === "string"
      ? ["--delete", ...TREE_OPTIONS[selection]]
      : ["--ignore-times", "--force", "--from0", "--files-from=/list"];
  const command = ["rsync", ...OPTIONS, ...chosen, "/volume/", "target::volume/"].map(quote).join(" ");
  const setup = [
    `printf %s ${quote(BRIDGE)} >bridge`,
    ...(typeof selection === "string" ? [] : [": >list", `mount --bind -o ro ${quote(selection.list)} list`]),
  ];
  return confined(place, "ro", setup, SENDER_CAPABILITIES, `${command} 3<&0 4>&1 </dev/null >&2`);
}

export function receiverScript(place: RsyncPlace): string {
  const setup = [`printf %s ${quote(DAEMON_CONFIG)} >rsyncd.conf`];
  return confined(place, "rw", setup, RECEIVER_CAPABILITIES, "rsync --server --daemon --config=/rsyncd.conf .");
}

/** Returns a script that succeeds if rsync can be run in confinement on this host. */
export function trialScript(place: RsyncPlace): string {
  return confined(place, "ro", [], RECEIVER_CAPABILITIES, "rsync --version");
}

/** Returns commands that make the host's programs and libraries visible, read-only, below the working folder. */
export function hostProgramsLines(): readonly string[] {
  return [
    "for name in usr bin sbin lib lib64; do",
    "  if [ -L /$name ]; then echo /$name; elif [ -d /$name ]; then mkdir $name; mount --bind -o ro /$name $name; fi",
    "done >links",
    "xargs -r cp -Pt . <links",
  ];
}

/** The shell stays process 1 of the new namespace, so that the command gets signals as usual, and its end kills whatever it has started. */
export function confined(
  { data, root }: RsyncPlace,
  access: "ro" | "rw",
  setup: readonly string[],
  capabilities: readonly string[],
  command: string,
): string {
  const bounds = ["-all", ...capabilities.map((name) => `+${name}`)].join();
  const lines = [
    `mount -t tmpfs -o mode=755,size=1m tswarm ${quote(root)}`,
    `cd ${quote(root)}`,
    "mkdir dev proc volume host",
    ": >dev/null",
    "mount --bind /dev/null dev/null",
    "mount -t proc -o ro,nosuid,nodev,noexec proc proc",
    ...hostProgramsLines(),
    `mount --bind -o ${access},nosuid,nodev,noexec ${quote(data)} volume`,
    ...setup,
    "pivot_root . host",
    "umount --lazy /host",
    `exec setpriv --no-new-privs --inh-caps=-all --bounding-set=${bounds} -- sh -c ${quote(`${command}; exit $?`)}`,
  ];
  return `exec unshare --mount --pid --net --ipc --uts --fork --kill-child -- sh -ec ${quote(lines.join("\n"))}`;
}
