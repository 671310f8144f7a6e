/**
 * Tests what clients are told when they change held services, with tsctl and docker against a manager in this process.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import {
  HeldDeployment,
  type HeldService,
  RecoveriesService,
  Recovery,
} from "../../../src/api/generated/tswarm/v1/recovery.js";
import { ServiceImagesService, ServiceWrite, WhenHeld } from "../../../src/api/generated/tswarm/v1/service_images.js";
import { systemClock } from "../../../src/async/clock.js";
import { openConnection } from "../../../src/client/open-connection.js";
import { swarmRoutes } from "../../../src/engine-api/swarm/routes.js";
import { RECOVERIES, recoveryOf } from "../../../src/manager/recovery-holds.js";
import { addExtension } from "../../../src/manager/resource-records.js";
import { LIMITED_CALLS } from "../../../src/manager/serving/limited/calls.js";
import { Scope } from "../../../src/manager/serving/limited/scope.js";
import { UnreachableError } from "../../../src/operations/connection.js";
import { endHolds, refuseHeld } from "../../../src/operations/recovery.js";
import { expectStatus } from "../../cli/run.js";
import { DockerCliUser } from "../../engine-api/docker-cli-user.js";
import { serve } from "../../engine-api/server/served.js";
import { hasDockerClient } from "../../stacks/docker-client.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { WITHOUT_HEARTBEATS } from "../manager-group.js";
import { TestCluster } from "../test-cluster.js";

const withDocker = (await hasDockerClient()) ? test.serial : test.skip;
const image = (digit: string): string => `registry.test/app@sha256:${digit.repeat(64)}`;
const [OLD, NEW] = [{ image: image("a") }, { image: image("b") }];

/** Deploys shop_web, and holds it as if a node had newer tasks of it. The stack blog exists only on that node. */
async function start(t: ExecutionContext, web: object = OLD) {
  const cluster = await TestCluster.start(t, 1, { clock: systemClock, ...WITHOUT_HEARTBEATS });
  const { store } = cluster.manager;
  const file = join(cluster.dir, "compose.yaml");
  const write = (service: object): string => {
    writeFileSync(file, JSON.stringify({ version: "3.8", services: { web: service } }));
    return file;
  };
  const tsctl = (line: string, status = 0): Promise<string> => expectStatus(t, cluster.socket, line.split(" "), status);
  const deploy = (service: object, status = 0, flags = "--detach"): Promise<string> =>
    tsctl(`stack deploy ${flags} -c ${write(service)} shop`, status);
  const service = () => store.view((read) => read.find("service", "name", "shop_web"))[0]!;
  await deploy(web);
  await store.update((tx) => {
    const newer = { newerNodeIds: [tx.all("node")[0]!.id], hasNewerTasks: true };
    const services: Partial<HeldService>[] = [
      { ...newer, id: service().id, name: "shop_web", stack: "shop" },
      { ...newer, id: "unknown", name: "blog_web", stack: "blog" },
    ];
    addExtension(tx, RECOVERIES.kind);
    RECOVERIES.put(tx, Recovery.fromPartial({ services }));
  });
  await cluster.manager.idle();
  const held = (): string | undefined =>
    store
      .view(recoveryOf)
      ?.services.map(({ name }) => name)
      .join(" ");
  return { cluster, store, manager: cluster.connect(t), write, tsctl, deploy, service, held };
}

