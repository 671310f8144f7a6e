/**
 * Counts the requests that fail while services are updated, nodes are drained and a tag is mistyped. The servers are slow to listen and drop their
 * connections on SIGTERM, and have no health check and no EXPOSE. Nothing but the update order differs from the defaults.
 */
import test, { type ExecutionContext } from "ava";
import { running, tasks } from "../cluster/with-cluster.js";
import { useRegistryCluster } from "./registry-bed.js";
import { carelessServer, inTaskOf, RequestLoad, site, virtualIp } from "./request-load.js";

const HOSTS = ["host1", "host2", "host3"];
const REQUESTS = Number(process.env.REQUESTS ?? 50_000);
/** Each of the two ways gets half of the requests in about the time that the steps take. */
const PER_SECOND = REQUESTS / 2 / 100;
const STEP_TIMEOUT_MS = 300_000;
/** `api` publishes no port, and `solo` has no other task that could serve. */
const SERVICES = {
  web: { replicas: 3, flags: ["--publish", "8080:80"] },
  api: { replicas: 3, flags: [] },
  solo: { replicas: 1, flags: ["--publish", "8081:80", "--constraint", "node.hostname!=host1"] },
} as const;
type Name = keyof typeof SERVICES;
const ALL = Object.keys(SERVICES) as readonly Name[];

const bed = useRegistryCluster(test, "cn", { hosts: HOSTS, clients: ["client"] });
let loads: readonly RequestLoad[] = [];

async function tsctl(...args: readonly string[]): Promise<void> {
  await bed().cluster.controlMeanwhile(args);
}

function update(names: readonly Name[], ...flags: readonly string[]): Promise<unknown> {
  return Promise.all(names.map((name) => tsctl("service", "update", "--quiet", ...flags, name)));
}

/** Waits until each service has its tasks running, and no others. @param drained a host that must have none */
async function settled(drained?: string): Promise<void> {
  const { cluster } = bed();
  for (const name of ALL) {
    const isSettled = () => {
      const up = tasks(cluster, name).filter(({ currentState }) => currentState === "running");
      const wanted = up.filter(({ desiredState, node }) => desiredState === "running" && node !== drained);
      return up.length === wanted.length && wanted.length === SERVICES[name].replicas;
    };
    await cluster.until(`${name} has settled`, isSettled, STEP_TIMEOUT_MS);
  }
}

/** Drains the host of `solo`, and makes it active again. @returns the services that had a task there */
async function drain(): Promise<readonly Name[]> {
  const { cluster } = bed();
  const host = running(cluster, "solo")[0]!.node;
  const moved = ALL.filter((name) => running(cluster, name).some(({ node }) => node === host));
  await tsctl("node", "update", "--availability", "drain", host);
  await settled(host);
  await tsctl("node", "update", "--availability", "active", host);
  return moved;
}

/** Declares a step that runs under the load, and must cost no request. */
function step(title: string, work: (t: ExecutionContext) => Promise<unknown>): void {
  test.serial(title, async (t) => {
    t.timeout(2 * STEP_TIMEOUT_MS);
    await work(t);
    await settled();
    t.deepEqual(
      loads.flatMap(({ failures }) => failures.splice(0)),
      [],
    );
  });
}

step("the services answer by their published ports and their virtual IPs", async () => {
  const { cluster, registry } = bed();
  for (const version of ["v1", "v2", "v3"]) {
    const files = Object.fromEntries(Object.entries(site(version)).map(([path, text]) => [`/www/${path}`, text]));
    await registry.push(`app:${version}`, { files, config: { Cmd: ["sh", "-c", carelessServer("/www")] } });
  }
  await tsctl("network", "create", "shop");
  const create = ["service", "create", "--quiet", "--network", "shop", "--name"];
  await tsctl(...create, "caller", "--constraint", "node.hostname==host1", "--", "sleep", "infinity");
  await Promise.all(
    ALL.map((name) => {
      const { replicas, flags } = SERVICES[name];
      return tsctl(...create, name, "--replicas", String(replicas), ...flags, "--image", registry.image("app:v1"));
    }),
  );
  // Nothing tells the first tasks of `api` that they have a port.
  for (const { id } of running(cluster, "api")) {
    await cluster.until(
      "api listens",
      () => cluster.outcome(["exec", id, "--", "nc", "127.0.0.1", "80", "-e", "true"]).status === 0,
    );
  }
  const published = cluster.hosts.flatMap(({ address }) => [8080, 8081].map((port) => `http://${address}:${port}/`));
  const virtual = ALL.map((name) => `http://${virtualIp(cluster, name)}/`);
  loads = [
    new RequestLoad(cluster, { host: "client", within: [] }, PER_SECOND, published),
    new RequestLoad(cluster, inTaskOf(cluster, "caller"), PER_SECOND, virtual),
  ];
  await cluster.until("slow requests are answered", () => loads.every(({ counts }) => counts.slow > 0));
});

step("a mistyped tag costs no request, whether it is refused or not", async (t) => {
  const { cluster, registry } = bed();
  const mistyped = ["--image", registry.image("app:v22")];
  await Promise.all(ALL.map((name) => t.throwsAsync(update([name], ...mistyped))));
  await Promise.all(ALL.map((name) => t.throwsAsync(update([name], "--no-resolve-image", ...mistyped))));
  for (const name of ALL)
    t.true(
      tasks(cluster, name).some(({ currentState }) => currentState === "rejected"),
      name,
    );
  await Promise.all(ALL.map((name) => tsctl("service", "rollback", "--quiet", name)));
});

step("a stop-first update costs no request", () => update(["web", "api"], "--image", bed().registry.image("app:v2")));

step("a drain of stop-first services costs no request", async (t) => {
  await update(["solo"], "--update-order", "start-first");
  t.deepEqual(await drain(), ALL);
});

step("a start-first update costs no request", () =>
  update(ALL, "--update-order", "start-first", "--image", bed().registry.image("app:v3")),
);

step("drains of start-first services cost no request", async (t) => {
  const moved = [...(await drain()), ...(await drain())];
  t.deepEqual(new Set(moved), new Set(ALL));
});

step(`none of ${REQUESTS} requests has failed`, async (t) => {
  while (loads.some(({ total }) => total < REQUESTS / 2)) await update(ALL, "--force");
  await settled();
  await Promise.all(loads.map((load) => load.stop()));
  const [byPort, byAddress] = loads.map(({ total, counts }) => `${total} requests, ${counts.slow} of them of 5 s`);
  t.log(`by published port: ${byPort}; by virtual IP: ${byAddress}`);
});
