/** Checks the words in the specification of a process, in the same way wherever it is written, stored and run. */
import { constants } from "node:os";

/** The names in capabilities(7), without CAP_. */
const CAPABILITIES: ReadonlySet<string> = new Set(
  (
    "AUDIT_CONTROL AUDIT_READ AUDIT_WRITE BLOCK_SUSPEND BPF CHECKPOINT_RESTORE CHOWN DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID " +
    "IPC_LOCK IPC_OWNER KILL LEASE LINUX_IMMUTABLE MAC_ADMIN MAC_OVERRIDE MKNOD NET_ADMIN NET_BIND_SERVICE NET_BROADCAST NET_RAW " +
    "PERFMON SETFCAP SETGID SETPCAP SETUID SYSLOG SYS_ADMIN SYS_BOOT SYS_CHROOT SYS_MODULE SYS_NICE SYS_PACCT SYS_PTRACE " +
    "SYS_RAWIO SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG WAKE_ALARM"
  ).split(" "),
);

/** The resources of setrlimit(2) that Docker's flags name; prlimit(1) has an option for each of them. */
export const ULIMITS: readonly string[] =
  "core cpu data fsize locks memlock msgqueue nice nofile nproc rss rtprio rttime sigpending stack".split(" ");

const SIGNALS: Readonly<Record<string, number>> = constants.signals;

/** Whether a text names a signal by which a process can be stopped: SIGTERM, term or 15. Real-time signals have no names here. */
export function isSignal(text: string): boolean {
  if (/^\d+$/.test(text)) return Object.values(SIGNALS).includes(Number(text));
  return Object.hasOwn(SIGNALS, `SIG${text.toUpperCase().replace(/^SIG/, "")}`);
}

/** Whether an environment variable of this name can be passed on to a process. */
export function isVariableName(name: string): boolean {
  return /^[A-Za-z0-9_./:-]+$/.test(name);
}

/** Normalizes the name of a capability. @returns "CAP_NET_ADMIN" for net_admin, "ALL" for all; undefined for a text that names no capability */
export function capabilityName(text: string): string | undefined {
  const name = text.toUpperCase().replace(/^CAP_/, "");
  if (name === "ALL") return name;
  return CAPABILITIES.has(name) ? `CAP_${name}` : undefined;
}

/** The folders of secrets and configs whose target is a relative path. */
export const SECRETS_FOLDER = "/run/secrets";
export const CONFIGS_FOLDER = "/run/configs";

/** Validates the target path of a secret or config. @returns why a file cannot be given to a process under such a name; undefined when it can */
export function fileTargetProblem(target: string): string | undefined {
  if (target === "") return "is empty";
  if (target.length > 1024 || /[\0\n]/.test(target)) return "is not a valid path";
  const parts = target.replace(/^\//, "").split("/");
  if (parts.some((part) => part === "" || part === "." || part === "..")) {
    return "is not a clean path, because it has an empty, . or .. component";
  }
  return undefined;
}

/** Validates the subpath of a volume mount. @returns why there can be no such folder in a volume; undefined when there can */
export function subpathProblem(subpath: string): string | undefined {
  return subpath.startsWith("/") ? "is not a relative path" : fileTargetProblem(subpath);
}
