/**
 * Waits until new IPv6 addresses can be used. The kernel accepts an IPv6 address at once, but adds its local route a little
 * later: this is done by a work queue that waits for the lock of all network configuration, also without duplicate address
 * detection (addrconf_dad_work of net/ipv6/addrconf.c). Until then, packets to the address are dropped.
 */
import { NetlinkError } from "../native-bindings/netlink/errors.js";
import { splitPrefix } from "../native-bindings/route/index.js";
import type { NamespaceHandles } from "./namespace-handles.js";
import type { Step } from "./steps.js";

export type AddressStep = Extract<Step, { readonly kind: "replace-address" }>;

/** Timeout for all addresses together. It allows for a contended RTNL lock, but is short because the wait blocks the data plane. */
const TIMEOUT_MS = 1000;
/** Pause between two checks. It is short because a check is only one route lookup, and a task's start waits for it. */
const POLL_INTERVAL_MS = 1;

/**
 * Blocks the thread until packets reach the addresses, for a second at most.
 * @returns the steps whose addresses packets do not reach by then
 * @throws NetlinkTransportError
 */
export function awaitUsable(steps: readonly AddressStep[], handles: NamespaceHandles): readonly AddressStep[] {
  const deadline = performance.now() + TIMEOUT_MS;
  return steps.filter((step) => {
    while (!isUsable(step, handles)) {
      if (performance.now() > deadline) return true;
      pause(POLL_INTERVAL_MS);
    }
    return false;
  });
}

function isUsable({ place, object }: AddressStep, handles: NamespaceHandles): boolean {
  const destination = splitPrefix(object.prefix).address;
  try {
    return handles.get(place).socket.routeTo({ destination }).type === "local";
  } catch (error) {
    if (error instanceof NetlinkError) return false;
    throw error;
  }
}

/** A word that no thread notifies, so that waiting on it always lasts until the timeout. */
const NEVER = new Int32Array(new SharedArrayBuffer(4));

/** Blocks the thread for the given time, for synchronous work that has to wait for the kernel. */
export function pause(ms: number): void {
  Atomics.wait(NEVER, 0, 0, ms);
}
