/** Tests that no rollback and no deployment lifts a restriction unasked, with a real manager. */
import test, { type ExecutionContext } from "ava";
import {
  ControlService,
  UpdateServiceRequest_Rollback as Rollback,
} from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { serviceNamed } from "../../../src/manager/features/monitoring/history/release-rollback.js";
import { PRIVATE_PORTS, privateKeysOf } from "../../../src/manager/private-ports.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { containerOf } from "../../../src/model/workload.js";
import { app, startShop } from "./shop.js";

const FROM = "tswarm.allow-from";
const OFFICE = { [FROM]: "10.1.0.0/16" };
const SITE = { "tswarm.http.host": "a.test", "tswarm.http.port": "80", "tswarm.http.certificate": "none" };
const ROLLBACK = "stack rollback --yes --verify 0s shop";

const web = (version: number, labels = {}, ports = ["8080:80"]) => ({ web: app(`web:${version}`, { ports }, labels) });

async function start(t: ExecutionContext) {
  const shop = await startShop(t);
  const { store } = shop.cluster.manager;
  const service = (name = "web") => store.view((read) => serviceNamed(read, `shop_${name}`))!;
  const labels = (name = "web") => service(name).spec!.annotations!.labels;
  const ports = (name = "web") => service(name).spec!.endpoint?.ports.map(({ publishedPort }) => publishedPort);
  const privatePorts = (name: string) => store.view((read) => privateKeysOf(read, service(name).id));
  const networks = () =>
    store.view((read) =>
      read
        .all("network")
        .flatMap(({ id, spec }) => (read.find("service", "network", id).length > 0 ? spec!.annotations!.name : [])),
    );
  return { ...shop, store, service, labels, ports, privatePorts, networks };
}

test.serial("two rollbacks of a stack keep a list and a closed port, until a flag opens them", async (t) => {
  const { run, deploy, images, labels, ports } = await start(t);
  for (const version of [1, 2]) await run(deploy(web(version, {}, ["8080:80", "9090:90"])));
  await run(deploy(web(3, OFFICE)));
  for (const version of [2, 1]) {
    const { stdout } = await run(ROLLBACK);
    t.regex(stdout, /shop_web keeps the present label tswarm.allow-from.*\n.*closed since: port 9090\/tcp/);
    t.deepEqual([images(), labels()[FROM], ports()], [[`web:${version}`], OFFICE[FROM], [8080]]);
  }
  await run(`${ROLLBACK} --to 1 --allow-opening`);
  t.deepEqual([labels()[FROM], ports()], [undefined, [8080, 9090]]);
});

test.serial("the leader keeps the list in every rollback of one service", async (t) => {
  const { cluster, run, deploy, images, labels, service } = await start(t);
  await run(deploy(web(1)));
  await run(deploy(web(2, OFFICE)));
  const { id: serviceId, meta, spec } = service();
  const request = { serviceId, serviceVersion: meta!.version, spec, rollback: Rollback.PREVIOUS };
  await cluster.connect(t).call(ControlService.updateService, request);
  t.deepEqual([images(), labels()[FROM]], [["web:1"], OFFICE[FROM]]);
  await run(deploy(web(3, OFFICE)));
  const { stderr } = await run("service rollback --detach --to 1 shop_web");
  t.regex(stderr, /keeps the present label tswarm.allow-from/);
  t.notRegex(stderr, /warning/);
  t.deepEqual([images(), labels()[FROM]], [["web:1"], OFFICE[FROM]]);
});

test.serial("a rollback that cannot keep a port closed is refused", async (t) => {
  const { run, deploy, images } = await start(t);
  await run(deploy(web(1)));
  await run(deploy(web(2, SITE, [])));
  for (const line of [ROLLBACK, "service rollback --detach shop_web"])
    t.regex(oneLine((await run(line, 1)).stderr), /would open port 8080\/tcp again.*--allow-opening/);
  t.deepEqual(images(), ["web:2"]);
});

