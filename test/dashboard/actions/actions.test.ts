/** Tests the dashboard's actions against a real manager, and against the tsctl commands that their plans name. */
import test, { type ExecutionContext } from "ava";
import { NodeSpec_Availability as Availability } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import type { Action, ActionPlan } from "../../../src/dashboard/protocol.js";
import { specChanges } from "../../../src/model/history/spec-changes.js";
import { containerOf } from "../../../src/model/workload.js";
import { nodeId, processService, TestCluster } from "../../manager/test-cluster.js";
import { RegistryBed } from "../../operations/image/registry-bed.js";
import { outputOf, serve, tsctlAt } from "../server/client.js";

async function start(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, 2);
  const { client } = await serve(t, cluster.socket);
  const tsctl = (...args: readonly string[]) => outputOf(tsctlAt(cluster.socket)(...args));
  const plan = async (action: Action) => {
    await cluster.manager.idle();
    const { status, body } = await client.post<ActionPlan>("plan", action);
    t.is(status, 200, JSON.stringify(body));
    return body;
  };
  const perform = async (action: Action) => {
    const planned = await plan(action);
    const { status, body } = await client.post("apply", { action, basis: planned.basis });
    t.is(status, 200, body.message);
    return planned;
  };
  return { cluster, client, tsctl, plan, perform };
}

test("each action makes of a service what the command of its plan makes of a twin", async (t) => {
  const registry = await RegistryBed.start();
  t.teardown(() => registry.stop());
  const platforms = [{ os: "linux", architecture: "amd64" }];
  await registry.push("app", "1", platforms);
  const digest = await registry.push("app", "2", platforms, { Volumes: { "/data": {} } });
  const { cluster, tsctl, perform } = await start(t);
  // A service without tasks is not written by the orchestrator between the steps.
  const create = (name: string) =>
    tsctl("service", "create", "-d", "--name", name, "--image", `${registry.address}/app:1`, "--replicas", "0");
  const serviceId = await create("web");
  const twinId = await create("twin");
  const steps: readonly (readonly [Action, fields: readonly string[]])[] = [
    [{ kind: "update-image", serviceId, image: `${registry.address}/app:2` }, ["image"]],
    [{ kind: "restart", serviceId }, ["force"]],
    [{ kind: "roll-back", serviceId }, ["force"]],
    [{ kind: "roll-back", serviceId, revision: 1 }, ["image"]],
    [{ kind: "scale", serviceId, replicas: 2 }, ["replicas"]],
  ];
  for (const [action, fields] of steps) {
    const before = cluster.service(serviceId)!.spec;
    const { command, changes, warnings } = await perform(action);
    await tsctl(
      ...command
        .replace(/\bweb\b/, "twin")
        .split(" ")
        .slice(1),
      "-d",
    );
    const { spec } = cluster.service(serviceId)!;
    const twin = cluster.service(twinId)!;
    t.deepEqual(specChanges(twin.spec, { ...spec!, annotations: twin.spec!.annotations }), [], command);
    t.deepEqual(
      changes.map(({ field }) => field),
      fields,
    );
    t.deepEqual(
      specChanges(before, spec!).map(({ field }) => field),
      fields,
    );
    if (action.kind !== "update-image") continue;
    t.is(containerOf(spec!.task)?.image, `${action.image}@${digest}`);
    t.regex(warnings.join(), /declares VOLUME \/data/);
  }
});

test("a plan changes nothing, and is not applied once the service has changed", async (t) => {
  const { cluster, client, tsctl, plan } = await start(t);
  const { id: serviceId } = await cluster.createService(processService("web", 2));
  await cluster.untilRunning(serviceId, 2);
  const action: Action = { kind: "scale", serviceId, replicas: 4 };
  const { basis, ...planned } = await plan(action);
  t.deepEqual(planned, {
    title: "Scale web to 4",
    command: "tsctl service scale web=4",
    changes: [{ field: "replicas", before: "2", after: "4" }],
    effects: ["2 tasks start on host1 and host2.", "2 tasks stay as they are."],
    warnings: [],
  });
  t.is((await client.post("apply", { action: { ...action, replicas: 40 }, basis })).status, 409);
  await tsctl("service", "update", "-d", "--label-add", "by=bob", "web");
  t.is((await client.post("apply", { action, basis })).status, 409);
  t.is(cluster.tasks(serviceId).length, 2);
});

test("an action that does not fit its service is refused in its plan", async (t) => {
  const { cluster, client } = await start(t);
  const { id: serviceId } = await cluster.createService(
    processService("agent", 0, { mode: { $case: "global", value: {} } }),
  );
  const wrong: readonly (readonly [Action, string])[] = [
    [
      { kind: "scale", serviceId, replicas: 2 },
      "service agent cannot be scaled, because it is not replicated; its mode determines the number of tasks",
    ],
    [{ kind: "update-image", serviceId, image: "app" }, "service agent runs no container, so it has no image"],
    [{ kind: "roll-back", serviceId }, "service agent does not have a previous spec"],
    [
      { kind: "roll-back", serviceId, revision: 7 },
      "service agent has no revision 7; its history has only these revisions: 1",
    ],
  ];
  for (const [action, message] of wrong) t.deepEqual((await client.post("plan", action)).body, { message });
});

test("a node is drained and activated again", async (t) => {
  const { cluster, perform } = await start(t);
  const { id } = await cluster.createService(processService("web", 1));
  const [task] = await cluster.untilRunning(id, 1);
  const host = task!.nodeId === nodeId(1) ? "host1" : "host2";
  const availability = () => cluster.manager.store.view((read) => read.get("node", task!.nodeId))?.spec?.availability;
  t.like(await perform({ kind: "drain", nodeId: task!.nodeId }), {
    command: `tsctl node update --availability drain ${host}`,
    changes: [{ field: "availability", before: "active", after: "drain" }],
    effects: ["1 task of web moves to another node.", "The node gets no new tasks."],
    warnings: ["no other node runs a task of web, so requests fail until the new tasks have started"],
  });
  t.is(availability(), Availability.DRAIN);
  await perform({ kind: "activate", nodeId: task!.nodeId });
  t.is(availability(), Availability.ACTIVE);
});
