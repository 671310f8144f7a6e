import type { ComponentChildren } from "preact";
import type { CertificateRow, IngressData, ProxyRow, RouteRow, ShareRow } from "../../views/ingress.js";
import type { Page } from "../../views/paging.js";
import { Command } from "../components/command.js";
import { Card, Empty, Notice, PageHeader, Stat, Tabs } from "../components/layout.js";
import { Link, NameLink } from "../components/link.js";
import { Loaded } from "../components/loaded.js";
import { NoMatch, Pager, Search } from "../components/paging.js";
import { Problems } from "../components/problems.js";
import { breakable, RouteName } from "../components/route-name.js";
import { State } from "../components/status.js";
import { type Column, Table } from "../components/table.js";
import { When } from "../components/time.js";
import { capital, counted, formatCount } from "../format.js";
import { useRoute } from "../route.js";
import { formatShort } from "../traffic/rates.js";
import { ShareStat } from "./overview.js";

const ROUTE_COMMAND = "tsctl service update --http-host-add shop.example.com --http-port 8000 SERVICE";

/** A line of the table. The first of a route names it, and each further service of the route has a line of its own. */
interface RouteLine {
  readonly route: RouteRow;
  readonly share: ShareRow;
  readonly isFirst: boolean;
}

type Counts = IngressData["lastMinute"];

const perSecond = (inMinute: number) => formatShort(inMinute / 60);
const failing = ({ requests, serverErrors }: Counts) =>
  `${formatShort(requests > 0 ? (100 * serverErrors) / requests : 0)} %`;

const ROUTE_COLUMNS: readonly Column<RouteLine>[] = [
  {
    title: "Route",
    cell: ({ route, share: { details }, isFirst }) => (
      <>
        {isFirst && <RouteName {...route} />} {isFirst && route.isPlain && <span class="tag">HTTP</span>}
        {details && <div class="muted">{breakable(details.join(", "))}</div>}
      </>
    ),
  },
  {
    title: "Status",
    width: "17%",
    cell: ({ route: { status }, isFirst }) => isFirst && <State tone={status.tone}>{status.text}</State>,
  },
  {
    title: "Service",
    width: "19%",
    cell: ({ share: { id, name, percent } }) => (
      <>
        <Link to={{ view: "service", id }}>{breakable(name)}</Link>{" "}
        {percent !== undefined && <span class="tag">{percent} %</span>}
      </>
    ),
  },
  { title: "Tasks", width: "7%", numeric: true, optional: true, cell: ({ share }) => share.activeTasks ?? "–" },
  {
    title: "Requests/s",
    width: "10%",
    numeric: true,
    optional: true,
    cell: ({ share: { lastMinute } }) => (lastMinute ? perSecond(lastMinute.requests) : "–"),
  },
  {
    title: "5xx",
    width: "8%",
    numeric: true,
    optional: true,
    cell: ({ share: { lastMinute } }) => (lastMinute?.requests ? failing(lastMinute) : "–"),
  },
  {
    title: "Total",
    width: "9%",
    numeric: true,
    optional: true,
    cell: ({ share: { total } }) =>
      total ? (
        <span title={`${formatCount(total.clientErrors)} with status 4xx, ${formatCount(total.serverErrors)} with 5xx`}>
          {formatShort(total.requests)}
        </span>
      ) : (
        "–"
      ),
  },
];

const CERTIFICATE_COLUMNS: readonly Column<CertificateRow>[] = [
  { title: "Host", cell: ({ host }) => <span class="name">{breakable(host)}</span> },
  { title: "Status", width: "22%", cell: ({ status }) => <State tone={status.tone}>{status.text}</State> },
  { title: "Source", width: "13%", optional: true, cell: ({ source }) => source },
  { title: "Issuer", width: "19%", optional: true, cell: ({ issuer }) => <span class="muted">{issuer || "–"}</span> },
  { title: "Expires", width: "10%", cell: ({ expiresMs }) => (expiresMs > 0 ? <When ms={expiresMs} /> : "–") },
  {
    title: "Next order",
    width: "10%",
    optional: true,
    cell: ({ nextAttemptMs }) => (nextAttemptMs > 0 ? <When ms={nextAttemptMs} /> : "–"),
  },
];

const PROXY_COLUMNS: readonly Column<ProxyRow>[] = [
  { title: "Node", cell: ({ id, name }) => <NameLink view="node" id={id} name={name} /> },
  { title: "Status", width: "30%", cell: ({ status }) => <State tone={status.tone}>{status.text}</State> },
  { title: "HAProxy", width: "30%", cell: ({ version }) => version || "–" },
];

export function IngressScreen() {
  return (
    <>
      <PageHeader title="Ingress" detail="HTTPS by host name, through HAProxy on the nodes">
        <Search label="Search by host or service" />
      </PageHeader>
      <Loaded<IngressData> part="ingress">
        {(data) => (data.state === "on" ? <On {...data} /> : <NotOn {...data} />)}
      </Loaded>
    </>
  );
}

