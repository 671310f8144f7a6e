/**
 * Generates the script that confines HAProxy and becomes it. This module is pure.
 *
 * The script is process 1 of new PID, mount, IPC and UTS namespaces, in the network namespace of the ingress sandbox. It builds a root that has
 * the host's programs and libraries and HAProxy's own folder, and gives up every privilege.
 */
import { dirname } from "node:path";
import { NAMESPACE_FOLDER } from "../../../netns/namespace.js";
import { quote } from "../shell.js";
import type { ProxyFolder, ProxyLaunch } from "./proxy-folder.js";

/** On most hosts all but the first are symbolic links into it. The last has the ciphers of Fedora's and RHEL's OpenSSL. */
const SYSTEM_FOLDERS = ["/usr", "/bin", "/sbin", "/lib", "/lib64", "/etc/crypto-policies"];
const SYSTEM_FILES = ["/etc/ld.so.cache", "/dev/null", "/dev/urandom"];
/** The settings of the ingress sandbox's own connections. Those that it forwards are not affected. */
const SYSCTLS = {
  // Otherwise many short connections to one task use up the local ports.
  tcp_tw_reuse: 1,
  // A request that was sent to a host that has died fails after about 25 s instead of 15 minutes.
  tcp_retries2: 6,
};
/**
 * HAProxy caches only a few of its large buffers, and frees the others. By default glibc returns free memory to the kernel from 128 KiB on, so that
 * every second or third request would cause a page fault.
 */
const KEPT_HEAP_BYTES = 16 * 1024 * 1024;

export function proxyScript(
  folder: Pick<ProxyFolder, "root" | "haproxy" | "pidFile">,
  { program, owner, maxDescriptors }: ProxyLaunch,
  args: readonly string[],
): string {
  const isSystemProgram = SYSTEM_FOLDERS.some((path) => program.startsWith(`${path}/`));
  const folders = isSystemProgram ? SYSTEM_FOLDERS : [...SYSTEM_FOLDERS, dirname(program)];
  const own = quote(folder.haproxy);
  return [
    "set -e",
    "umask 022",
    // The host's /proc has the process id by which the agent knows this process.
    "read -r pid _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ start _ </proc/self/stat",
    `echo "$pid $start" >${quote(folder.pidFile)}`,
    ...Object.entries(SYSCTLS).map(([name, value]) => `echo ${value} >/proc/sys/net/ipv4/${name}`),
    // A core dump would put the keys on a disk, and Debian's systemd-coredump ignores the limit below. With this filter a dump has no memory.
    "[ ! -e /proc/self/coredump_filter ] || echo 0 >/proc/self/coredump_filter",
    // These mounts would keep the sandboxes of ended tasks alive.
    `umount -l ${NAMESPACE_FOLDER} 2>/dev/null || :`,
    `mount -t tmpfs -o nosuid,nodev,noexec,mode=755,size=64k tswarm ${quote(folder.root)}`,
    `cd ${quote(folder.root)}`,
    `mkdir -p dev etc proc .${own}`,
    `for path in ${folders.map(quote).join(" ")}; do`,
    '  if [ -L "$path" ]; then cp -P "$path" ".$path"',
    '  elif [ -d "$path" ]; then mkdir -p ".$path"; mount -o rbind,ro,nosuid,nodev "$path" ".$path"; fi',
    "done",
    `for path in ${SYSTEM_FILES.join(" ")}; do`,
    '  if [ -e "$path" ]; then : >".$path"; mount --bind "$path" ".$path"; fi',
    "done",
    `mount -o bind,nosuid,nodev,noexec ${own} .${own}`,
    "mount -t proc -o ro,nosuid,nodev,noexec tswarm proc",
    `export MALLOC_TRIM_THRESHOLD_=${KEPT_HEAP_BYTES}`,
    `exec prlimit --nofile=${maxDescriptors} --core=0 chroot . \\`,
    `  setpriv --reuid=${owner.uid} --regid=${owner.gid} --clear-groups --no-new-privs --inh-caps=-all --bounding-set=-all -- \\`,
    `  ${[program, ...args].map(quote).join(" ")}`,
    "",
  ].join("\n");
}
