/** Tests that no client widens access in silence, with the real docker and tsctl against a manager in this process. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { CheckChangesRequest, PlannerService } from "../../src/api/generated/tswarm/v1/planner.js";
import { ServiceImagesService, ServiceWrite } from "../../src/api/generated/tswarm/v1/service_images.js";
import { swarmRoutes } from "../../src/engine-api/swarm/routes.js";
import { routeTable } from "../../src/manager/features/ingress/route-table.js";
import { CHANGES } from "../../src/manager/features/monitoring/history/lanes.js";
import { routeOfRequest } from "../../src/model/ingress/route-paths.js";
import { ownerName } from "../../src/model/sidecars.js";
import { execute } from "../cli/run.js";
import { TestCluster } from "../manager/test-cluster.js";
import { hasDockerClient } from "../stacks/docker-client.js";
import { DockerCliUser } from "./docker-cli-user.js";
import { serve } from "./server/served.js";

const withDocker = (await hasDockerClient()) ? test.serial : test.skip;

/** With a digest, only a guard makes a client use more than the Control API. */
const image = `app@sha256:${"0".repeat(64)}`;
const passwords = (user: string) => `${user}:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n`;

async function start(t: ExecutionContext, nodes = 0) {
  const cluster = await TestCluster.start(t, nodes);
  const { store } = cluster.manager;
  const manager = cluster.connect(t);
  const info = { status: 200, body: { Swarm: { LocalNodeState: "active", ControlAvailable: true } } };
  const routes = swarmRoutes({ manager: () => manager, node: () => manager });
  const { socketPath } = await serve(
    t,
    routes.map((one) => (one.path === "/info" ? { ...one, handle: async () => info } : one)),
  );
  const env = { PATH: process.env.PATH, DOCKER_CONFIG: cluster.dir, DOCKER_HOST: `unix://${socketPath}` };
  const file = join(cluster.dir, "compose.yaml");
  return {
    cluster,
    docker: new DockerCliUser(t, env),
    /** Returns the command of docker. docker does not repeat a write that meets one of the leader's. */
    async deploy(services: object, user = "anna"): Promise<string> {
      await cluster.manager.idle();
      writeFileSync(join(cluster.dir, "users"), passwords(user));
      writeFileSync(file, JSON.stringify({ version: "3.8", services, secrets: { users: { file: "./users" } } }));
      return `stack deploy --resolve-image never -c ${file} shop`;
    },
    async tsctl(line: string): Promise<string> {
      const flags = line.startsWith("stack deploy") ? ["--detach", "--no-wait-order"] : ["--detach"];
      const { status, stderr } = await execute(["-s", cluster.socket, ...line.split(" "), ...flags]);
      t.is(status, 0, stderr);
      await cluster.manager.idle();
      return stderr;
    },
    service: (name: string) => store.view((read) => read.find("service", "name", `shop_${name}`))[0]!,
    secret: (name: string) => store.view((read) => read.find("secret", "name", name))[0],
    table: () => store.view(routeTable),
    /** The lane has only events with an author. */
    openings: () =>
      store
        .view((read) => CHANGES.pages.all(read))
        .flatMap(({ events }) => events.filter(({ action, warning }) => action === "open" && warning))
        .map(({ message }) => message),
  };
}

const stack = (keys: object = {}) => ({ vpn: { image }, app: { image, ...keys } });
const SIDECAR = { network_mode: "service:vpn" };

for (const [keys, what, effect, would] of [
  [
    SIDECAR,
    "its confinement to the network of shop_vpn",
    "stops sending the service's traffic through shop_vpn (network_mode in Compose)",
    "no longer send its traffic through shop_vpn",
  ],
  [
    { network_mode: "none" },
    "its isolation from all networks",
    "gives network access to a service that had none (network_mode in Compose)",
    "get network access",
  ],
  [{ security_opt: ["no-new-privileges"] }, "no-new-privileges", "removes no-new-privileges", "lose no-new-privileges"],
] as const) {
  withDocker(`docker takes ${what} only when that is meant, and tsctl brings it back`, async (t) => {
    const { docker, deploy, tsctl, service, openings } = await start(t);
    const [key] = Object.keys(keys);
    const warning = `service shop_app: the change ${effect}, so the service is less protected`;
    const count = (text: string) => text.split(warning).length - 1;
    await tsctl(await deploy(stack(keys)));
    const { spec } = service("app");
    const refusal = `the update was refused, because the service would ${would}; .* tswarm.may-drop=${key} `;
    await docker.fails(await deploy(stack(keys)), new RegExp(refusal));
    t.is(service("app").spec, spec);
    await docker.docker("service scale --detach shop_app=0");
    t.deepEqual(openings(), []);

    const meant = stack({ ...keys, deploy: { labels: { "tswarm.may-drop": key } } });
    t.is(count(await docker.warnings(await deploy(meant))), 1);
    t.deepEqual(openings(), [warning]);
    t.is(count(await docker.warnings(await deploy(stack(keys)))), 0);

    t.notRegex(await tsctl(await deploy(stack(keys))), /up to date|keeps running without/);
    t.is(count(await tsctl(await deploy(stack()))), 1, "tsctl needs no label");
    t.deepEqual(openings(), [warning, warning]);
  });
}

