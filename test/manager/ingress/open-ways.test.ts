/** Tests which changes the leader refuses because they leave a way past a restriction, and that what is there from before passes. */

import { status } from "@grpc/grpc-js";
import test from "ava";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { ConfigSpec, type ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { IngressService } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { CheckChangesRequest, PlannerService } from "../../../src/api/generated/tswarm/v1/planner.js";
import { ServiceImagesService, ServiceWrite } from "../../../src/api/generated/tswarm/v1/service_images.js";
import { routeTable } from "../../../src/manager/features/ingress/route-table.js";
import { withSuffixGuards } from "../../../src/manager/features/ingress/suffix-guards.js";
import { STACK_LABEL } from "../../../src/model/labels/stack-labels.js";
import { MEANING_LABEL } from "../../../src/model/stacks/compose-meaning.js";
import { TAKEOVER_LABEL, takeoverConfigName } from "../../../src/model/stacks/takeover-record.js";
import { storeUnchecked } from "../allow-lists/bed.js";
import { refusedAs } from "../control/refused-as.js";
import { OPENING_ROLLBACK } from "../opening-rollback.js";
import { nodeId, processService, TestCluster } from "../test-cluster.js";

const { FAILED_PRECONDITION, INVALID_ARGUMENT } = status;
const LIST = { "tswarm.http.allow": "192.0.2.0/24" };
const BYPASS = /the published port 8080\/tcp.* would bypass the access rules of route a\.test\//;

/** @param ports such as "8080:80" */
function site(labels: Record<string, string>, ports: readonly string[] = ["8080:80"], name = "web"): ServiceSpec {
  const route = { "tswarm.http.host": "a.test", "tswarm.http.port": "80", "tswarm.http.certificate": "none" };
  const published = ports.map((pair) => pair.split(":").map(Number));
  return processService(name, 0, {
    annotations: { name, labels: { ...route, ...labels } },
    endpoint: { ports: published.map(([publishedPort, targetPort]) => ({ publishedPort, targetPort })) },
  });
}

test("a port beside a protected route needs a list or an address of its own", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const refuses = (write: Promise<unknown>) => refusedAs(t, write, INVALID_ARGUMENT, BYPASS);
  await refuses(cluster.createService(site(LIST)));
  await refuses(cluster.createService(site({ ...LIST, "tswarm.publish-on": "0.0.0.0/0:8080" })));
  await refuses(cluster.createService(site({ ...LIST, "tswarm.allow-from": "none:81" }, ["8080:80", "81:80"])));
  const { id } = await cluster.createService(site({}));
  const update = (spec: ServiceSpec) => cluster.updateService(id, () => spec);
  await refuses(update(site(LIST)));
  await refuses(update(site({ "tswarm.http.routes.x.path": "/x", "tswarm.http.routes.x.deny": "true" })));
  const policy = { name: "default", settings: { allow: "192.0.2.0/24" }, removed: [] };
  await refusedAs(
    t,
    cluster.call(IngressService.setPolicy, policy),
    FAILED_PRECONDITION,
    /of service web would bypass/,
  );
  await update(site(LIST, ["8080:81"]));
  await refuses(update(site(LIST)));
  await update(site({ ...LIST, "tswarm.publish-on": "127.0.0.1:8080" }));
  await update(site({ ...LIST, "tswarm.publish-on": "127.0.0.1:8080", "tswarm.allow-from": "192.0.2.7" }));
});

test("services that share a route are judged by the rules that they share", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const shared = { "tswarm.http.weight": "1" };
  const canary = await cluster.createService(site(shared, ["8080:80"], "canary"));
  const guard = site({ ...shared, ...LIST }, []);
  await refusedAs(t, cluster.createService(guard), INVALID_ARGUMENT, /8080\/tcp of service canary would bypass/);
  await cluster.updateService(canary.id, () => site(shared, [], "canary"));
  await cluster.createService(guard);
  const published = cluster.updateService(canary.id, () => site(shared, ["8080:80"], "canary"));
  await refusedAs(t, published, INVALID_ARGUMENT, BYPASS);
});