test.serial("a rollback is refused if an unfinished update has removed a port", async (t) => {
  const { cluster, run, deploy, images, ports, service, untilBegun } = await start(t);
  await run(deploy(web(1)));
  await run("service update --detach --no-resolve-image --publish-rm 80 --image web:slow shop_web");
  await untilBegun("web:slow");
  const message = /would open port 8080\/tcp again.*--allow-opening/;
  for (const line of [ROLLBACK, "service rollback --detach shop_web", "service rollback --detach --to 1 shop_web"])
    t.regex(oneLine((await run(line, 1)).stderr), message);
  const { id: serviceId, meta, spec } = service();
  const request = { serviceId, serviceVersion: meta!.version, spec, rollback: Rollback.PREVIOUS };
  await t.throwsAsync(cluster.connect(t).call(ControlService.updateService, request), { message });
  t.deepEqual([images(), ports() ?? []], [["web:slow"], []]);
  await run("service rollback --detach --allow-opening shop_web");
  t.deepEqual([images(), ports()], [["web:1"], [8080]]);
});

test.serial(
  "a port that an unfinished deployment has moved to another service does not count as removed",
  async (t) => {
    const { cluster, run, deploy, service, untilBegun } = await start(t);
    await run(deploy({ ...web(1), api: app("api:1") }));
    await run(deploy({ web: app("web:slow"), api: app("api:1") }, "--detach"));
    await untilBegun("web:slow");
    await cluster.until("the port is free", () => !service().endpoint?.ports.length);
    await run(deploy({ web: app("web:slow"), api: app("api:2", { ports: ["8080:80"] }) }, "--detach"));
    await untilBegun("api:2");
    t.regex((await run("stack rollback --dry-run --to 1 shop")).stdout, /shop_web opens the port 8080\/tcp again/);
  },
);

test.serial(
  "a service that is created again has its last list, and its ports are as private as they were",
  async (t) => {
    const { run, deploy, store, service, labels, privatePorts } = await start(t);
    const others = {
      db: app("postgres:17", { ports: ["5432:5432"] }),
      old: app("redis:7", { ports: ["6379:6379"] }),
      idle: app("idle:1"),
    };
    await run(deploy({ ...web(1), ...others }));
    // A port from before the upgrade has no record.
    const { id } = service("old");
    await store.update((tx) => PRIVATE_PORTS.remove(tx, id));
    await run(deploy({ ...web(1, OFFICE), ...others }));
    await run(deploy({ idle: others.idle }, "--prune"));
    await run(`${ROLLBACK} --to 1`);
    t.deepEqual([labels()[FROM], privatePorts("db"), privatePorts("old")], [OFFICE[FROM], ["5432/tcp"], []]);
    await run("stack rm --detach shop");
    t.deepEqual(
      store.view((read) => PRIVATE_PORTS.all(read)),
      [],
    );
  },
);

test.serial("a database's earlier port is private if the present one is", async (t) => {
  const { run, deploy, store, service, privatePorts } = await start(t);
  await run(deploy({ db: app("postgres:17", { ports: ["5432:5432"] }) }));
  const { id } = service("db");
  await store.update((tx) => PRIVATE_PORTS.remove(tx, id));
  await run(deploy({ db: app("postgres:17", { ports: ["5433:5432"] }) }));
  await run(ROLLBACK);
  t.deepEqual(privatePorts("db"), ["5433/tcp", "5432/tcp"]);
});

test.serial("a renamed service gets the list of its successor", async (t) => {
  const { run, deploy, images, labels, ports } = await start(t);
  await run(deploy(web(1)));
  await run(deploy({ site: web(2, OFFICE).web }, "--prune"));
  await run(ROLLBACK);
  t.deepEqual([images(), ports(), labels()[FROM]], [["web:1"], [8080], OFFICE[FROM]]);
});

test.serial("a rollback does not remove a service that protects the URLs of another", async (t) => {
  const { run, deploy, images } = await start(t);
  await run(deploy(web(1, SITE, [])));
  const guard = { ...SITE, "tswarm.http.path": "/admin", "tswarm.http.allow": "10.1.0.0/16" };
  await run(deploy({ ...web(2, SITE, []), admin: app("admin:2", {}, guard) }));
  t.regex((await run(ROLLBACK)).stdout, /shop_admin is not removed/);
  t.deepEqual(images(), ["admin:2", "web:1"]);
});

