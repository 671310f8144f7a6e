/** Finds the programs of the host that have an address of the loopback for themselves, as systemd-resolved has 127.0.0.53. */
import { LOCALHOST } from "../../../model/ports/host-listeners.js";
import { type LoopbackListener, loopbackListeners } from "./listening-ports.js";

/** Each pass over the kernel asks, and a burst of changes has many. */
const MAX_AGE_MS = 1000;

/** Returns a function that lists them. The thread must be in the host's namespace when it is called. */
export function loopbackPrograms(): (protocol: "tcp" | "udp") => readonly LoopbackListener[] {
  const known = new Map<string, { readonly atMs: number; readonly found: readonly LoopbackListener[] }>();
  return (protocol) => {
    const last = known.get(protocol);
    const atMs = performance.now();
    if (last && atMs - last.atMs < MAX_AGE_MS) return last.found;
    const found = loopbackListeners(protocol).filter(({ address }) => address !== LOCALHOST);
    known.set(protocol, { atMs, found });
    return found;
  };
}
