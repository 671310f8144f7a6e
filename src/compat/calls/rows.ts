/** Endpoint rows of ae3b577, which lack the fields of path MTUs and encryption. */
import type { RowTable } from "../../agent/network/rows/row-table.js";
import { Endpoint } from "../../api/generated/tswarm/v1/link.js";

export function adaptRowTable(Current: typeof RowTable): typeof RowTable {
  const complete = (row: Endpoint) => (row.wireguardKey === undefined ? Endpoint.fromPartial(row) : row);
  return class RowTable extends Current {
    override apply(...[update, ...rest]: Parameters<InstanceType<typeof Current>["apply"]>) {
      return super.apply({ ...update, endpoints: update.endpoints.map(complete) }, ...rest);
    }
  };
}
