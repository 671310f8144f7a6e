import type { NodeRow, NodesData, Reservation } from "../../views/nodes.js";
import { Card, PageHeader } from "../components/layout.js";
import { NameLink } from "../components/link.js";
import { Loaded } from "../components/loaded.js";
import { NoMatch, Pager, Search } from "../components/paging.js";
import { Meter, State } from "../components/status.js";
import { type Column, Table } from "../components/table.js";
import { capital, counted, formatBytes, formatCount } from "../format.js";
import { usePart } from "../live.js";

function gauge({ reserved, total }: Reservation, format: (amount: number) => string) {
  return (
    <span class="gauge">
      <span>
        {reserved === 0 ? 0 : format(reserved)} <span class="muted">/ {format(total)}</span>
      </span>
      <Meter value={reserved} max={total} />
    </span>
  );
}

const COLUMNS: readonly Column<NodeRow>[] = [
  { title: "Node", cell: ({ id, name }) => <NameLink view="node" id={id} name={name} /> },
  { title: "Status", width: "13%", cell: ({ status }) => <State tone={status.tone}>{status.text}</State> },
  { title: "Role", width: "11%", cell: ({ role }) => role },
  { title: "Address", width: "13%", optional: true, cell: ({ address }) => <code class="muted">{address}</code> },
  { title: "Tasks", width: "7%", numeric: true, cell: ({ runningTasks }) => formatCount(runningTasks) },
  { title: "CPUs reserved", width: "16%", numeric: true, optional: true, cell: ({ cpus }) => gauge(cpus, formatCount) },
  {
    title: "Memory reserved",
    width: "22%",
    numeric: true,
    optional: true,
    cell: ({ memoryBytes }) => gauge(memoryBytes, formatBytes),
  },
];

export function NodesScreen() {
  const { data } = usePart<NodesData>("nodes");
  return (
    <>
      <PageHeader
        title="Nodes"
        detail={data ? `${formatCount(data.ready)} of ${counted(data.total, "node")} ready` : "…"}
      >
        <Search label="Search nodes" />
      </PageHeader>
      <Card>
        <Loaded<NodesData> part="nodes">
          {({ page }) =>
            page.total === 0 ? (
              <NoMatch />
            ) : (
              <>
                <Table
                  label="Nodes"
                  columns={COLUMNS}
                  rows={page.rows}
                  rowKey={({ id }) => id}
                  note={({ problem }) => capital(problem)}
                />
                <Pager page={page} />
              </>
            )
          }
        </Loaded>
      </Card>
    </>
  );
}
