/** Decides from the rows when the routing mesh carries IPv6, and for which ports. The module is pure. */
import type { ServiceRow } from "../../cluster-view.js";
import { isBackend, type RowTable, serviceKey } from "../rows/row-table.js";

/** Whether the ingress sandbox balances a service's IPv6 clients. After the label is removed, that lasts until the last task with it has drained. */
export function isBalancedNatively(row: ServiceRow, rows: RowTable): boolean {
  if (row.hasNativeIpv6) return true;
  for (const { address6 } of rows.endpointsOfService(serviceKey(row)).values()) if (address6 !== "") return true;
  return false;
}

/**
 * Whether the host sends new IPv6 clients of a service to the ingress sandbox. After the label is added, the relay serves them until the last task
 * without it has drained: so all tasks share the load, and no relayed connection is older than the tracking of IPv6, which would translate it.
 */
export function takesNativeClients(row: ServiceRow, rows: RowTable): boolean {
  if (!row.hasNativeIpv6) return false;
  return [...rows.endpointsOfService(serviceKey(row)).values()].every((one) => one.address6 !== "" || !isBackend(one));
}
