/** Notices changes of the host's nf_tables without waiting for a resync, since a firewall's reload closes all ports. */
import { RouteMonitor } from "../../../../native-bindings/route/index.js";
import { SystemCallError } from "../../../../native-bindings/system-call-error.js";
import { attempt } from "../../../async/attempt.js";
import { threadCpuMs } from "./thread-cpu.js";

/** Node.js cannot wait for a netlink socket, so it is asked for announcements this often. */
const POLL_MS = 200;
/** The share of a core that repairs may take while another program keeps changing its rules. */
const REPAIR_SHARE = 0.2;

export interface ReloadRepairs {
  readonly onChange: () => void;
  /** Called once the changes have ended. A script could not delete a chain that was filled again behind it. */
  readonly onQuiet: () => void;
  /** Returns a number that stays the same while only the data plane itself writes; undefined if that is not known. */
  readonly version?: () => number | undefined;
}

/** The thread must be in the host's namespace. @returns a function that ends the watch */
export function watchReloads({ onChange, onQuiet, version }: ReloadRepairs): () => void {
  const monitor = attempt(() => RouteMonitor.ofNftables(), SystemCallError);
  if (!monitor) return () => {};
  let nextMs = 0;
  let isChanging = false;
  let seen: number | undefined;
  const timer = setInterval(() => {
    if (!(isChanging || monitor.hasNotices) || performance.now() < nextMs) return;
    const [wasChanging, before] = [isChanging, seen];
    isChanging = monitor.discard();
    seen = version?.();
    if (seen !== undefined) isChanging = seen !== before;
    if (!isChanging && !wasChanging) return;
    const started = { atMs: performance.now(), cpuMs: threadCpuMs() };
    if (isChanging) onChange();
    else onQuiet();
    nextMs = started.atMs + (threadCpuMs() - started.cpuMs) / REPAIR_SHARE;
  }, POLL_MS);
  return () => {
    clearInterval(timer);
    monitor.close();
  };
}
