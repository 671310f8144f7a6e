/** Tests the one-off tasks that a real manager creates. test/cluster/one-off.test.ts runs them. */

import { Readable } from "node:stream";
import test, { type ExecutionContext } from "ava";
import { Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType, TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { OneOffTasksService } from "../../../src/api/generated/tswarm/v1/one_off.js";
import { PINS } from "../../../src/manager/features/storage/volumes/records.js";
import { oneOffMounts } from "../../../src/manager/features/tasks/one-off/mounts.js";
import { toolboxTask } from "../../../src/manager/features/tasks/one-off/toolbox-task.js";
import { isOneOff } from "../../../src/model/labels/task-label.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { containerOf } from "../../../src/model/workload.js";
import { AGENT_LABELS } from "../../agent-labels.js";
import { execute } from "../../cli/run.js";
import { serveVolumes } from "../../cli/serve-volumes.js";
import { withOneLine } from "../../one-line.js";
import { processService, TestCluster } from "../test-cluster.js";

const IMAGE = `registry.test/web@sha256:${"a".repeat(64)}`;
const oneOffs = (cluster: TestCluster) => cluster.manager.store.view((read) => read.all("task").filter(isOneOff));

async function hold(t: ExecutionContext, cluster: TestCluster, serviceId: string) {
  const connection = cluster.connect(t);
  const stream = connection.stream(OneOffTasksService.hold, { serviceId, skipsEntrypoint: false });
  const { value } = await stream[Symbol.asyncIterator]().next();
  return { task: oneOffs(cluster).find(({ id }) => id === value.taskId)!, connection, stream };
}

test("the refusal of a task whose program is missing has that as its kind", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  cluster.agents[0]!.outcome = () => TaskState.PREPARING;
  const { task, stream } = await hold(t, cluster, (await cluster.createService(processService("web", 0))).id);
  await cluster.until("its node has it", () => cluster.agents[0]!.tasks.has(task.id));
  await cluster.agents[0]!.report(task.id, TaskState.REJECTED, 'exec: "x": executable file not found');
  t.like(await t.throwsAsync(Readable.from(stream).toArray()), { refusal: { kind: "missing-command" } });
});

test("it has the service's image, nothing that brings traffic, and lasts as long as its call", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const network = await cluster.createNetwork("shop");
  const container = {
    image: IMAGE,
    env: ["A=1"],
    labels: { "traefik.enable": "true", "com.tswarm.post-start": "warm-up", "com.tswarm.pull": "missing" },
    healthcheck: { test: ["CMD", "true"] },
  };
  const { id } = await cluster.createService(
    ServiceSpec.fromPartial({
      annotations: { name: "web", labels: { "tswarm.group": "front", team: "a" } },
      mode: { $case: "replicated", value: { replicas: 0 } },
      endpoint: { ports: [{ targetPort: 80, publishedPort: 8080 }] },
      task: { runtime: { $case: "container", value: container }, networks: [{ target: network.id, aliases: ["www"] }] },
    }),
  );
  const { task, connection } = await hold(t, cluster, id);
  t.like(task, { serviceId: "", endpoint: undefined, logDriver: { name: "none" } });
  t.deepEqual(task.serviceAnnotations?.labels, { team: "a" });
  t.like(containerOf(task.spec), { image: IMAGE, env: ["A=1"], healthcheck: { test: ["NONE"] } });
  t.deepEqual(containerOf(task.spec)?.labels, { "com.tswarm.pull": "missing" });
  await cluster.until("its node has it", () => cluster.agents[0]!.tasks.has(task.id));
  const { networks } = cluster.agents[0]!.tasks.get(task.id)!;
  t.deepEqual(
    networks.map((one) => [one.network?.id, one.aliases]),
    [[network.id, []]],
  );
  t.deepEqual(cluster.tasks(id), []);
  connection.close();
  await cluster.until("it is removed", () => oneOffs(cluster).length === 0);
});

const NFS = { driverConfig: { name: "local", options: { type: "nfs", o: "addr=192.0.2.1", device: ":/files" } } };
const AT_MOST_ONE = { "tswarm.at-most-one": "true" };

for (const [title, source, replicas, labels, wanted] of [
  ["that replicas share stays writable", "files", 2, {}, { source: "files", readonly: false }],
  ["of one replica is read-only", "files", 1, {}, { source: "files", readonly: true }],
  ["with at most one task is read-only", "files", 2, AT_MOST_ONE, { source: "files", readonly: true }],
  ["of each slot is the first, read-only", "files{{.Task.Slot}}", 2, {}, { source: "files1", readonly: true }],
  ["of each task is empty", "files{{.Task.ID}}", 2, {}, { type: MountType.TMPFS, readonly: true }],
] as const) {
  test(`a remote volume ${title}`, async (t) => {
    const { manager } = await TestCluster.start(t, 1);
    const mounts = [{ type: MountType.VOLUME, source, target: "/files", volumeOptions: NFS }];
    const service = Service.fromPartial({
      spec: {
        annotations: { name: "web", labels },
        mode: { $case: "replicated", value: { replicas } },
        task: { runtime: { $case: "container", value: { image: IMAGE, mounts } } },
      },
    });
    const plan = manager.store.view((read) => oneOffMounts(read, service));
    t.like(plan.mounts[0], wanted);
    t.is(plan.notes.length, Number(wanted.readonly));
  });
}

