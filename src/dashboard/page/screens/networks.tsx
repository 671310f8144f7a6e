import type { NetworkRow } from "../../views/networks.js";
import type { Page } from "../../views/paging.js";
import { Command } from "../components/command.js";
import { Card, Empty, PageHeader } from "../components/layout.js";
import { NameLink } from "../components/link.js";
import { Loaded } from "../components/loaded.js";
import { NoMatch, Pager, Search } from "../components/paging.js";
import { State } from "../components/status.js";
import { type Column, Table } from "../components/table.js";
import { formatCount } from "../format.js";
import { useRoute } from "../route.js";
import { Tags } from "./services.js";

const COLUMNS: readonly Column<NetworkRow>[] = [
  {
    title: "Network",
    cell: ({ id, name, isOverlay }) => (isOverlay ? <NameLink view="network" id={id} name={name} /> : name),
  },
  { title: "Status", width: "13%", cell: ({ status }) => <State tone={status.tone}>{status.text}</State> },
  { title: "Kind", width: "14%", optional: true, cell: ({ traits }) => <Tags texts={traits} /> },
  {
    title: "Subnets",
    width: "14%",
    optional: true,
    cell: ({ subnets }) => <code class="muted">{subnets.join(" ")}</code>,
  },
  {
    title: "Addresses",
    width: "12%",
    numeric: true,
    optional: true,
    cell: ({ addresses }) => addresses && `${formatCount(addresses.used)} of ${formatCount(addresses.limit)}`,
  },
  { title: "Services", width: "8%", numeric: true, optional: true, cell: ({ services }) => formatCount(services) },
  { title: "Tasks", width: "8%", numeric: true, cell: ({ tasks }) => formatCount(tasks) },
  { title: "Nodes", width: "8%", numeric: true, cell: ({ nodes }) => formatCount(nodes) },
];

export function NetworksScreen() {
  const { q } = useRoute();
  const none = (
    <Empty icon="networks" title="No networks yet">
      Services on a network reach each other by name.
      <Command text="tsctl network create backend" />
    </Empty>
  );
  return (
    <>
      <PageHeader title="Networks" detail="Open a network to see the path from each port to each task">
        <Search label="Search networks" />
      </PageHeader>
      <Card>
        <Loaded<Page<NetworkRow>> part="networks">
          {(page) => {
            if (page.total === 0) return q ? <NoMatch /> : none;
            return (
              <>
                <Table
                  label="Networks"
                  columns={COLUMNS}
                  rows={page.rows}
                  rowKey={({ id }) => id}
                  note={({ problem }) => problem}
                />
                <Pager page={page} />
              </>
            );
          }}
        </Loaded>
      </Card>
    </>
  );
}
