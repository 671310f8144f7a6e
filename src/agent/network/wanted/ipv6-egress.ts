/** Decides which tasks may connect to IPv6 addresses outside of the cluster. The module is pure. */
import type { LocalTask } from "../local-task.js";
import type { NetworkFacts } from "../network-facts.js";

/** No network gives its tasks a way out by IPv6. */
export function hasIpv6Egress(
  _task: LocalTask,
  _state: { readonly networks: ReadonlyMap<string, NetworkFacts> },
): boolean {
  return false;
}
