/** Tests that no view can show a viewer an environment value, the content of a config or a volume option. */
import test, { type ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { Semaphore } from "../../../src/agent/concurrency.js";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { IngressService, IngressSettings } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { NodeVolume } from "../../../src/api/generated/tswarm/v1/volumes.js";
import { systemClock } from "../../../src/async/clock.js";
import type { Role, Route } from "../../../src/dashboard/protocol.js";
import { MAX_TABS_PER_NAME } from "../../../src/dashboard/server/dashboard.js";
import type { View, ViewContext } from "../../../src/dashboard/views/view.js";
import { VIEWS } from "../../../src/dashboard/views/views.js";
import { viewerVolume } from "../../../src/model/secrets/viewer-forms.js";
import { volumeKind } from "../../../src/model/volumes/volume-use.js";
import { readWorkload } from "../../../src/model/workload.js";
import { readEvents } from "../../../src/operations/history/events.js";
import { listRevisions } from "../../../src/operations/history/revisions.js";
import { listConfigs, listServices, listTasks } from "../../../src/operations/objects.js";
import { WITHOUT_HEARTBEATS } from "../../manager/manager-group.js";
import { TestCluster } from "../../manager/test-cluster.js";
import { outputOf, serve, tsctlAt } from "./client.js";

const SECRETS = ["acme", "config", "container", "dns", "dump", "earlier", "log", "process", "step", "volume"];

function secretsIn(value: unknown): readonly string[] {
  return [...new Set([...JSON.stringify(value).matchAll(/private-(\w+)/g)].map(([, name]) => name!))].sort();
}

/** Starts a cluster in which every place for a private value has one. */
async function clusterWithSecrets(t: ExecutionContext): Promise<TestCluster> {
  const cluster = await TestCluster.start(t, 0, { clock: systemClock, ...WITHOUT_HEARTBEATS });
  const service = (...args: readonly string[]) => outputOf(tsctlAt(cluster.socket)("service", ...args));
  const annotations = { name: "settings", labels: {}, indices: [] };
  await cluster.call(ControlService.createConfig, {
    spec: { annotations, data: Buffer.from("private-config"), templating: undefined },
  });
  await cluster.createNetwork("shop");
  const common = ["-d", "--network", "shop", "--config", "settings", "--label", "com.docker.stack.namespace=shop"];
  await service("create", ...common, "--name", "worker", "--env", "KEY=private-earlier", "--", "/bin/true");
  await service("update", "-d", "--env-add", "KEY=private-process", "worker");
  await service(
    ...["create", ...common, "--name", "web", "--image", "127.0.0.1:1/web", "--no-resolve-image"],
    ...["--mount", "type=volume,src=db,dst=/db,volume-label=tswarm.backup.dump=dump -pprivate-dump"],
    ...["--env", "KEY=private-container", "--log-driver", "splunk", "--log-opt", "splunk-token=private-log"],
    ...[
      "--mount",
      "type=volume,src=data,dst=/data,volume-opt=type=cifs,volume-opt=device=//nas/x,volume-opt=o=password=private-volume",
    ],
    ...[
      "--label",
      `tswarm.pre-start=${JSON.stringify([{ command: ["migrate"], environment: { KEY: "private-step" } }])}`,
    ],
  );
  const dns = { provider: "httpreq", endpoint: "https://dns.invalid/private-dns", domains: ["shop.test"] };
  const settings = IngressSettings.fromPartial({ acmeDirectory: "https://127.0.0.1:1/private-acme", dns });
  await cluster.call(IngressService.configure, { settings });
  // The agent joins last, because it answers no questions about volumes, and a creation would wait for it.
  const agent = await cluster.join(1);
  const isFailing = (task: Task) => readWorkload(task.spec).settings.env.includes("KEY=private-process");
  await until("the worker has a task", () => [...agent.tasks.values()].some(isFailing));
  await agent.report(
    [...agent.tasks.values()].find(isFailing)!.id,
    TaskState.FAILED,
    "unhealthy: private-process is wrong",
  );
  await cluster.manager.idle();
  return cluster;
}

/** Returns all that a view can get, with bytes as text. */
async function everything({ snapshot, connection }: ViewContext): Promise<string> {
  const { services, tasks } = snapshot();
  const configs = await listConfigs(connection);
  const events: unknown[] = [];
  for await (const event of readEvents(connection, {})) events.push(event);
  const answers = await Promise.all([
    listServices(connection),
    listTasks(connection),
    ...[...services.keys()].map((serviceId) => listRevisions(connection, serviceId)),
    ...[...services.keys()].map((serviceId) =>
      connection.call(ControlService.getService, { serviceId, insertDefaults: true }),
    ),
    ...[...tasks.keys()].map((taskId) => connection.call(ControlService.getTask, { taskId })),
    ...configs.map(({ id }) => connection.call(ControlService.getConfig, { configId: id })),
  ]);
  return JSON.stringify([snapshot(), configs, events, answers], (_, value) => {
    if (value instanceof Map) return [...value];
    return value?.type === "Buffer"
      ? Buffer.from(value.data)
          .toString()
          .replace(/[^ -~]/g, " ")
      : value;
  });
}

test("a view that shows all it can get shows an operator every value, and a viewer none", async (t) => {
  const { socket } = await clusterWithSecrets(t);
  const overview: View = () => ({ all: { compute: everything, intervalMs: 3_600_000 } });
  const shownTo = async (role: Role) => {
    const { client, logged } = await serve(t, socket, { views: { overview }, session: { name: "ann", role } });
    const shown = String(await (await client.open()).first("all"));
    t.deepEqual(logged, []);
    return shown;
  };
  t.deepEqual(secretsIn(await shownTo("operator")), SECRETS);
  const shown = await shownTo("viewer");
  t.deepEqual(secretsIn(shown), []);
  t.regex(shown, /KEY=\(hidden\)/);
  t.regex(shown, /unhealthy: \(hidden\) is wrong/);
});

test("every view works for a viewer, and shows no private value", async (t) => {
  const cluster = await clusterWithSecrets(t);
  const { client, logged } = await serve(t, cluster.socket, { session: { name: "ann", role: "viewer" } });
  const idsOf = (view: string): readonly string[] => {
    const kind = (["service", "task", "node", "network"] as const).find((one) => one === view);
    return kind ? cluster.manager.store.view((read) => read.all(kind)).map(({ id }) => id) : ["shop"];
  };
  // A tab that a view does not have gives its first one.
  const tabs = ["", "settings", "details", "revisions", "history", "logs", "traffic", "why"];
  const routes = Object.keys(VIEWS).flatMap((view) =>
    idsOf(view).flatMap((id) => tabs.map((tab): Route => ({ view, id, tab }))),
  );
  const partsOf = (route: Route) => Object.keys(VIEWS[route.view!]!(route));
  const distinct = new Map(routes.map((route) => [[route.view, route.id, partsOf(route)].join(), route]));
  const turns = new Semaphore(MAX_TABS_PER_NAME / 2);
  const look = async (route: Route) => {
    const tab = await client.open(route);
    // The agent has no logs.
    const parts = partsOf(route).filter((name) => name !== "logs");
    await until(`${JSON.stringify(route)} is complete`, () => parts.every((name) => tab.of(name).length > 0));
    tab.close();
    t.deepEqual(secretsIn(tab.messages), [], JSON.stringify(route));
  };
  const ofStack: Route = { view: "services", stack: "shop" };
  await Promise.all([...distinct.values(), ofStack].map((route) => turns.run(() => look(route))));
  t.deepEqual(logged, []);
});

for (const options of [
  { type: "cifs", o: "password=private-volume" },
  { type: "tmpfs", o: "private-size" },
  { device: "/private-disk" },
  {},
]) {
  test(`a viewer sees where the data of a volume with ${JSON.stringify(options)} is, and no option`, (t) => {
    const volume = NodeVolume.fromPartial({ options });
    t.deepEqual(secretsIn(viewerVolume(volume)), []);
    t.is(volumeKind(viewerVolume(volume)), volumeKind(volume));
  });
}
