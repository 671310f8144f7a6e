/** The slots of a service, each with its earlier tasks folded below it. */
import { useState } from "preact/hooks";
import type { Page } from "../../views/paging.js";
import type { SlotRow } from "../../views/service.js";
import type { TaskRow } from "../../views/task-rows.js";
import { Icon } from "../components/icon.js";
import { Card, Empty } from "../components/layout.js";
import { Link, NameLink } from "../components/link.js";
import { Loaded } from "../components/loaded.js";
import { NoMatch, Pager, Search } from "../components/paging.js";
import { withSilence } from "../components/silence.js";
import { State } from "../components/status.js";
import { type Column, Table } from "../components/table.js";
import { Ago } from "../components/time.js";
import { useRoute } from "../route.js";
import { Runs } from "./services.js";

/** A row of the table: a slot's current task, or one of its earlier ones. */
interface Row {
  readonly task: TaskRow;
  readonly slot?: SlotRow;
}

export function TaskLink({ id, name }: TaskRow) {
  return <NameLink view="task" id={id} name={name} />;
}

export function Slots({ wanted, isScheduled }: { readonly wanted: number; readonly isScheduled: boolean }) {
  const { q } = useRoute();
  const idle = isScheduled
    ? "The tasks of its next run appear here."
    : "The service is not meant to run any task at present.";
  const none = (
    <Empty icon="services" title="No tasks">
      {wanted === 0 ? idle : "The cluster has not created them yet."}
    </Empty>
  );
  return (
    <Card title="Slots" aside={<Search label="Search tasks" />}>
      <Loaded<Page<SlotRow>> part="slots">
        {(page) => (page.total > 0 ? <SlotTable page={page} /> : q ? <NoMatch /> : none)}
      </Loaded>
    </Card>
  );
}

function SlotTable({ page }: { readonly page: Page<SlotRow> }) {
  const [open, setOpen] = useState<readonly string[]>([]);
  const rows = page.rows.flatMap((slot): Row[] => [
    { task: slot.current, slot },
    ...(open.includes(slot.key) ? slot.earlier.map((task) => ({ task })) : []),
  ]);
  const toggle = ({ key, earlier, current }: SlotRow) => (
    <button
      type="button"
      class="fold"
      aria-expanded={open.includes(key)}
      aria-label={`Earlier tasks of ${current.name}`}
      onClick={() => setOpen(open.includes(key) ? open.filter((one) => one !== key) : [...open, key])}
    >
      {earlier.length}
      <Icon name="right" />
    </button>
  );
  const columns: readonly Column<Row>[] = [
    {
      title: "Task",
      width: "22%",
      cell: ({ task, slot }) => (
        <>
          <TaskLink {...task} /> {slot?.isOutdated && <span class="tag">to be replaced</span>}
          {slot && slot.leaving > 0 && <span class="tag">old task still runs</span>}
        </>
      ),
    },
    {
      title: "State",
      width: "14%",
      cell: ({ task, slot }) => <State tone={(slot ?? task).status.tone}>{(slot ?? task).status.text}</State>,
    },
    {
      title: "Node",
      width: "13%",
      cell: ({ task: { node } }) => node && <Link to={{ view: "node", id: node.id }}>{node.name}</Link>,
    },
    { title: "Address", width: "12%", optional: true, cell: ({ task }) => <code class="muted">{task.address}</code> },
    { title: "Runs", optional: true, cell: ({ task }) => <Runs text={task.runs} /> },
    { title: "Since", width: "8%", numeric: true, optional: true, cell: ({ task }) => <Ago ms={task.sinceMs} bare /> },
    {
      title: "Earlier",
      width: "8%",
      numeric: true,
      cell: ({ slot }) => slot && slot.earlier.length > 0 && toggle(slot),
    },
  ];
  const note = ({ task, slot }: Row) => {
    if (!slot?.failed) return withSilence(task.reason, task.silentSinceMs);
    return (
      <>
        The last task failed{slot.failed.reason && `: ${slot.failed.reason}`} ·{" "}
        <Link to={{ view: "task", id: slot.failed.id }}>Its log</Link>
      </>
    );
  };
  return (
    <>
      <Table
        label="Slots"
        columns={columns}
        rows={rows}
        rowKey={({ task, slot }) => slot?.key ?? `task ${task.id}`}
        rowClass={({ slot }) => (slot ? undefined : "earlier")}
        note={note}
      />
      <Pager page={page} />
    </>
  );
}