test("a service that lists everybody does not get the rules of its partner", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const lists = { web: LIST, canary: {}, open: { "tswarm.http.allow": "0.0.0.0/0,::/0" } };
  for (const [name, list] of Object.entries(lists))
    await cluster.createService(site({ "tswarm.http.weight": "1", ...list }, [], name));
  const [route] = cluster.manager.store.view(routeTable).routes;
  t.deepEqual(
    route!.shares.map(({ rules }) => rules?.allowed),
    [["192.0.2.0/24"], ["192.0.2.0/24"], undefined],
  );
});

test("what a service has from before passes a change, a rollback and an undo", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const { id } = await cluster.createService(site({}, ["8080:80", "81:81"]));
  const none = { "tswarm.http.routes.x.path": "/x", "tswarm.http.routes.x.allow": "none" };
  const labels = { ...LIST, ...none, "tswarm.allow-from": "none:81" };
  const old = site({ ...labels, version: "2" }, ["8080:80", "81:81"]);
  await storeUnchecked(cluster, id, site(labels).annotations!.labels);
  await cluster.updateService(id, () => old);
  const present = () => cluster.service(id)!;
  const restoredSpecVersion = present().specVersion;
  const close = () => cluster.updateService(id, () => site({ ...LIST, "tswarm.allow-from": "none:81" }, ["81:81"]));
  const write = () => ({ serviceId: id, serviceVersion: present().meta?.version, spec: old });
  for (const goBack of [
    () => cluster.call(ServiceImagesService.update, ServiceWrite.fromPartial({ ...write(), restoredSpecVersion })),
    () => cluster.call(ControlService.updateService, { ...write(), ...OPENING_ROLLBACK }),
  ]) {
    await close();
    await refusedAs(
      t,
      cluster.updateService(id, () => old),
      INVALID_ARGUMENT,
      /8080\/tcp would be open|allow=none would admit/,
    );
    await cluster.manager.idle();
    await goBack();
    t.is(present().spec?.endpoint?.ports.length, 2);
  }
});

test("a takeover keeps the port that it finds", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const web = site({ ...LIST, [STACK_LABEL]: "shop", [MEANING_LABEL]: "compose" }, ["8080:80"], "shop_web");
  const labels = { [TAKEOVER_LABEL]: JSON.stringify({ nodeId: nodeId(1) }) };
  const annotations = { name: takeoverConfigName("shop"), labels };
  const record = ConfigSpec.fromPartial({ annotations, data: Buffer.from("-") });
  const refusals = async (...specs: readonly ConfigSpec[]) => {
    const configs = specs.map((spec) => ({ id: "new record", spec }));
    const request = CheckChangesRequest.fromPartial({ services: [{ id: "new web", spec: web }], configs });
    return (await cluster.call(PlannerService.checkChanges, request)).refusals.map(({ reason }) => reason).join();
  };
  t.regex(await refusals(), BYPASS);
  t.is(await refusals(record), "");
  await refusedAs(t, cluster.createService(web), INVALID_ARGUMENT, BYPASS);
  await cluster.call(ControlService.createConfig, { spec: record });
  await cluster.createService(web);
});

test("the rules of a path cover its suffixes from the change on that protects the path", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const covered = () =>
    cluster.manager.store
      .view((read) => withSuffixGuards(read, routeTable(read).routes))
      .flatMap(({ path }) => (path.endsWith(".*") ? path : []));
  const named = (name: string, key: string, value: string) => ({
    [`tswarm.http.routes.${name}.path`]: `/${name}`,
    [`tswarm.http.routes.${name}.${key}`]: value,
  });
  const setPolicy = (settings: Record<string, string>) =>
    cluster.call(IngressService.setPolicy, { name: "staff", settings, removed: [] });
  await setPolicy({ compress: "true" });
  const { id } = await cluster.createService(site({}, []));
  const earlier = { ...named("earlier", "deny", "true"), ...named("staff", "policy", "staff") };
  await storeUnchecked(cluster, id, site(earlier).annotations!.labels);
  await cluster.updateService(id, () => site({ ...earlier, version: "2" }, []));
  t.deepEqual(covered(), []);
  await cluster.updateService(id, () => site({ ...earlier, ...named("admin", "deny", "true") }, []));
  t.deepEqual(covered(), ["/admin.*"]);
  await setPolicy({ allow: "192.0.2.0/24" });
  await cluster.createService(site({ ...LIST, "tswarm.http.path": "/tools" }, [], "tools"));
  t.deepEqual(covered(), ["/admin.*", "/staff.*", "/tools.*"]);
});