test.serial("a list that was set by hand outlives deployments and rollbacks, until a file names it", async (t) => {
  const { cluster, run, deploy, labels, service } = await start(t);
  await run(deploy(web(1)));
  await run(`service update --detach --allow-from-add ${OFFICE[FROM]} shop_web`);
  const { specVersion } = service();
  t.regex((await run(deploy(web(1)))).stderr, /keeps the label tswarm.allow-from, which was set by hand/);
  t.deepEqual(service().specVersion, specVersion, "nothing is written");
  for (const line of [deploy(web(2), "--strict"), `${ROLLBACK} --to 1`, deploy(web(3))]) {
    await run(line);
    t.is(labels()[FROM], OFFICE[FROM], line);
  }
  // Other clients deploy a file by replacing all labels.
  const { id: serviceId, meta, spec } = service();
  const annotations = { ...spec!.annotations!, labels: { "com.docker.stack.namespace": "shop" } };
  const request = {
    serviceId,
    serviceVersion: meta!.version,
    spec: { ...spec!, annotations },
    rollback: Rollback.NONE,
  };
  await cluster.connect(t).call(ControlService.updateService, request);
  t.is(labels()[FROM], OFFICE[FROM]);
  await run(deploy(web(3, OFFICE)));
  await run(deploy(web(3)));
  t.is(labels()[FROM], undefined);
  await run(`service update --detach --allow-from-add ${OFFICE[FROM]} shop_web`);
  await run(`service update --detach --label-rm ${FROM} shop_web`);
  t.deepEqual(
    Object.keys(labels()).filter((name) => name.startsWith("tswarm.allow") || name.endsWith("by-hand")),
    [],
  );
});

for (const [kind, settings] of [
  ["internal", { internal: true }],
  ["encrypted", { driver_opts: { encrypted: "true" } }],
] as const) {
  test.serial(`a rollback keeps the ${kind} network that has replaced the earlier one`, async (t) => {
    const { run, deploy, images, networks } = await start(t);
    const strict = { networks: { default: settings } };
    await run(deploy({ ...web(1, {}, []), old: app("old:1") }));
    await run(deploy(web(2, {}, []), "--prune", strict));
    t.regex((await run("service rollback shop_web")).stderr, /shop_web keeps the present network shop_default/);
    t.deepEqual([images(), networks()], [["web:1"], ["shop_default"]]);
    await run(deploy(web(3, {}, []), "", strict));
    await run(`${ROLLBACK} --to 1`);
    t.deepEqual(images(), ["old:1", "web:1"]);
    t.deepEqual(networks(), ["shop_default"], "also the service that is created again");
    await run(`${ROLLBACK} --to 1 --allow-opening`);
    t.regex(networks().join(), /^shop_default-old-\w+$/);
  });
}

test.serial("a rollback does not take a service off its internal networks", async (t) => {
  const { run, deploy, images } = await start(t);
  await run(deploy(web(1, {}, [])));
  await run(deploy({ web: app("web:2", { networks: ["back"] }) }, "", { networks: { back: { internal: true } } }));
  for (const line of [ROLLBACK, "service rollback --detach shop_web"])
    t.regex(oneLine((await run(line, 1)).stderr), /would open a way out of its internal networks.*--allow-opening/);
  await run(`${ROLLBACK} --allow-opening`);
  t.deepEqual(images(), ["web:1"]);
});

test.serial("a rollback keeps added security options", async (t) => {
  const { run, deploy, images, service } = await start(t);
  await run(deploy(web(1)));
  await run(
    deploy({ web: app("web:2", { security_opt: ["no-new-privileges", "label=type:web_t"] }) }, "--allow-privileges"),
  );
  t.regex((await run(ROLLBACK)).stdout, /keeps no-new-privileges\n.*keeps its SELinux label/);
  t.deepEqual(images(), ["web:1"]);
  t.like(containerOf(service().spec!.task)!.privileges, { noNewPrivileges: true, selinuxContext: { type: "web_t" } });
});

test.serial("no task of the earlier version outlasts a rollback that keeps a security option", async (t) => {
  const { cluster, run, deploy, living, untilBegun } = await start(t);
  await run(deploy(web(1)));
  const flags = "--no-resolve-image --update-order start-first --security-opt no-new-privileges";
  await run(`service update --detach ${flags} --image web:slow shop_web`);
  await untilBegun("web:slow");
  t.regex(oneLine((await run("service rollback --detach shop_web", 1)).stderr), /unfinished update.*--allow-opening/);
  await run("service rollback --detach --to 1 shop_web");
  await cluster.until("the earlier image runs with the option", () => {
    const containers = living().map(({ spec }) => containerOf(spec)!);
    return containers.length > 0 && containers.every((one) => one.image === "web:1" && one.privileges?.noNewPrivileges);
  });
});
