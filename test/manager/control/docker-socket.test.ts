/** Tests which socket the containers of a service get for `/var/run/docker.sock`, from the manager's decision to the node's mount. */

import { chmodSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { type NodeSockets, withSocket } from "../../../src/agent/runtime/docker/socket-mounts.js";
import { Node, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType, NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { stepJobSpec } from "../../../src/manager/features/tasks/pre-start/step-job.js";
import { FEATURES } from "../../../src/manager/features.js";
import { adviceForPlugin } from "../../../src/manager/scheduler/advice.js";
import { hasPlugins, neededPlugins } from "../../../src/manager/scheduler/plugins.js";
import {
  READ_ONLY_SOCKET_LABEL as READ_ONLY,
  SOCKET_LABEL as SOCKET,
  SOCKET_PLUGIN,
  withSocketMark,
} from "../../../src/model/docker/docker-socket.js";
import { containerOf } from "../../../src/model/workload.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { admit } from "../admitted-nodes.js";
import { nodeId, processService, TestCluster } from "../test-cluster.js";
import { refusedAs } from "./refused-as.js";

type Labels = Readonly<Record<string, string>>;

const WRITTEN = "/var/run/docker.sock";

function service(labels: Labels = {}, source = WRITTEN, replicas = 1): ServiceSpec {
  const mounts = [{ type: MountType.BIND, source, target: "/socket" }];
  return processService("web", replicas, {
    task: { runtime: { $case: "container", value: { image: "a", labels, mounts } } },
  });
}

function taskOf({ task, annotations }: ServiceSpec): Task {
  return Task.fromPartial({ id: "t1", slot: 1, spec: task, serviceAnnotations: annotations });
}

/** Returns a node's sockets, for which plain files will do. */
function nodeSockets(t: ExecutionContext) {
  const folder = temporaryDirectory(t);
  const [engine, full, readOnly] = ["engine", "full", "read"].map((name) => join(folder, name)) as [
    string,
    string,
    string,
  ];
  for (const path of [full, readOnly]) {
    writeFileSync(path, "", { mode: 0o600 });
    utimesSync(path, 1, 1);
  }
  writeFileSync(engine, "");
  // A manager that another test starts in this process changes the umask for a moment.
  chmodSync(engine, 0o640);
  return { engine, api: { full, readOnly } };
}

function mountOf(task: Task, sockets: NodeSockets) {
  return withSocket(task, containerOf(task.spec)!.mounts, sockets)[0]!;
}

test("the socket follows from the labels, the service's age and the node", (t) => {
  const sockets = nodeSockets(t);
  const { engine, api } = sockets;
  const rows: readonly (readonly [ServiceSpec, fresh: string, earlier: string])[] = [
    [service(), api.full, WRITTEN],
    [service({}, "/run/docker.sock"), api.full, "/run/docker.sock"],
    [service({}, "//var/run/docker.sock/"), api.full, "//var/run/docker.sock/"],
    [service({}, "/var/run"), "/var/run", "/var/run"],
    [service({ [SOCKET]: "tswarm" }), api.full, api.full],
    [service({ [SOCKET]: "engine" }), engine, engine],
    [service({ [READ_ONLY]: "true" }), api.readOnly, api.readOnly],
    [service({ [READ_ONLY]: "false" }), api.full, WRITTEN],
  ];
  for (const [spec, fresh, earlier] of rows) {
    t.like(mountOf(taskOf(withSocketMark(spec, undefined)), sockets), {
      source: fresh,
      readonly: fresh === api.readOnly,
    });
    t.is(mountOf(taskOf(spec), sockets).source, earlier);
  }
  const withoutApi = { engine, api: undefined };
  t.is(mountOf(taskOf(withSocketMark(service(), undefined)), withoutApi).source, WRITTEN);
  t.throws(() => mountOf(taskOf(service({ [READ_ONLY]: "true" })), withoutApi), { message: /without --no-docker-api/ });
});

test("the socket gets the engine's mode, and another task does not undo what a container has made of it", (t) => {
  const sockets = nodeSockets(t);
  const modeAfterStart = () => statSync(mountOf(taskOf(service({ [SOCKET]: "tswarm" })), sockets).source).mode & 0o777;
  t.is(modeAfterStart(), 0o640);
  chmodSync(sockets.api.full, 0o666);
  t.is(modeAfterStart(), 0o666);
});

test("a label for tswarm's socket keeps tasks from nodes that would give them the engine's", (t) => {
  const node = (...more: readonly object[]) =>
    Node.fromPartial({ description: { engine: { plugins: [{ type: "Runtime", name: "container" }, ...more] } } });
  for (const [labels, isNeeded] of [
    [{}, false],
    [{ [SOCKET]: "engine" }, false],
    [{ [SOCKET]: "tswarm" }, true],
    [{ [READ_ONLY]: "true" }, true],
  ] as const) {
    const needed = neededPlugins(taskOf(service(labels)), FEATURES);
    t.is(hasPlugins(needed, node()), !isNeeded);
    t.true(hasPlugins(needed, node(SOCKET_PLUGIN)));
  }
  t.regex(
    String(adviceForPlugin(SOCKET_PLUGIN, [node()])),
    /^no node provides tswarm's Docker socket to containers; start tswarmd on a node/,
  );
});

test("new services and new mounts get tswarm's socket, earlier ones keep the engine's, and clients see what they wrote", async (t) => {
  const sockets = nodeSockets(t);
  const cluster = await TestCluster.start(t, 1);
  const { id, spec } = await cluster.createService(service());
  const { store } = cluster.manager;
  const stored = () => cluster.service(id)!;
  const source = (of = stored().spec!) => mountOf(taskOf(of), sockets).source;
  t.deepEqual(spec?.annotations?.labels, {});
  const [first] = await cluster.untilRunning(id, 1);
  t.is(mountOf(first!, sockets).source, sockets.api.full);
  t.is(source(store.view((read) => stepJobSpec(read, stored(), { command: ["true"] }))), sockets.api.full);
  await cluster.updateService(id, () => service({}, WRITTEN, 2));
  t.is(source(), sockets.api.full);

  // This is how an earlier release has stored the service.
  await store.update((tx) => tx.update("service", { ...tx.get("service", id)!, spec: service({}, WRITTEN, 2) }));
  await cluster.updateService(id, () => service({}, WRITTEN, 3));
  t.is(source(), WRITTEN);
  t.true((await cluster.untilRunning(id, 3)).some((task) => task.id === first!.id));

  await cluster.updateService(id, () => service({}, "/srv"));
  await cluster.untilRunning(id, 1);
  await cluster.updateService(id, () => service({}, WRITTEN, 0));
  t.is(source(), sockets.api.full);
});

test("labels about the socket take effect or are refused", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const annotations = { name: "web", labels: { [READ_ONLY]: "true" }, indices: [] };
  for (const [spec, message] of [
    [service({ [SOCKET]: "docker" }), /^label com.tswarm.docker-socket: "docker" is not tswarm or engine$/],
    [service({ [READ_ONLY]: "yes" }), /"yes" is not true or false$/],
    [service({ [`${SOCKET}.readonly`]: "true" }), /docker-socket.readonly is unknown; did you mean/],
    [service({ [READ_ONLY]: "true" }, "/run/tswarm/docker.sock"), /has no effect; mount \/var\/run\/docker.sock/],
    [service({ [SOCKET]: "engine", [READ_ONLY]: "true" }), /the Docker Engine's own socket cannot be read-only/],
    [{ ...service(), annotations }, /has no effect on a service; set it on the container/],
  ] as const) {
    await refusedAs(t, cluster.createService(spec), status.INVALID_ARGUMENT, message);
  }
});

test("a read-only socket is refused while a manager has not said what it runs", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const { id } = await cluster.createService(service({ [READ_ONLY]: "true" }, WRITTEN, 0));
  await admit(cluster.manager.store, nodeId(2), NodeRole.MANAGER);
  await t.notThrowsAsync(cluster.updateService(id, () => service({ [READ_ONLY]: "true" }, WRITTEN, 1)));
  await cluster.updateService(id, () => service());
  const again = cluster.updateService(id, () => service({ [READ_ONLY]: "true" }));
  await refusedAs(t, again, status.FAILED_PRECONDITION, /read-only needs tswarm on all managers/);
});