test("run fails if the node that has its volume takes no tasks", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const { store } = cluster.manager;
  const mounts = [{ type: MountType.VOLUME, source: "rows", target: "/rows" }];
  serveVolumes(t, cluster, new Set());
  const mode = { $case: "replicated", value: { replicas: 1 } } as const;
  const task = { runtime: { $case: "container", value: { image: IMAGE, mounts } } } as const;
  await cluster.createService(ServiceSpec.fromPartial({ annotations: { name: "db" }, mode, task }));
  await cluster.until("the volume is used", () => store.view((read) => !!PINS.get(read, "rows")?.hasData));
  const tsctl = (line: string) => execute(["-s", cluster.socket, ...line.split(" ")]);
  t.like(await tsctl("node update --availability pause host1"), { status: 0 });
  const { status, stderr } = await tsctl("run db -- tar c /rows");
  t.is(status, 1);
  t.regex(oneLine(stderr), /volume rows is on node host1, which takes no tasks/);
});

test("run says in one line why there can be no task, and leaves none", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const run = (line: string) => execute(["-s", cluster.socket, "run", ...line.split(" ")]);
  await cluster.createService(processService("far", 0, { task: { placement: { constraints: ["node.labels.a==b"] } } }));
  const far = await run("far -- true");
  t.is(far.status, 1);
  t.regex(far.stderr, /^tsctl: cannot run a task of far: no suitable node \(scheduling constraints .*\n$/);
  t.regex(oneLine((await run("nginx sh")).stderr), /^tsctl: no such service: nginx; to run an image, use .*\n$/);
  t.like(await run("far -e A=1 -- true"), { status: 2 });
  await cluster.until("no task is left", () => oneOffs(cluster).length === 0);

  const agent = cluster.agents[0]!;
  agent.more = { engine: { engineVersion: "28.5.2" } };
  await agent.start();
  t.like(withOneLine(await run("far -- true")), {
    status: 1,
    stderr:
      'tsctl: cannot run a task of far: node host1 does not support one-off tasks, because it is a Docker Swarm node; to learn how to move a node to tswarm, run "tsctl migrate --help"\n',
  });
});

/** Starts a cluster whose node runs tswarm or Docker, with one task of the service web. */
async function withTarget(t: ExecutionContext, runs: "tswarm" | "Docker", container: object = {}) {
  const cluster = await TestCluster.start(t, 1);
  const agent = cluster.agents[0]!;
  agent.more = { engine: runs === "tswarm" ? { labels: AGENT_LABELS } : { engineVersion: "28.5.2" } };
  await agent.start();
  const { id } = await cluster.createService(
    ServiceSpec.fromPartial({
      annotations: { name: "web" },
      mode: { $case: "replicated", value: { replicas: 1 } },
      task: { runtime: { $case: "container", value: { image: IMAGE, ...container } } },
    }),
  );
  const [target] = await cluster.untilRunning(id, 1);
  return { cluster, target: target! };
}

const DROPS = { capabilityDrop: ["CAP_NET_RAW"], env: ["A=1"], pullOptions: { registryAuth: "e30=" } };
const BIND = { mounts: [{ type: MountType.BIND, source: "/srv", target: "/srv" }] };

for (const [title, settings, image, wanted] of [
  ["has the default capabilities", DROPS, "other.test/box:1", { capabilityDrop: [], pullOptions: undefined }],
  ["has those of a target with host access", { ...DROPS, ...BIND }, "box:1", { capabilityDrop: ["CAP_NET_RAW"] }],
  ["has the credentials for its registry", DROPS, "registry.test/box:1", { pullOptions: DROPS.pullOptions }],
] as const) {
  test(`a toolbox ${title}`, async (t) => {
    const { cluster, target } = await withTarget(t, "tswarm", settings);
    const task = cluster.manager.store.view((read) =>
      toolboxTask(read, { taskId: target.id, image, registryAuth: "" }, "box", 0),
    );
    const { capabilityAdd, env, mounts } = containerOf(task.spec)!;
    t.like(containerOf(task.spec), wanted);
    t.deepEqual([capabilityAdd, env, mounts, task.nodeId, task.serviceId], [[], [], [], target.nodeId, ""]);
  });
}

test("exec --image says why there can be no toolbox, and leaves none", async (t) => {
  const { cluster } = await withTarget(t, "Docker");
  const exec = (line: string) => execute(["-s", cluster.socket, "exec", ...line.split(" ")]);
  t.like(await exec("--image box web"), {
    status: 1,
    stderr: `tsctl: cannot start a toolbox in web.1: node host1 does not support toolboxes, because it is a Docker Swarm node\n  To learn how to move a node to tswarm:  tsctl migrate --help\n`,
  });
  cluster.agents[0]!.more = { engine: { labels: AGENT_LABELS } };
  await cluster.agents[0]!.start();
  await cluster.untilRunning((await cluster.createService(processService("script", 1))).id, 1);
  t.regex(
    oneLine((await exec("--image box script")).stderr),
    /^tsctl: .* script\.1 is not a container; omit --image .*\n$/,
  );
  for (const line of ["web", "--image Box! web", "--image box web -it", "--with-registry-auth web sh"]) {
    t.like(await exec(line), { status: 2 }, line);
  }
  t.deepEqual(oneOffs(cluster), []);
});
