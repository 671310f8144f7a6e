/** Sidecars through a whole manager, with agents that speak the real protocol. */

import test, { type ExecutionContext } from "ava";
import { Node, type Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { draftService } from "../../../src/cli/service/spec/create.js";
import { readServiceUpdate } from "../../../src/cli/service/spec/update.js";
import { checkPromotion, dockerLimitsOf } from "../../../src/manager/docker-guards/feature-use.js";
import { newPin, PINS } from "../../../src/manager/features/storage/volumes/records.js";
import { FEATURES } from "../../../src/manager/features.js";
import { whyNotOnDocker } from "../../../src/model/docker/docker-limits.js";
import { NETWORK_OF_LABEL, ownerTaskId } from "../../../src/model/sidecars.js";
import { safeRollback } from "../../../src/model/updates/safe-rollback.js";
import { nodeId, TestCluster } from "../test-cluster.js";

type Flags = Readonly<Record<string, unknown>>;

const draft = (name: string, flags: Flags = {}): ServiceSpec =>
  draftService({ name, image: "a", ...flags }, [], {}).spec;
const behind = (owner: string): Flags => ({ containerLabel: [`${NETWORK_OF_LABEL}=${owner}`] });
const change = (flags: Flags) => (spec: ServiceSpec) => readServiceUpdate(flags, [], {}).apply(spec);

/** The services vpn and app, on three nodes of 8 GiB. */
class Pair {
  private constructor(
    readonly cluster: TestCluster,
    readonly vpn: string,
    readonly app: string,
  ) {}

  static async start(t: ExecutionContext, vpn: Flags = {}, app: Flags = {}): Promise<Pair> {
    const cluster = await TestCluster.start(t, 3);
    const owner = await cluster.createService(draft("vpn", vpn));
    const sidecar = await cluster.createService(draft("app", { ...behind("vpn"), ...app }));
    return new Pair(cluster, owner.id, sidecar.id);
  }

  /** Waits until each task of vpn has one of app in its slot, on its node and in its sandbox. @returns those of app */
  async together(count = 1, holds: (task: Task) => boolean = () => true): Promise<readonly Task[]> {
    const { cluster } = this;
    const isBeside = (task: Task) =>
      cluster
        .running(this.vpn)
        .some(({ id, slot, nodeId }) => id === ownerTaskId(task) && slot === task.slot && nodeId === task.nodeId);
    await cluster.until("the tasks run together", () => {
      const tasks = cluster.running(this.app);
      const isComplete = tasks.length === count && cluster.running(this.vpn).length === count;
      return isComplete && tasks.every((task) => isBeside(task) && holds(task));
    });
    return cluster.running(this.app);
  }

  async waitsBecause(serviceId: string, reason: RegExp): Promise<void> {
    await this.cluster.until(`${reason}`, () =>
      this.cluster.tasks(serviceId).some(({ status }) => reason.test(status!.err)),
    );
  }

  report(task: Task, state: TaskState): Promise<void> {
    return this.cluster.agents.find(({ nodeId }) => nodeId === task.nodeId)!.report(task.id, state);
  }
}

const REFUSED: readonly (readonly [vpn: Flags, app: Flags, reason: RegExp])[] = [
  [{}, behind("nobody"), /network of nobody: there is no such service/],
  [{}, behind("app"), /that is the service itself/],
  [{ label: ["com.docker.stack.namespace=other"] }, {}, /no such service in the same stack/],
  [{}, { publish: ["80:80"] }, /ports of its own; move them to vpn/],
  [{}, { dns: ["192.0.2.1"] }, /DNS settings of its own/],
  [{}, { host: ["a:192.0.2.1"] }, /extra hosts of its own/],
  [{}, { sysctl: ["net.ipv4.ip_forward=1"] }, /network sysctls of its own/],
  [{}, { label: ["tswarm.pre-start=migrate"] }, /pre-start steps/],
  [{}, { mode: "replicated-job" }, /it is a job/],
  [{}, { mode: "global" }, /modes differ/],
  [{}, { replicas: "2" }, /more replicas \(2\) than vpn/],
  [{}, { capAdd: ["NET_ADMIN"] }, /give vpn the capability NET_ADMIN too/],
  [{ updateOrder: "start-first" }, {}, /use stop-first/],
  [{ mode: "global", constraint: ["node.role==worker"] }, { mode: "global" }, /add the constraint node.role==worker/],
];

for (const [vpn, app, message] of REFUSED) {
  test(`a sidecar with ${JSON.stringify(app)} behind ${JSON.stringify(vpn)} is refused`, async (t) => {
    await t.throwsAsync(Pair.start(t, vpn, app), { message });
  });
}

test("chains, cycles, networks of a sidecar and an owner on the host's network are refused", async (t) => {
  const { cluster, vpn, app } = await Pair.start(t);
  const joining = (target: string) => (spec: ServiceSpec) => ({
    ...spec,
    task: { ...spec.task!, networks: [{ target, aliases: [], addresses: [], driverAttachmentOpts: {} }] },
  });
  await t.throwsAsync(cluster.createService(draft("third", behind("app"))), {
    message: /app itself uses the network of vpn/,
  });
  await t.throwsAsync(
    cluster.updateService(vpn, () => draft("vpn", behind("app"))),
    { message: /itself uses the network of/ },
  );
  const { id } = await cluster.createNetwork("back");
  await t.throwsAsync(cluster.updateService(app, joining(id)), { message: /networks of its own/ });
  await t.throwsAsync(cluster.updateService(vpn, joining("host")), { message: /node-local network/ });
});

const PLACED: readonly (readonly [what: string, vpn: Flags, app: Flags, count: number, node?: number])[] = [
  ["replicas", { replicas: "5" }, { replicas: "5" }, 5],
  ["global services", { mode: "global" }, { mode: "global" }, 3],
  ...[1, 2, 3].map((n) => [`a sidecar for host${n}`, {}, { constraint: [`node.hostname==host${n}`] }, 1, n] as const),
  ["constraints of both", { constraint: ["node.hostname!=host1"] }, { constraint: ["node.hostname!=host2"] }, 1, 3],
  ["reservations", { replicas: "3", reserveMemory: "2G" }, { replicas: "3", reserveMemory: "5G" }, 3],
];

for (const [what, vpn, app, count, node] of PLACED) {
  test(`${what}: the tasks run together`, async (t) => {
    const pair = await Pair.start(t, vpn, app);
    t.is((await pair.together(count, (task) => !node || task.nodeId === nodeId(node))).length, count);
  });
}

test("an owner leaves a node that has room for it alone", async (t) => {
  const pair = await Pair.start(t, { reserveMemory: "2G" });
  const [{ nodeId: full } = { nodeId: "" }] = await pair.together();
  const { id } = await pair.cluster.createService(
    draft("big", { reserveMemory: "5G", constraint: [`node.id==${full}`] }),
  );
  await pair.cluster.untilRunning(id, 1);
  await pair.cluster.updateService(pair.app, change({ reserveMemory: "2G" }));
  t.is((await pair.together(1, (task) => task.nodeId !== full)).length, 1);
  t.regex(
    JSON.stringify(pair.cluster.tasks(pair.vpn)),
    /where its sidecars can run too \(app: insufficient resources\)/,
  );
});

test("a sidecar that fits nowhere says so, and leaves its owner alone", async (t) => {
  const pair = await Pair.start(t, { reserveMemory: "5G" }, { replicas: "0", reserveMemory: "5G" });
  await pair.cluster.untilRunning(pair.vpn, 1);
  await pair.cluster.updateService(pair.app, change({ replicas: "1" }));
  await pair.waitsBecause(pair.app, /^does not fit beside vpn on node host\d: insufficient resources$/);
  await pair.cluster.pass(30_000);
  t.is(pair.cluster.tasks(pair.vpn).length, 1);
});

for (const holder of ["vpn", "app"]) {
  test(`both run on the node of a volume of ${holder}`, async (t) => {
    const pair = await Pair.start(t);
    const [first] = await pair.together();
    const other = nodeId(first!.nodeId === nodeId(3) ? 2 : 3);
    const id = holder === "vpn" ? pair.vpn : pair.app;
    await pair.cluster.manager.store.update((tx) =>
      PINS.put(tx, { ...newPin("data"), nodeId: other, serviceIds: [id] }),
    );
    await pair.cluster.updateService(id, change({ mountAdd: ["type=volume,source=data,target=/data"] }));
    // These agents do not stop a sidecar with its owner.
    await pair.cluster.until("the owner has moved", () => pair.cluster.running(pair.vpn)[0]?.nodeId === other);
    await pair.report(first!, TaskState.SHUTDOWN);
    t.is((await pair.together())[0]?.nodeId, other);
  });
}

for (const mode of ["replicated", "global"]) {
  test(`a ${mode} sidecar is replaced with its owner, whatever its restart policy says`, async (t) => {
    const count = mode === "global" ? 3 : 1;
    const pair = await Pair.start(t, { mode, restartDelay: "0s" }, { mode, restartCondition: "none" });
    const old = (await pair.together(count))[0]!;
    await pair.report(old, TaskState.SHUTDOWN);
    await pair.waitsBecause(pair.app, /^waits for a task of vpn/);
    await pair.report({ ...old, id: ownerTaskId(old)! }, TaskState.FAILED);
    await pair.cluster.pass(5000);
    t.false((await pair.together(count)).some(({ id }) => id === old.id));
  });
}

test("both leave a node that is down, and scale down to the same slots", async (t) => {
  const pair = await Pair.start(t, { replicas: "3" }, { replicas: "3" });
  await pair.together(3);
  await pair.cluster.pass(60_000, pair.cluster.agents.slice(0, 2));
  await pair.together(3, (task) => task.nodeId !== nodeId(3));
  for (const id of [pair.vpn, pair.app]) await pair.cluster.updateService(id, change({ replicas: "1" }));
  t.is((await pair.together())[0]?.slot, 1);
});

test("Docker gets no sidecar, and an automatic rollback opens no way out", async (t) => {
  const pair = await Pair.start(t);
  const task = (await pair.together())[0]!;
  const docker = Node.fromPartial({ description: { hostname: "dock", engine: { engineVersion: "28.5.2" } } });
  t.is(whyNotOnDocker(task.spec, [])?.what, "the network of another service");
  t.throws(() => pair.cluster.manager.store.view((read) => checkPromotion(read, docker, FEATURES)), {
    message: /uses the network of another service/,
  });
  t.like(dockerLimitsOf(pair.cluster.service(pair.app)!, FEATURES), [{ lackedBy: "node", isHarmless: false }]);
  t.is(safeRollback(draft("app", behind("vpn")), draft("app")).spec, undefined);
});
