/** Keeps the rows of services that are held after a recovery as the node has them. The module is pure. */
import type { RowUpdate } from "../../api/generated/tswarm/v1/link.js";
import type { ClusterView } from "../cluster-view.js";

/** Returns an update that neither changes nor removes a row of the kept services. */
export function keepingRows(update: RowUpdate, view: ClusterView, kept: ReadonlySet<string>): RowUpdate {
  if (kept.size === 0) return update;
  const isKept = (row: { readonly serviceId: string } | undefined): boolean =>
    row !== undefined && kept.has(row.serviceId);
  const own = <Row extends { readonly serviceId: string }>(rows: ReadonlyMap<string, Row>): readonly Row[] =>
    update.complete ? [...rows.values()].filter(isKept) : [];
  return {
    ...update,
    services: [...update.services.filter((row) => !isKept(row)), ...own(view.services)],
    removedServices: update.removedServices.filter((key) => !isKept(key)),
    endpoints: [...update.endpoints.filter((row) => !isKept(row)), ...own(view.endpoints)],
    removedEndpointIds: update.removedEndpointIds.filter((id) => !isKept(view.endpoints.get(id))),
  };
}
