import type { ValueChoice } from "../../protocol.js";
import type { RevisionRow } from "../../views/history.js";
import type { ServiceData, Setting } from "../../views/service.js";
import { ActionButton } from "../actions/actions.js";
import { ServiceActions } from "../actions/service-actions.js";
import { Changes } from "../components/changes.js";
import { Diagnosis } from "../components/diagnosis.js";
import { History } from "../components/events.js";
import { useKnownCount } from "../components/known-count.js";
import { Card, Empty, Facts, PageHeader, Tabs } from "../components/layout.js";
import { Link } from "../components/link.js";
import { Loaded, LoadedObject } from "../components/loaded.js";
import { Logs } from "../components/logs.js";
import { Problems } from "../components/problems.js";
import { RolloutProgress } from "../components/rollout.js";
import { RouteName } from "../components/route-name.js";
import { Badge } from "../components/status.js";
import { Ago, When } from "../components/time.js";
import { formatCount } from "../format.js";
import { ServiceTraffic } from "../traffic/traffic-screen.js";
import { UsageTab } from "../usage/usage.js";
import { Runs, SERVICES, Tags } from "./services.js";
import { Slots } from "./slots.js";

export function ServiceScreen() {
  return (
    <LoadedObject<ServiceData> part="service" parent={SERVICES}>
      {(service) => <Service {...service} />}
    </LoadedObject>
  );
}

function Service(service: ServiceData) {
  const { name, stack, status, mode, ready, wanted, isJob, problems, rollout } = service;
  const count = `${useKnownCount()(ready, wanted)} of ${formatCount(wanted)} ${isJob ? "complete" : "running"}`;
  const detail = isJob && wanted === 0 ? mode : `${count} · ${mode}`;
  const parent = stack ? { title: `Stack ${stack}`, to: { view: "services", stack } } : SERVICES;
  return (
    <>
      <PageHeader title={name} parent={parent} status={status} detail={detail}>
        <ServiceActions {...service} />
      </PageHeader>
      {problems.length > 0 && (
        <Card>
          <Problems problems={problems} />
        </Card>
      )}
      {rollout && (
        <Card padded>
          <RolloutProgress {...rollout}>
            <h2>Rollout</h2>
          </RolloutProgress>
        </Card>
      )}
      <Tabs
        tabs={{
          tasks: ["Tasks", () => <Tasks {...service} />],
          logs: ["Logs", () => <Logs name={name} namesTasks />],
          traffic: ["Traffic", () => <ServiceTraffic />],
          usage: ["Usage", () => <UsageTab />],
          why: ["Diagnosis", () => <Diagnosis />],
          revisions: ["Revisions", () => <Revisions {...service} />],
          history: ["History", () => <History />],
          settings: ["Settings", () => <Settings />],
        }}
      />
    </>
  );
}

function Tasks(service: ServiceData) {
  const { id, name, runs, image, ports, routes, moreRoutes, networks, changedMs, wanted, schedule, nextRunMs } =
    service;
  const networkLinks = networks.map((network) => (
    <p key={network.id}>
      <Link to={{ view: "network", id: network.id, service: id }}>{network.name}</Link>{" "}
      <code class="muted">{network.virtualIp}</code>
    </p>
  ));
  const routeLinks = (
    <>
      {routes.map((route) => (
        <p key={route.name}>
          <RouteName {...route} />
        </p>
      ))}
      <Link to={{ view: "ingress", q: name }}>{moreRoutes > 0 ? `${formatCount(moreRoutes)} more` : "Details"}</Link>
    </>
  );
  return (
    <>
      <div class="card summary">
        <Facts
          facts={[
            [image ? "Image" : "Command", <Runs key="runs" text={runs} />],
            ["Schedule", schedule !== "" && <code>{schedule}</code>],
            ["Next run", nextRunMs > 0 && <When ms={nextRunMs} />],
            ["Routes", routes.length > 0 && routeLinks],
            ["Published ports", ports.length > 0 ? <Tags texts={ports} /> : "None"],
            ["Networks", networks.length > 0 ? networkLinks : "None"],
            ["Last change", changedMs > 0 ? <Ago ms={changedMs} /> : ""],
          ]}
        />
      </div>
      <Slots wanted={wanted} isScheduled={schedule !== ""} />
    </>
  );
}

function Revisions({ id: serviceId, name, isJob }: ServiceData) {
  const revision = ({ number, timeMs, author, note, runs, changes }: RevisionRow, at: number) => (
    <li key={number}>
      <div>
        <p class="revision-title">
          <strong>Revision {number}</strong>
          {at === 0 && <Badge tone="ok">Current</Badge>}
          {note && <span class="tag">{note}</span>}
          <span class="muted">
            <Ago ms={timeMs} />
            {author && ` · ${author}`}
          </span>
        </p>
        {changes.length > 0 ? <Changes changes={changes} folds /> : <Runs text={runs} />}
      </div>
      {at > 0 && !isJob && (
        <ActionButton
          verb="Roll back"
          object={`${name} to revision ${number}`}
          action={(values) => ({ kind: "roll-back", serviceId, revision: number, values: values as ValueChoice })}
        />
      )}
    </li>
  );
  return (
    <Card>
      <Loaded<readonly RevisionRow[]> part="revisions">
        {(rows) =>
          rows.length > 0 ? <ol class="revisions">{rows.map(revision)}</ol> : <Empty title="No revisions are kept" />
        }
      </Loaded>
    </Card>
  );
}

function Settings() {
  const factsOf = (settings: readonly Setting[]) =>
    settings.map(({ field, value }) => {
      const shown = value === undefined ? <span class="muted">hidden</span> : <code>{value}</code>;
      return [field.replace(/^env /, ""), shown] as const;
    });
  const isVariable = ({ field }: Setting) => field.startsWith("env ");
  return (
    <Loaded<readonly Setting[]> part="settings">
      {(settings) => (
        <>
          <Card title="Specification" aside="Settings have the names of the flags of tsctl service create" padded>
            <Facts facts={factsOf(settings.filter((one) => !isVariable(one)))} />
          </Card>
          {settings.some(isVariable) && (
            <Card title="Environment" padded>
              {/* Screens get shared, so values that may be secret take a click. */}
              <details>
                <summary>Show the variables</summary>
                <Facts facts={factsOf(settings.filter(isVariable))} />
              </details>
            </Card>
          )}
        </>
      )}
    </Loaded>
  );
}