withDocker("docker is refused what would have no effect, and ends a hold with newer files", async (t) => {
  const { cluster, manager, write, service, held } = await start(t);
  const info = { status: 200, body: { Swarm: { LocalNodeState: "active", ControlAvailable: true } } };
  const routes = swarmRoutes({ manager: () => manager, node: () => manager });
  const { socketPath } = await serve(
    t,
    routes.map((one) => (one.path === "/info" ? { ...one, handle: async () => info } : one)),
  );
  const env = { PATH: process.env.PATH, DOCKER_CONFIG: cluster.dir, DOCKER_HOST: `unix://${socketPath}` };
  const docker = new DockerCliUser(t, env);
  const deploy = (web: object): string => `stack deploy --resolve-image never -c ${write(web)} shop`;
  const { spec } = service();
  for (const command of [
    "service scale shop_web=2",
    "service update --label-add a=b shop_web",
    "service rollback shop_web",
    deploy(OLD),
    "stack rm shop",
  ])
    await docker.fails(command, /service shop_web has been on hold since .*"tsctl recovery release shop"/);
  t.is(service().spec, spec);
  await docker.fails("stack rm blog", /service blog_web has been on hold since .*"tsctl recovery release blog"/);
  await docker.docker("config ls --filter label=com.docker.stack.namespace=shop");

  await docker.docker(`service update --detach --no-resolve-image --image ${NEW.image} shop_web`);
  t.is(held(), "blog_web");
  await cluster.manager.idle();
  await docker.docker("stack rm shop");
  t.is(service() as unknown, undefined);
});

test.serial("a deployment that has ended before its write leaves the hold to no later update", async (t) => {
  const { manager, tsctl, held } = await start(t);
  await endHolds(manager, [], HeldDeployment.fromPartial({ writtenNames: ["shop_web"] }));
  t.regex(await tsctl("service scale --detach shop_web=2"), /has no effect yet, because .* on hold since/);
  t.is(held(), "shop_web blog_web");
});

test.serial("the leader refuses old files, and tsctl what would end no hold", async (t) => {
  const { manager, tsctl, deploy, held } = await start(t);
  const message = /would undo newer settings that service shop_web is running with/;
  const kept = HeldDeployment.fromPartial({ keptNames: ["shop_web"] });
  await t.throwsAsync(endHolds(manager, ["shop_web"], kept), { message });
  t.regex(await deploy({ ...OLD, deploy: { replicas: 2 } }, 1), message);
  t.regex(await deploy(NEW, 1, "--detach --images-only"), /has changed nothing, because .* on hold since/);
  t.regex(await tsctl("stack rollback shop", 1), /has been on hold since/);
  t.is(held(), "shop_web blog_web");
});

test.serial("a deployment ends a hold with any newer files, and does not call its route closed", async (t) => {
  const routed = (host: string): object => ({
    ...OLD,
    deploy: { labels: { "tswarm.http.host": host, "tswarm.http.port": "80" } },
  });
  const { deploy, held } = await start(t, routed("old.example.com"));
  const output = await deploy(routed("new.example.com"));
  t.regex(output, /ends the hold on service shop_web/);
  t.notRegex(output, /closed|503/);
  t.is(held(), "blog_web");
});

test.serial(
  "a limited certificate sees only the holds of its own services, and cannot declare them ended",
  async (t) => {
    const { store, manager, service } = await start(t);
    const { getRecovery } = RecoveriesService;
    const { update } = ServiceImagesService;
    const answer = await manager.call(getRecovery, {});
    const { id: serviceId, spec, meta } = service();
    const write = {
      ...ServiceWrite.create(),
      serviceId,
      spec,
      serviceVersion: meta?.version,
      whenHeld: WhenHeld.END_HOLD,
    };
    store.view((read) => {
      const scope = new Scope({ kind: "stack", names: ["shop"] }, read, []);
      t.deepEqual(LIMITED_CALLS.get(getRecovery.path)!.shown!(answer, scope), {
        recovery: Recovery.fromPartial({ services: answer.recovery!.services.slice(0, 1) }),
      });
      const passed = LIMITED_CALLS.get(update.path)!.checked!(update.requestSerialize(write), scope);
      t.is(update.requestDeserialize(passed).whenHeld, WhenHeld.REFUSE);
    });
  },
);

test("a guard fails if it cannot ask for the holds", async (t) => {
  const path = join(temporaryDirectory(t), "missing.sock");
  const connection = openConnection({ kind: "unix", path }, { timeoutMs: 30_000 });
  t.teardown(() => connection.close());
  await t.throwsAsync(
    refuseHeld(connection, () => true, "nothing was removed"),
    { instanceOf: UnreachableError },
  );
});
