import type { NodeData, Reservation } from "../../views/nodes.js";
import type { Page } from "../../views/paging.js";
import type { TaskRow } from "../../views/task-rows.js";
import type { UsageData } from "../../views/usage.js";
import { ActionButton } from "../actions/actions.js";
import { Diagnosis } from "../components/diagnosis.js";
import { History } from "../components/events.js";
import { Card, Empty, Facts, Notice, PageHeader, Stat, Tabs } from "../components/layout.js";
import { Link } from "../components/link.js";
import { Loaded, LoadedObject } from "../components/loaded.js";
import { Choice, NoMatch, Pager, Search } from "../components/paging.js";
import { Problems } from "../components/problems.js";
import { withSilence } from "../components/silence.js";
import { Meter, State } from "../components/status.js";
import { type Column, Table } from "../components/table.js";
import { Ago } from "../components/time.js";
import { capital, formatBytes, formatCount, formatPercent } from "../format.js";
import { usePart } from "../live.js";
import { useRoute } from "../route.js";
import { UsageTab } from "../usage/usage.js";
import { Runs, Tags } from "./services.js";
import { TaskLink } from "./slots.js";

const NODES = { title: "Nodes", to: { view: "nodes" } };

export function NodeScreen() {
  return (
    <LoadedObject<NodeData> part="node" parent={NODES}>
      {(node) => <Node {...node} />}
    </LoadedObject>
  );
}

function Node(node: NodeData) {
  const { id: nodeId, name, status, role, address, availability, problems } = node;
  const kind = availability === "drain" ? "activate" : "drain";
  return (
    <>
      <PageHeader title={name} parent={NODES} status={status} detail={[role, address].filter(Boolean).join(" · ")}>
        {availability === "pause" && (
          <ActionButton verb="Activate" object={name} action={() => ({ kind: "activate", nodeId })} />
        )}
        <ActionButton verb={capital(kind)} object={name} action={() => ({ kind, nodeId })} />
      </PageHeader>
      {node.silentSinceMs && (
        <Notice tone="idle">{withSilence("", node.silentSinceMs)}. Its tasks and details may have changed.</Notice>
      )}
      {problems.length > 0 && (
        <Card>
          <Problems problems={problems} />
        </Card>
      )}
      <Tabs
        tabs={{
          tasks: ["Tasks", () => <Tasks {...node} />],
          usage: ["Usage", () => <UsageTab />],
          why: ["Diagnosis", () => <Diagnosis />],
          history: ["History", () => <History />],
          details: ["Details", () => <Details {...node} />],
        }}
      />
    </>
  );
}

interface ResourceProps {
  readonly label: string;
  /** Undefined while it is not known. */
  readonly amount: number | undefined;
  readonly of: Reservation;
  format(amount: number): string;
}

function Resource({ label, amount, of: { total }, format }: ResourceProps) {
  return (
    <Stat label={label} value={amount === undefined ? "–" : amount && format(amount)} unit={`of ${format(total)}`}>
      <Meter value={amount ?? 0} max={total} />
    </Stat>
  );
}

function Tasks({ cpus, memoryBytes, availability }: NodeData) {
  const { q, show } = useRoute();
  const { data: usage, failure } = usePart<UsageData>("usage");
  const all = Object.values(usage ?? {});
  const hasRates = all.some(({ cpuPercent }) => cpuPercent !== undefined);
  const usedCpus = hasRates ? all.reduce((sum, { cpuPercent = 0 }) => sum + cpuPercent / 100, 0) : undefined;
  const usedBytes = all.length > 0 ? all.reduce((sum, one) => sum + one.memoryBytes, 0) : undefined;
  const columns: readonly Column<TaskRow>[] = [
    { title: "Task", width: "24%", cell: (task) => <TaskLink {...task} /> },
    { title: "State", width: "14%", cell: ({ status }) => <State tone={status.tone}>{status.text}</State> },
    { title: "Runs", optional: true, cell: ({ runs }) => <Runs text={runs} /> },
    {
      title: "CPU",
      width: "9%",
      numeric: true,
      optional: true,
      cell: ({ id }) => formatPercent(usage?.[id]?.cpuPercent),
    },
    {
      title: "Memory",
      width: "11%",
      numeric: true,
      cell: ({ id }) => (usage?.[id] ? formatBytes(usage[id].memoryBytes) : "–"),
    },
    { title: "Since", width: "9%", numeric: true, optional: true, cell: ({ sinceMs }) => <Ago ms={sinceMs} bare /> },
  ];
  const none = (
    <Empty icon="nodes" title={show === "ended" ? "No task has ended here" : "No tasks run here"}>
      {availability !== "active" && "The node takes no new tasks until it is activated."}
    </Empty>
  );
  const filters = (
    <>
      <Choice name="show" options={{ "": "Current", ended: "Ended" }} />
      <Search label="Search tasks" />
    </>
  );
  return (
    <>
      <div class="stats">
        <Resource label="CPUs used by tasks" amount={usedCpus} of={cpus} format={formatCount} />
        <Resource label="CPUs reserved" amount={cpus.reserved} of={cpus} format={formatCount} />
        <Resource label="Memory used by tasks" amount={usedBytes} of={memoryBytes} format={formatBytes} />
        <Resource label="Memory reserved" amount={memoryBytes.reserved} of={memoryBytes} format={formatBytes} />
      </div>
      <Card title="Tasks" aside={filters}>
        <Loaded<Page<TaskRow>> part="tasks">
          {(page) => {
            if (page.total === 0) return q ? <NoMatch /> : none;
            return (
              <>
                <Table
                  label="Tasks"
                  columns={columns}
                  rows={page.rows}
                  rowKey={({ id }) => id}
                  note={({ reason }) => capital(reason)}
                />
                <Pager page={page} />
              </>
            );
          }}
        </Loaded>
        {failure && <p class="card-footer muted">What the tasks use is not known: {failure}</p>}
      </Card>
    </>
  );
}

function Details(node: NodeData) {
  const { id, availability, publicAddress, platform, agent, engine, loadBalancer, labels, volumes, joinedMs } = node;
  const volumeList = (
    <>
      {volumes.length > 0 && <Tags texts={volumes} />} <Link to={{ view: "volumes", node: id }}>All its volumes</Link>
    </>
  );
  return (
    <Card padded>
      <Facts
        facts={[
          ["ID", <code key="id">{id}</code>],
          ["Availability", capital(availability)],
          ["Public address", publicAddress || "Unknown"],
          ["Platform", platform],
          ["Agent", agent],
          ["Container engine", engine],
          ["Load balancer", loadBalancer],
          ["Labels", labels.length > 0 ? <Tags texts={labels} /> : "None"],
          ["Volumes", volumeList],
          ["Joined", joinedMs > 0 ? <Ago ms={joinedMs} /> : ""],
        ]}
      />
    </Card>
  );
}