function NotOn({ state, advice, routes }: IngressData) {
  const { tab } = useRoute();
  return (
    <>
      {state === "unknown" ? (
        <Notice tone="warning">{capital(advice)}. Nodes that already run the HTTPS proxy keep serving requests.</Notice>
      ) : (
        <Card>
          <Empty icon="ingress" title="The HTTPS proxy is not enabled">
            It routes ports 80 and 443 to services by host name, and obtains their certificates.
            <Command text={advice} />
          </Empty>
        </Card>
      )}
      {routes.all > 0 && !tab && <Routes title="Routes that services ask for" />}
    </>
  );
}

function On({ routes, certificates, proxies, lastMinute, problems, moreProblems }: IngressData) {
  const { q } = useRoute();
  const lacking = problems.length > 0 ? "warning" : "busy";
  const tab = (name: string) => ({ view: "ingress", tab: name });
  return (
    <>
      <div class="stats">
        <ShareStat label="Routes" state="without a fault" share={routes} to={tab("")} lacking={lacking} />
        <ShareStat label="Certificates" state="valid" share={certificates} to={tab("certificates")} lacking={lacking} />
        <ShareStat label="Proxies" state="up to date" share={proxies} to={tab("proxies")} lacking={lacking} />
        <Stat label="Requests" value={perSecond(lastMinute.requests)} unit="per second">
          <span class="muted">{failing(lastMinute)} server errors</span>
        </Stat>
      </div>
      {/* They would push what a search finds off the screen. */}
      {problems.length > 0 && !q && (
        <Card>
          <Problems problems={problems} />
          {moreProblems > 0 && (
            <p class="card-footer">
              <Link to={{}}>{counted(moreProblems, "more problem")}</Link>
            </p>
          )}
        </Card>
      )}
      <Tabs
        tabs={{
          routes: ["Routes", () => <Routes />],
          certificates: ["Certificates", () => <Certificates />],
          proxies: ["Proxies", () => <Proxies />],
        }}
      />
    </>
  );
}

interface ListProps<Row> {
  readonly part: string;
  readonly title?: string | undefined;
  /** What stands in place of a list without rows. */
  readonly none: ComponentChildren;
  children(rows: readonly Row[]): ComponentChildren;
}

function List<Row>({ part, title, none, children }: ListProps<Row>) {
  const { q } = useRoute();
  return (
    <Card title={title}>
      <Loaded<Page<Row>> part={part}>
        {(page) => (
          <>
            {page.total > 0 ? children(page.rows) : q ? <NoMatch /> : none}
            <Pager page={page} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

function Routes({ title }: { readonly title?: string }) {
  const none = (
    <Empty icon="ingress" title="No routes yet">
      The labels tswarm.http.host and tswarm.http.port give a service a host name with HTTPS.
      <Command text={ROUTE_COMMAND} />
    </Empty>
  );
  return (
    <List<RouteRow> part="routes" title={title} none={none}>
      {(rows) => (
        <>
          <Table<RouteLine>
            label="Routes"
            columns={ROUTE_COLUMNS}
            rows={rows.flatMap((route) => route.shares.map((share, at) => ({ route, share, isFirst: at === 0 })))}
            rowKey={({ route, share }) => `${route.name} ${share.id}`}
            rowClass={({ isFirst }) => (isFirst ? undefined : "continued")}
            note={({ route, share }) =>
              share === route.shares.at(-1) &&
              [route.moreShares > 0 && `and ${counted(route.moreShares, "more service")}`, route.answer]
                .filter(Boolean)
                .join("; ")
            }
          />
          {!title && (
            <p class="card-footer muted optional">
              Requests are counted for all routes of a service together. Rates are over the last minute, and totals
              since the proxies started.
            </p>
          )}
        </>
      )}
    </List>
  );
}

function Certificates() {
  const none = <Empty icon="ingress" title="No route needs a certificate" />;
  return (
    <List<CertificateRow> part="certificates" none={none}>
      {(rows) => (
        <Table
          label="Certificates"
          columns={CERTIFICATE_COLUMNS}
          rows={rows}
          rowKey={({ host }) => host}
          note={({ problem }) => capital(problem)}
        />
      )}
    </List>
  );
}

function Proxies() {
  return (
    <List<ProxyRow> part="proxies" none={<Empty icon="nodes" title="No node is chosen to run the HTTPS proxy" />}>
      {(rows) => (
        <Table
          label="Proxies"
          columns={PROXY_COLUMNS}
          rows={rows}
          rowKey={({ id }) => id}
          note={({ problem }) => capital(problem)}
        />
      )}
    </List>
  );
}