test.serial(
  "a client of the Control API cannot take a sidecar out of its VPN, except by a rollback or its own undoing",
  async (t) => {
    const { cluster, deploy, tsctl, service, openings } = await start(t);
    await tsctl(await deploy(stack()));
    const { id, spec, specVersion: restoredSpecVersion } = service("app");
    await tsctl(`${await deploy(stack(SIDECAR))} --apply-ignored-keys`);
    const message = /still sets network_mode, your client has ignored it/;
    const dryRun = CheckChangesRequest.fromPartial({ services: [{ id, spec }] });
    t.regex((await cluster.call(PlannerService.checkChanges, dryRun)).refusals[0]?.reason ?? "", message);
    await t.throwsAsync(
      cluster.updateService(id, () => spec!),
      { message },
    );

    t.regex(
      await tsctl("service rollback --allow-opening shop_app"),
      /the change stops sending the service's traffic through/,
    );
    await tsctl(await deploy(stack(SIDECAR)));
    const undo = { serviceId: id, serviceVersion: service("app").meta?.version, spec, restoredSpecVersion };
    await cluster.call(ServiceImagesService.update, ServiceWrite.fromPartial(undo));
    t.is(ownerName(service("app").spec?.task), undefined);
    t.is(openings().length, 2);
  },
);

function routed(keys: Readonly<Record<string, string>> = {}): object {
  const labels = Object.entries({ host: "a.test", port: "80", certificate: "none", ...keys });
  return { image, deploy: { replicas: 0, labels: labels.map(([key, value]) => `tswarm.http.${key}=${value}`) } };
}
const PASSWORD = { "basic-auth": "secret:users" };

withDocker("a route has the password of the latest deployment, whichever client has made it", async (t) => {
  const { docker, deploy, tsctl, secret, table } = await start(t);
  const site = { web: routed(PASSWORD) };
  const admits = (user: string) =>
    t.deepEqual(
      table().passwordFiles.map(({ text }) => text),
      [passwords(user)],
    );
  await tsctl(await deploy(site, "anna"));
  // This keeps the first version from the clean-up.
  await tsctl("service create --name keeper --replicas 0 --secret shop_users --no-resolve-image --image app");
  await tsctl(await deploy(site, "bob"));
  await docker.fails(await deploy(site, "anna"), /secret shop_users was replaced by shop_users.2, which routes use/);
  admits("bob");
  await docker.docker("service rm keeper");
  await docker.docker("secret rm shop_users");
  await docker.docker(await deploy(site, "carol"));
  admits("carol");
  await tsctl(await deploy(site, "carol"));
  t.is(secret("shop_users.3"), undefined);
  // Another client has replaced this password, so tsctl brings it back only on request.
  await tsctl(`${await deploy(site, "bob")} --allow-replaced-values`);
  admits("bob");
});

/** The route with the password, the other one, and the change of the latter by which it gets the requests. */
for (const [name, admin, site, claim] of [
  ["path", { path: "/admin" }, {}, { path: "/,/admin" }],
  ["host", {}, { host: "*.test" }, { host: "*.test,a.test" }],
  ["share", { weight: "1" }, { weight: "1" }, {}],
] as const) {
  withDocker(`a protected ${name} is denied after docker service rm, until a service claims it`, async (t) => {
    const { docker, deploy, table, openings } = await start(t);
    const denies = () => routeOfRequest(table().routes, "a.test", "/admin/x")!.shares[0]!.rules?.denies === true;
    const both = { site: routed(site), admin: routed({ ...admin, ...PASSWORD }) };
    await docker.docker(await deploy(both));
    await docker.docker("service rm shop_admin");
    t.true(denies());
    t.regex(await docker.warnings(await deploy({ site: both.site })), /403, because service shop_admin was removed/);
    t.true(denies());
    t.deepEqual(openings(), []);
    t.regex(
      await docker.warnings(await deploy({ site: routed(claim) })),
      /becomes less protected: it was blocked .* lifts the block/,
    );
    t.false(denies());
    t.is(openings().length, 1);

    await docker.docker(await deploy({ site: both.site }));
    await docker.docker(await deploy(both));
    await docker.docker("service rm shop_admin shop_site");
    await docker.docker(await deploy({ site: both.site }));
    t.false(denies(), "nothing outlasts the last service of a host");
  });
}

