/** Traffic by service, and that of one service by its networks. */
import type { ComponentChildren } from "preact";
import type { RequestRow, TrafficData, TrafficRow } from "../../views/traffic/traffic-view.js";
import { Card, Empty, Notice, PageHeader } from "../components/layout.js";
import { Link } from "../components/link.js";
import { Loaded } from "../components/loaded.js";
import { NoMatch, Pager, Search } from "../components/paging.js";
import { type Column, Table } from "../components/table.js";
import { counted, formatBytes, formatCount } from "../format.js";
import { type Target, useRoute } from "../route.js";
import { Chart, Sparkline } from "./chart.js";
import { formatByteRate, formatShort } from "./rates.js";

function number<Row>(title: string, cell: (row: Row) => string, optional = true): Column<Row> {
  return { title, cell, optional, numeric: true, width: "112px" };
}

const REQUEST_COLUMNS: readonly Column<RequestRow>[] = [
  {
    title: "Service",
    cell: ({ id, name }) => (
      <Link class="name" to={{ view: "service", id, tab: "traffic" }}>
        {name}
      </Link>
    ),
  },
  number("Requests/s", ({ lastMinute }) => formatShort(lastMinute.requests / 60), false),
  number("5xx/s", ({ lastMinute }) => formatShort(lastMinute.serverErrors / 60)),
  number("Total", ({ total }) => formatCount(total.requests), false),
  number("With 4xx", ({ total }) => formatCount(total.clientErrors)),
  number("With 5xx", ({ total }) => formatCount(total.serverErrors)),
];

export function TrafficScreen() {
  return (
    <>
      <PageHeader title="Traffic" detail="What reaches services by routes, published ports and virtual IPs">
        <Search label="Search services" />
      </PageHeader>
      <Loaded<TrafficData> part="traffic">
        {(data) => (
          <Overview data={data}>
            <Card title="Services">
              {data.rows.total === 0 ? (
                <NoMatch />
              ) : (
                <Rows title="Service" data={data} to={({ id }) => ({ view: "service", id, tab: "traffic" })} />
              )}
              <Pager page={data.rows} />
            </Card>
          </Overview>
        )}
      </Loaded>
    </>
  );
}

/** The tab of a service's page. Its view must have the part "traffic". */
export function ServiceTraffic() {
  const service = useRoute().id;
  return (
    <Loaded<TrafficData> part="traffic">
      {(data) => (
        <Overview data={data}>
          <Card title="Networks" aside="Open a network to see a drawing of its paths">
            <Rows title="Network" data={data} to={({ id }) => ({ view: "network", id, service })} />
          </Card>
        </Overview>
      )}
    </Loaded>
  );
}

export function Gaps({ gaps }: { readonly gaps: readonly string[] }) {
  if (gaps.length === 0) return null;
  return (
    <Notice tone="idle">
      {gaps.map((gap) => (
        <p key={gap}>{gap}</p>
      ))}
    </Notice>
  );
}

function Overview({ data, children }: { readonly data: TrafficData; readonly children: ComponentChildren }) {
  const { series, stepMs, nodes, requests } = data;
  const bytes = [
    { name: "Responses", values: series.responseBytes },
    { name: "Requests", values: series.requestBytes },
  ];
  return (
    <>
      <Gaps gaps={data.gaps} />
      {requests && (
        <Card title="Requests through the HTTPS proxy" aside="Rates are of the last minute">
          {requests.length === 0 ? (
            <NoMatch />
          ) : (
            <Table label="Requests by service" columns={REQUEST_COLUMNS} rows={requests} rowKey={({ id }) => id} />
          )}
        </Card>
      )}
      {data.hasTraffic && (
        <>
          <div class="charts">
            <Chart
              title="Connections"
              lines={[{ name: "New", values: series.connections }]}
              {...{ stepMs, base: 1000, format: (value) => `${formatShort(value)}/s` }}
            />
            <Chart title="Bytes" lines={bytes} {...{ stepMs, base: 1024, format: formatByteRate }} />
          </div>
          {children}
          <p class="footnote">
            Counted on {formatCount(nodes.counting)} of {counted(nodes.all, "node")}, every {stepMs / 1000} s. Totals
            begin when a node's agent starts.
          </p>
        </>
      )}
      {!data.hasTraffic && !requests && (
        <Card>
          <Empty icon="traffic" title="No traffic yet">
            Requests to a route, and connections to a published port or a virtual IP, appear here within seconds. Those
            to a host-mode port or to a task's own address pass no load balancer, and are not counted.
          </Empty>
        </Card>
      )}
    </>
  );
}

function Rows({
  title,
  data,
  to,
}: {
  readonly title: string;
  readonly data: TrafficData;
  to(row: TrafficRow): Target;
}) {
  const name = (row: TrafficRow) => (
    <>
      <Link class="name" to={to(row)}>
        {row.name}
      </Link>
      <span class="via mono muted">{row.via}</span>
    </>
  );
  const columns: readonly Column<TrafficRow>[] = [
    { title, cell: name },
    { title: "Bytes, 5 min", cell: ({ bytes }) => <Sparkline values={bytes} />, width: "20%" },
    number("Conn/s", ({ rate }) => formatShort(rate.connections), false),
    number("Requests", ({ rate }) => formatByteRate(rate.requestBytes)),
    number("Responses", ({ rate }) => formatByteRate(rate.responseBytes), false),
    number("Connections", ({ total }) => formatCount(total.connections)),
    number("Transferred", ({ total }) => formatBytes(total.requestBytes + total.responseBytes)),
  ];
  return (
    <Table
      label={`Traffic by ${title.toLowerCase()}`}
      columns={columns}
      rows={data.rows.rows}
      rowKey={({ id }) => id}
    />
  );
}
