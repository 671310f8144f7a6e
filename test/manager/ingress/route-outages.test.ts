/** Plays requests over time, from the agents' counters through the leader to `why`, the dashboard and the messages. */
import test, { type ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { BackupOverview } from "../../../src/api/generated/tswarm/v1/backups.js";
import { IngressStatus } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { routeRows } from "../../../src/dashboard/views/ingress.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { ProxyFeed } from "../../../src/manager/features/ingress/proxy-feed.js";
import { routeStatuses } from "../../../src/manager/features/ingress/route-status.js";
import { storedStreaks } from "../../../src/manager/features/ingress/streak-record.js";
import { observe } from "../../../src/manager/features/monitoring/notifications/conditions.js";
import { type AlertState, planAlerts } from "../../../src/manager/features/monitoring/notifications/plan.js";
import { NETWORK_OF_LABEL } from "../../../src/model/sidecars.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { NO_PINS } from "../../../src/operations/volumes/pins.js";
import { NOW_MS, service, task } from "../../diagnosis/sample-cluster.js";
import { H1, routed } from "../../diagnosis/sample-ingress.js";
import { PlayedProxy, type Request, WEB } from "./played-proxy.js";
import { EDGE, enabled, proxyWorld, putSettings } from "./proxy-world.js";

const STEP_S = 5;

async function start(t: ExecutionContext) {
  const { store, clock } = await proxyWorld();
  await store.update((tx) => {
    putSettings(tx, enabled({ constraints: [EDGE] }));
    tx.create("service", WEB);
  });
  const proxies = [new PlayedProxy(), new PlayedProxy()];
  const link = (): void => {
    for (const [at, proxy] of proxies.entries()) {
      feed.unlinked(`n${at + 1}`);
      feed.linked(`n${at + 1}`, { blocked: false, send: () => {} });
      feed.reported(`n${at + 1}`, proxy.report());
    }
  };
  let feed!: ProxyFeed;
  let state: AlertState = { alerts: [], changes: new Map() };
  const elect = (): void => {
    feed?.stop();
    feed = new ProxyFeed(store);
    feed.start({ served: () => new Map(), challenges: () => [], onChange: () => {} });
    state = { alerts: state.alerts, changes: new Map() };
    link();
  };
  elect();
  t.teardown(() => feed.stop());
  for (const { counter } of proxies) counter.follow(feed.table().routes);
  const taskOfNow = () => task(WEB, { created: (NOW_MS - clock.now()) / 1000 });
  let tasks = [taskOfNow()];
  const snapshot = () => {
    const services = store.view((read) => read.all("service"));
    const statuses = store.view((read) => routeStatuses(read, feed.table().routes, (id) => feed.requests(id)));
    const routes = statuses.map((one) => ({ ...one, backends: [{ ...one.backends[0], activeTasks: tasks.length }] }));
    const status = { settings: { isEnabled: true }, routes, proxies: [{ nodeId: H1.id, isCurrent: true }] };
    const answered = { pins: NO_PINS, backups: BackupOverview.fromPartial({}) };
    return snapshotOf({ ...answered, nodes: [H1], services, tasks, ingress: IngressStatus.fromPartial(status) });
  };
  let turn = 0;
  /** Sends the requests every so many seconds, to the proxies in turn. @returns the messages of that time */
  const play = (seconds: number, everySeconds = STEP_S, ...requests: readonly Request[]): string[] => {
    const messages: string[] = [];
    for (let second = 0; second < seconds; second += STEP_S) {
      if (second % everySeconds === 0) for (const request of requests) proxies[turn++ % 2]!.serve(request);
      clock.advance(STEP_S * 1000);
      for (const [at, proxy] of proxies.entries()) feed.reported(`n${at + 1}`, proxy.report());
      const [now, nowMs] = [snapshot(), clock.now()];
      const plan = planAlerts(state, observe(now, findProblems(now, nowMs), nowMs), nowMs, STEP_S * 1000);
      messages.push(...plan.begun.map(({ problem }) => problem.severity), ...plan.ended.map((one) => one.now));
      state = plan;
    }
    return messages;
  };
  /** Returns the route's status in the dashboard, and the problems of `why`. */
  const shown = (): string =>
    [
      ...routeRows(snapshot(), {}, clock.now()).rows.map(({ status }) => status.text),
      ...findProblems(snapshot(), clock.now()).map(({ severity, cause }) => `${severity}: ${cause}`),
    ].join(" | ");
  const untilStored = (count: number) =>
    until("the store is current", () => store.view(storedStreaks).length === count);
  const replaceTask = (): void => {
    tasks = [taskOfNow()];
  };
  const relabel = (labels: Record<string, string>, replicas = 1) =>
    store.update((tx) => {
      const { spec } = routed("web", { certificate: "none", ...labels }, replicas);
      tasks = tasks.slice(0, replicas);
      tx.update("service", { ...tx.get("service", WEB.id)!, spec });
    });
  play(60, 15, [200, "/"], [200, "/"]);
  const failures = () => snapshot().ingress!.routes[0]!.backends[0]!.failures;
  return { store, failures, play, shown, link, elect, untilStored, replaceTask, relabel };
}

const RESOLVED = "its requests no longer fail";
const SCAN: readonly Request[] = Array.from({ length: 9 }, () => [404, "/#.php"]);
const times = (count: number, request: Request): Request[] => Array.from({ length: count }, () => request);

/** The seconds within which the message comes, the pause, and the requests. */
type Outage = readonly [seconds: number, everySeconds: number, ...Request[]];

const OUTAGES: Readonly<Record<string, Outage>> = {
  "a busy site answers only 500": [80, 5, ...times(10, [500, "/"])],
  "a site answers only 500 to four requests a minute": [100, 15, [500, "/"]],
  "many pages answer 500": [100, 15, [500, "/item/#"]],
  "the only page of an API answers 500": [300, 15, [500, "/graphql"]],
  "the only page of an API answers 500 six times a minute": [130, 10, [500, "/graphql"]],
  "a task hangs": [80, 5, ...times(5, ["2000ms", "/"])],
  "a task hangs, and its visitors are patient": [100, 15, ["60000ms", "/"]],
  "the task of an API hangs": [100, 5, ...times(5, ["5000ms", "/graphql"])],
  "a site fails while it is scanned": [100, 15, [500, "/"], ...SCAN],
};

for (const [title, [seconds, every, ...requests]] of Object.entries(OUTAGES)) {
  test(`sent, and resolved only by a success: ${title}`, async (t) => {
    const { play, link, elect, untilStored } = await start(t);
    t.deepEqual(play(seconds, every, ...requests), ["error"]);
    t.deepEqual(play(600), [], "the visitors give up");
    t.deepEqual(play(120, 15, ...SCAN), [], "a scanner comes");
    link();
    t.deepEqual(play(120), [], "the agents restart");
    await untilStored(1);
    elect();
    t.deepEqual(play(120), [], "the leader changes");
    t.deepEqual(play(70, 600, [200, "/"], [200, "/"]), [RESOLVED]);
    await untilStored(0);
  });
}

const HARMLESS: Readonly<Record<string, readonly [seconds: number, everySeconds: number, ...Request[]]>> = {
  "a scanner": [900, 5, ...SCAN],
  "a scanner that provokes errors": [900, 15, ...SCAN, [500, "/#.cgi"]],
  "a scanner that waits for no answer": [900, 5, ...times(20, ["3ms", "/"])],
  "long polls, and nothing else": [3600, 30, ...times(5, ["30000ms", "/poll"]), ["30000ms", "/events"]],
  "short polls beside other requests": [900, 5, ...times(9, ["5000ms", "/poll"]), [200, "/"]],
  "a broken page beside others": [900, 15, [500, "/broken"], [200, "/"]],
  "a broken page that is tried again and again": [180, 15, [500, "/broken"]],
  "a few errors": [60, 15, [500, "/"]],
};

for (const [title, [seconds, every, ...requests]] of Object.entries(HARMLESS)) {
  test(`no alarm: ${title}`, async (t) => {
    const { play, shown } = await start(t);
    t.deepEqual(play(seconds, every, ...requests), []);
    t.is(shown(), requests.some(([status]) => status === 200) ? "Serving" : "Routed");
    t.deepEqual(play(300), []);
  });
}

test("why and the dashboard show an outage with its age until a request succeeds", async (t) => {
  const { play, shown, replaceTask, elect, untilStored } = await start(t);
  play(110, 5, ...times(7, ["2000ms", "/"]));
  const counted = "since its last success, 154 requests got no answer before the client gave up";
  t.is(shown(), `No answer | error: ${counted}`);
  await untilStored(1);
  elect();
  play(600);
  t.is(shown(), `No answer | error: ${counted}, the last 10 minutes ago`);
  replaceTask();
  t.deepEqual(play(600), []);
  t.regex(shown(), /^No answer \| warning: .* 20 minutes ago; its new tasks have answered no request yet$/);
  play(5, 5, [302, "/"]);
  t.is(shown(), "Routed");
  play(5);
  t.is(shown(), "Serving");
});

test("a burst of 40 s is not sent, and is shown until its task is replaced", async (t) => {
  const { play, shown, replaceTask } = await start(t);
  t.deepEqual([...play(40, 5, ...times(5, [500, "/"])), ...play(300)], []);
  t.regex(shown(), /^Server errors \| warning: since its last success, 40 requests got a status of 500 or more, /);
  replaceTask();
  t.is(shown(), "Routed");
});

test("the failures of a service name its sidecar, which may serve the port", async (t) => {
  const { play, shown, store } = await start(t);
  const runtime = { $case: "container", value: { labels: { [NETWORK_OF_LABEL]: "web" } } } as const;
  await store.update((tx) => tx.create("service", service("side", { runtime })));
  play(100, 15, [500, "/"]);
  t.regex(shown(), /a sidecar may serve the port, so see also the logs of side/);
});

test("one hung task among several is a warning", async (t) => {
  const { play, shown } = await start(t);
  t.deepEqual(play(120, 5, ["2000ms", "/"], [200, "/"], [200, "/"]), ["warning"]);
  t.is(shown(), "No answer | warning: 12 of 36 requests in the last minute got no answer before the client gave up");
});

test("an unchecked front page that fails beside /health is not resolved when its visitors become rare", async (t) => {
  const { play } = await start(t);
  const health: Request = [200, "/health"];
  t.deepEqual(play(150, 5, health, ...times(3, [500, "/"])), ["error"]);
  for (let visit = 0; visit < 5; visit++) t.deepEqual([...play(1200, 5, health), ...play(5, 5, [500, "/"])], []);
  t.deepEqual(play(120, 5, health, ...times(3, [200, "/"])), [RESOLVED]);

  t.deepEqual(play(150, 5, health, ...times(9, [500, "/"])), ["error"]);
  t.deepEqual(play(3600, 5, health), []);
  t.regex(play(200, 5, health).join(), /^hardly any request has failed for an hour, but there are too few requests/);
});

test("100 deployments that each fail some requests send nothing", async (t) => {
  const { play, replaceTask, store } = await start(t);
  for (let round = 0; round < 100; round++) {
    replaceTask();
    t.deepEqual([...play(5, 5, ...times(6, [503, "/"])), ...play(30, 5, ...times(30, [200, "/"]))], []);
  }
  t.deepEqual(store.view(storedStreaks), []);
});

test("the end of the route or of the service ends the problem", async (t) => {
  const ends = { "no route passes requests to it any more": true, "it no longer exists": false };
  for (const [message, staysThere] of Object.entries(ends)) {
    const { play, store, untilStored } = await start(t);
    t.deepEqual(play(100, 15, [500, "/"]), ["error"]);
    await untilStored(1);
    await store.update((tx) => {
      const stored = tx.get("service", WEB.id)!;
      const spec = { ...stored.spec!, annotations: { name: "web", labels: {}, indices: [] } };
      if (staysThere) tx.update("service", { ...stored, spec });
      else tx.remove("service", WEB.id);
    });
    await untilStored(0);
    t.deepEqual(play(70), [message]);
  }
});

test("a service that is given the weight 0 or no replicas awaits no success", async (t) => {
  const { play, failures, relabel, untilStored } = await start(t);
  play(100, 15, [500, "/"]);
  await untilStored(1);
  await relabel({}, 0);
  t.is(failures(), undefined);
  await relabel({});
  t.like(failures(), { count: 7 });
  await relabel({ weight: "0" });
  await untilStored(0);
  t.is(failures(), undefined);
});