test.serial("a port that opens on all addresses is an event", async (t) => {
  const { deploy, tsctl, openings } = await start(t);
  for (const port of ["127.0.0.1:81:80", "81:80"]) await tsctl(await deploy({ app: { image, ports: [port] } }));
  t.deepEqual(openings(), [
    "service shop_app: port 81/tcp, which was published only on 127.0.0.1, opens on all addresses",
  ]);
});

withDocker("docker deploys a renamed database only with --prune", async (t) => {
  const { cluster, docker, deploy, service } = await start(t, 1);
  const db = { image: image.replace("app", "postgres:17"), volumes: ["/srv/db:/var/lib/postgresql/data"] };
  await docker.docker(await deploy({ db }));
  await cluster.untilRunning(service("db").id, 1);
  await docker.fails(await deploy({ pg: db }), /shop_pg would be a second database server on .* shop_db; add --prune/);
  await docker.docker(`${await deploy({ pg: db })} --prune`);
});

withDocker(
  "why names the database that a refused docker stack deploy has pruned, but none that was meant",
  async (t) => {
    const { cluster, docker, deploy } = await start(t, 1);
    const run = async (line: string): Promise<string> => {
      const { status, stdout, stderr } = await execute(["-s", cluster.socket, ...line.split(" ")]);
      t.is(status, 0, `${line}: ${stderr}`);
      await cluster.pass(1000);
      return stdout.replace(/\s+/g, " ");
    };
    const file = join(cluster.dir, "compose.yaml");
    const both = { db: { image }, web: { image, depends_on: ["db"] } };
    await deploy(both);
    await run(`up -f ${file} -p shop --resolve-image never --verify 0s`);
    await docker.docker("service rm shop_db");
    await run("service scale -d shop_web=2");
    for (const line of ["why", "why shop"])
      t.regex(
        await run(line),
        /shop_db is missing, although release 1 includes it .* shop_web depends on shop_db.* tsctl stack rollback --to 1 shop/,
      );
    await run("stack rollback --to 1 shop --yes --verify 0s");
    t.regex(await run("why shop"), /2 of 2 services ready/);
    await run("stack rm -d shop");
    t.notRegex(await run("why"), /is missing/);

    await deploy(both);
    await run(`stack deploy -c ${file} --resolve-image never --verify 0s shop`);
    await docker.docker(`${await deploy({ web: { image } })} --prune`);
    t.notRegex(await run("why shop"), /is missing/);
  },
);

withDocker("docker's prune removes no service of a project, but its stack rm does", async (t) => {
  const { cluster, docker, deploy, service } = await start(t, 1);
  await deploy({ web: { image }, db: { image } });
  const file = join(cluster.dir, "compose.yaml");
  const up = await execute([
    "-s",
    cluster.socket,
    "up",
    "-f",
    file,
    "-p",
    "shop",
    "--resolve-image=never",
    "--no-wait",
  ]);
  t.is(up.status, 0, up.stderr);
  for (const services of [{ web: { image } }, { renamed: { image } }]) {
    await docker.fails(`${await deploy(services)} --prune`, /the stack was created with "tsctl up"/);
    t.deepEqual(["web", "db", "renamed"].filter(service), ["web", "db"]);
  }
  await docker.docker("stack rm shop");
  t.deepEqual(["web", "db"].filter(service), []);
});

test("docker keeps a list through its rollback, and a list that was set by hand through its deployments", async (t) => {
  const { cluster, docker, deploy, tsctl } = await start(t);
  const labels = () => cluster.manager.store.view((read) => read.all("service"))[0]!.spec!.annotations!.labels;
  const app = (own: object = {}) => ({ app: { image: "app:1", deploy: { replicas: 0, labels: own } } });
  const run = async (line: string) => {
    await cluster.manager.idle();
    return docker.warnings(line);
  };
  await tsctl(await deploy(app()));
  await run("service update --detach --label-add tswarm.allow-to=none shop_app");
  t.regex(await run("service rollback --detach shop_app"), /keeps the present label tswarm.allow-to/);
  await run(await deploy(app()));
  t.like(labels(), { "tswarm.allow-to": "none", "tswarm.stack.set-by-hand": "tswarm.allow-to" });
  await run(await deploy(app({ "tswarm.allow-to": "public" })));
  t.like(labels(), { "tswarm.allow-to": "public", "tswarm.stack.set-by-hand": undefined });
});
