import type { BackupRow } from "../../views/backups.js";
import type { VolumeRow, VolumesData } from "../../views/volumes.js";
import { Card, Empty, PageHeader } from "../components/layout.js";
import { Link } from "../components/link.js";
import { Loaded } from "../components/loaded.js";
import { NoMatch, Pager, Search } from "../components/paging.js";
import { breakable } from "../components/route-name.js";
import { State } from "../components/status.js";
import { type Column, Table } from "../components/table.js";
import { Ago, When } from "../components/time.js";
import { capital, formatBytes } from "../format.js";
import { usePart } from "../live.js";
import { useRoute } from "../route.js";

const VOLUMES = { title: "Volumes", to: { view: "volumes" } };
const [STATE, SERVICES, DRIVER] = ["State", "Services", "Driver"];

const COLUMNS: readonly Column<VolumeRow>[] = [
  { title: "Volume", cell: ({ name }) => <span class="name">{breakable(name)}</span> },
  { title: STATE, width: "15%", cell: ({ status }) => <State tone={status.tone}>{status.text}</State> },
  { title: "Node", width: "15%", cell: ({ node }) => <Link to={{ view: "node", id: node.id }}>{node.name}</Link> },
  {
    title: SERVICES,
    width: "22%",
    optional: true,
    cell: ({ services }) => (
      <span class="tags">
        {services.map(({ id, name }) => (
          <Link key={id} to={{ view: "service", id }}>
            {breakable(name)}
          </Link>
        ))}
      </span>
    ),
  },
  { title: DRIVER, width: "9%", optional: true, cell: ({ driver }) => <span class="muted">{driver}</span> },
  {
    title: "Size",
    width: "11%",
    numeric: true,
    cell: ({ sizeBytes }) => (sizeBytes === undefined ? "–" : formatBytes(sizeBytes)),
  },
];

function backupColumns<Row>(backupOf: (row: Row) => BackupRow | undefined): readonly Column<Row>[] {
  return [
    { title: "Last backup", width: "15%", cell: (row) => <LastBackup backup={backupOf(row)} /> },
    { title: "Next", width: "10%", optional: true, cell: (row) => <NextBackup backup={backupOf(row)} /> },
  ];
}

/** The backups take the room of the driver, and on a narrow screen that of the node and the size. */
const WITH_BACKUPS = [
  ...COLUMNS.filter(({ title }) => title !== DRIVER).map((column) =>
    column.width
      ? { ...column, width: column.title === SERVICES ? "18%" : "11%", optional: column.title !== STATE }
      : column,
  ),
  ...backupColumns<VolumeRow>(({ backup }) => backup),
];

const CLUSTER_COLUMNS: readonly Column<BackupRow>[] = [
  { title: "Target", cell: ({ target }) => <span class="name">{target}</span> },
  ...backupColumns<BackupRow>((backup) => backup),
];

function LastBackup({ backup }: { readonly backup: BackupRow | undefined }) {
  if (!backup) return <span class="muted">–</span>;
  const { tone, text } = backup.status;
  return <State tone={tone}>{tone === "ok" ? <Ago ms={backup.lastMs} /> : text}</State>;
}

function NextBackup({ backup }: { readonly backup: BackupRow | undefined }) {
  return <span class="muted">{backup?.nextMs ? <When ms={backup.nextMs} /> : "–"}</span>;
}

export function VolumesScreen() {
  const { node, clusterBackups = [] } = usePart<VolumesData>("volumes").data ?? {};
  return (
    <>
      <PageHeader
        title={node ? `Volumes on ${node}` : "Volumes"}
        parent={node ? VOLUMES : undefined}
        detail="The tasks that use a pinned volume run only on its node"
      >
        <Search label="Search volumes" />
      </PageHeader>
      <Card>
        <Loaded<VolumesData> part="volumes">{(data) => <Volumes {...data} />}</Loaded>
      </Card>
      {clusterBackups.length > 0 && (
        <Card title="Backups of the cluster's state">
          <Table
            label="Backups of the cluster's state"
            columns={CLUSTER_COLUMNS}
            rows={clusterBackups}
            rowKey={({ target }) => target}
            note={({ problem }) => capital(problem)}
          />
        </Card>
      )}
    </>
  );
}

function Volumes({ page, gaps, isAsking }: VolumesData) {
  const { q } = useRoute();
  const asking = (
    <Empty icon="volumes" title="No volumes so far">
      The nodes are being asked for their volumes.
    </Empty>
  );
  const none = (
    <Empty icon="volumes" title="No volumes">
      A named volume appears here once a task has mounted it.
    </Empty>
  );
  return (
    <>
      {page.total === 0 && (isAsking ? asking : q ? <NoMatch /> : none)}
      {page.total > 0 && (
        <Table
          label="Volumes"
          columns={page.rows.some(({ backup }) => backup) ? WITH_BACKUPS : COLUMNS}
          rows={page.rows}
          rowKey={({ name, node }) => `${node.id} ${name}`}
          note={({ advice, backup }) => [advice, backup?.problem ?? ""].filter(Boolean).map(capital).join(". ")}
        />
      )}
      <Pager page={page} />
      {gaps.length > 0 && <p class="card-footer muted">The list may be incomplete: {gaps.join("; ")}.</p>}
    </>
  );
}
