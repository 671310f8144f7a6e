/** Checks the connection to every manager that this node knows. */
import { LocalNodeState } from "../../../api/generated/tswarm/v1/node.js";
import type { ManagerReply, SecurityProbeContext } from "./context.js";
import { listed } from "./files.js";
import { fail, pass, type SecurityProbe, unknown } from "./probe.js";

/** The limit on managers that are called concurrently; it is far above the three to seven that a cluster usually has. */
const MAX_MANAGERS = 20;
/** The tolerated clock skew: more makes log timestamps misleading, long before it exceeds the hour by which certificates are backdated. */
const MAX_SKEW_MS = 30_000;
/** The difference that can appear between equal clocks, from a date in whole seconds and from the network delay. */
const SKEW_RESOLUTION_MS = 2000;

export const managersReachable: SecurityProbe = {
  name: "TLS to managers",
  describe:
    "each known manager responds, has a certificate from the cluster's root CA, and accepts this node's certificate",
  remedy: "check connectivity (port 2377/tcp), the clocks, and that the manager's certificate has not expired",
  probe: async (context) => {
    const replies = await askAll(context);
    if (replies.length === 0) return undefined;
    const faults = replies.filter(([, { outcome }]) => outcome !== "answered");
    if (faults.length === 0) return pass(`${replies.length} of ${replies.length} managers`);
    return fail(listed(faults.map(([address, { reason }]) => `${address}: ${reason}`)));
  },
};

export const clock: SecurityProbe = {
  name: "clock",
  describe: "this host's clock is in sync with the managers', as certificate validation requires",
  remedy: "enable time synchronization on all hosts (systemd-timesyncd, chrony)",
  probe: async (context) => {
    const replies = await askAll(context);
    if (replies.length === 0) return undefined;
    const skews = replies.flatMap(([address, { skewMs }]) => (skewMs === undefined ? [] : [{ address, skewMs }]));
    if (skews.length === 0) return unknown("no manager reported its time");
    const worst = skews.reduce((a, b) => (Math.abs(b.skewMs) > Math.abs(a.skewMs) ? b : a));
    const seconds = Math.round(Math.abs(worst.skewMs) / 1000);
    const text = `${worst.address} is ${seconds} s ${worst.skewMs > 0 ? "ahead" : "behind"}`;
    if (Math.abs(worst.skewMs) > MAX_SKEW_MS) return fail(text);
    return pass(Math.abs(worst.skewMs) <= SKEW_RESOLUTION_MS ? "no measurable difference" : text);
  },
};

/** The managers' replies, which both probes share. */
const cachedReplies = new WeakMap<SecurityProbeContext, Promise<(readonly [address: string, ManagerReply])[]>>();

function askAll(context: SecurityProbeContext): Promise<(readonly [address: string, ManagerReply])[]> {
  const { managers = [], nodeId = "", state } = context.info ?? {};
  // A locked manager serves no requests, and this node knows when its own manager is locked.
  const serving = managers.filter((one) => state !== LocalNodeState.NODE_LOCKED || one.nodeId !== nodeId);
  const addresses = [...new Set(serving.map(({ addr }) => addr))].slice(0, MAX_MANAGERS);
  const known =
    cachedReplies.get(context) ??
    Promise.all(addresses.map(async (address) => [address, await context.ask(address, "root", "agent")] as const));
  cachedReplies.set(context, known);
  return known;
}
