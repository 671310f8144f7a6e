import type { ServiceRow } from "../../views/service-rows.js";
import type { ServicesData, StackSummary } from "../../views/services.js";
import type { SparklinesData } from "../../views/usage-graphs.js";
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

export function ServiceFilters() {
  return (
    <>
      <Choice name="show" options={{ "": "All", trouble: "In trouble" }} />
      <Search label="Search services" />
    </>
  );
}

export function ServiceTable({ stack, rows }: { readonly stack: string; readonly rows: readonly ServiceRow[] }) {
  const columns = columnsOf(usePart<SparklinesData>("sparklines").data);
  return <Table label={`Services of ${stack || "no stack"}`} columns={columns} rows={rows} rowKey={({ id }) => id} />;
}

/** Says why the search or the filter has left no service. */
export function NoneFound() {
  return useRoute().q ? <NoMatch /> : <Empty icon="check" title="No service is in trouble" />;
}

export function ServicesScreen() {
  const { data } = usePart<ServicesData>("services");
  const detail = data && `${counted(data.total, "service")}${data.troubled > 0 ? `, ${data.troubled} in trouble` : ""}`;
  return (
    <>
      <PageHeader title="Services" detail={detail ?? "…"}>
        <ServiceFilters />
      </PageHeader>
      <Loaded<ServicesData> part="services">{(data) => <Services {...data} />}</Loaded>
    </>
  );
}

function Services({ page, stacks, total }: ServicesData) {
  if (page.total === 0) return <Card>{total === 0 ? <NoServices /> : <NoneFound />}</Card>;
  return (
    <>
      {stacks.map((summary) => (
        <Card
          key={summary.name}
          title={summary.name || "No stack"}
          aside={
            <>
              <StackCounts {...summary} />
              {summary.name && <Link to={{ view: "services", stack: summary.name }}>Open</Link>}
            </>
          }
        >
          <ServiceTable stack={summary.name} rows={page.rows.filter((row) => row.stack === summary.name)} />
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
