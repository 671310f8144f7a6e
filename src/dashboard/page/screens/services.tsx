import type { ServiceRow } from "../../views/service-rows.js";
import type { ServicesData, StackSummary } from "../../views/services.js";
import type { SparklinesData } from "../../views/usage-graphs.js";
import { ActionButton } from "../actions/actions.js";
import { KnownCount, useKnownCount } from "../components/known-count.js";
import { Card, Empty, PageHeader } from "../components/layout.js";
import { Link, NameLink } from "../components/link.js";
import { Loaded } from "../components/loaded.js";
import { Choice, NoMatch, Pager, Search } from "../components/paging.js";
import { Meter, State } from "../components/status.js";
import { type Column, Table } from "../components/table.js";
import { counted, formatCount } from "../format.js";
import { usePart } from "../live.js";
import { useRoute } from "../route.js";
import { SparklinesNote, usageColumns } from "../usage/usage.js";
import { NoServices } from "./overview.js";
import { Releases, StackState } from "./stack.js";

export const SERVICES = { title: "Services", to: { view: "services" } };

const columnsOf = (usage: SparklinesData | undefined): readonly Column<ServiceRow>[] => [
  {
    title: "Service",
    width: "17%",
    cell: ({ id, name, mode }) => (
      <>
        <NameLink view="service" id={id} name={name} /> {mode !== "replicated" && <span class="tag">{mode}</span>}
      </>
    ),
  },
  { title: "Status", width: "13%", cell: ({ status }) => <State tone={status.tone}>{status.text}</State> },
  {
    title: "Tasks",
    width: "13%",
    numeric: true,
    cell: ({ ready, wanted, status, isJob }) =>
      isJob && wanted === 0 ? (
        "–"
      ) : (
        <span class="gauge">
          <KnownCount known={ready} all={wanted} /> / {formatCount(wanted)}
          <Meter value={ready} max={wanted} tone={status.tone} />
        </span>
      ),
  },
  ...usageColumns(({ id }: ServiceRow) => usage?.byId[id], true),
  { title: "Runs", width: "18%", optional: true, cell: ({ runs }) => <Runs text={runs} /> },
  { title: "Ports", optional: true, cell: ({ ports }) => <Tags texts={ports} /> },
];

export function Runs({ text }: { readonly text: string }) {
  return (
    <code class="clipped muted" title={text}>
      {text}
    </code>
  );
}

export function Tags({ texts }: { readonly texts: readonly string[] }) {
  return (
    <span class="tags">
      {texts.map((text) => (
        <span key={text} class="tag">
          {text}
        </span>
      ))}
    </span>
  );
}

export function ServicesScreen() {
  const { stack } = useRoute();
  const { data } = usePart<ServicesData>("services");
  const detail = data && `${counted(data.total, "service")}${data.troubled > 0 ? `, ${data.troubled} in trouble` : ""}`;
  return (
    <>
      <PageHeader title={stack ?? "Services"} parent={stack ? SERVICES : undefined} detail={detail ?? "…"}>
        <Choice name="show" options={{ "": "All", trouble: "In trouble" }} />
        <Search label="Search services" />
        {stack && <ActionButton verb="Roll back" object={stack} action={() => ({ kind: "roll-back-stack", stack })} />}
      </PageHeader>
      {stack && <StackState />}
      <Loaded<ServicesData> part="services">{(data) => <Services {...data} />}</Loaded>
      {stack && <Releases stack={stack} />}
    </>
  );
}

function Services({ page, stacks, total }: ServicesData) {
  const { q, stack } = useRoute();
  const columns = columnsOf(usePart<SparklinesData>("sparklines").data);
  if (page.total === 0) {
    const none = stack ? <Empty icon="search" title="There is no such stack" /> : <NoServices />;
    const filtered = q ? <NoMatch /> : <Empty icon="check" title="No service is in trouble" />;
    return <Card>{total === 0 ? none : filtered}</Card>;
  }
  return (
    <>
      {stacks.map((summary) => (
        <Card
          key={summary.name}
          title={summary.name || "No stack"}
          aside={
            <>
              <StackCounts {...summary} />
              {!stack && summary.name && <Link to={{ view: "services", stack: summary.name }}>Releases</Link>}
            </>
          }
        >
          <Table
            label={`Services of ${summary.name || "no stack"}`}
            columns={columns}
            rows={page.rows.filter((row) => row.stack === summary.name)}
            rowKey={({ id }) => id}
          />
        </Card>
      ))}
      <Pager page={page} />
      <SparklinesNote />
    </>
  );
}

function StackCounts({ services, running, wanted }: StackSummary): string {
  const known = useKnownCount();
  const tasks = wanted > 0 ? ` · ${known(running, wanted)} of ${counted(wanted, "task")} running` : "";
  return counted(services, "service") + tasks;
}
