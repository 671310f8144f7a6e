/** Tests the plan of the placeholders that stop `docker compose up`. habits-engine.test.ts shows their effect. */
import test from "ava";
import { deployedServices, planPlaceholders } from "../../src/agent/takeover/placeholder-plan.js";
import { guardedData } from "../../src/agent/takeover/second-servers.js";
import { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { Mount_Type as MountType, TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { PROJECT_LABEL, SERVICE_LABEL } from "../../src/model/stacks/compose-labels.js";
import { MEANING_LABEL } from "../../src/model/stacks/compose-meaning.js";

const { RUNNING, STARTING, FAILED, SHUTDOWN, REMOVE } = TaskState;
const DB = { project: "shop", service: "db", name: "shop-db-1" };
const old = { ...DB, id: "0123456789abcdef", isRunning: false, isPlaceholder: false, isBlocked: false };
const TEMPORARY = "0123456789ab_shop-db-1";
const placeholder = (name: string) => ({ ...old, id: name, name, isPlaceholder: true });

function task(state: TaskState, desiredState: TaskState = RUNNING, service = "db", image = "redis"): Task {
  const labels = { [PROJECT_LABEL]: "shop", [SERVICE_LABEL]: service, [MEANING_LABEL]: "compose" };
  const mounts = [{ type: MountType.VOLUME, source: "rows", target: "/data" }];
  const spec = { runtime: { $case: "container", value: { image, labels, mounts } } } as const;
  return Task.fromPartial({ id: service, serviceId: service, slot: 1, desiredState, status: { state }, spec });
}

for (const [title, one, containers, known, create, remove] of [
  ["a service that Compose never ran", task(RUNNING), [], [], [], []],
  ["beside the old container", task(RUNNING), [old], [], [TEMPORARY], []],
  ["after compose down", task(RUNNING), [placeholder(TEMPORARY)], ["shop/db"], [DB.name], [TEMPORARY]],
  ["after a prune", task(RUNNING), [], ["shop/db"], [DB.name], []],
  ["after a power cut", task(FAILED, SHUTDOWN), [placeholder(DB.name)], ["shop/db"], [], []],
  ["while down stops the task", task(RUNNING, REMOVE), [placeholder(DB.name)], ["shop/db"], [], []],
  ["after down", task(SHUTDOWN, REMOVE), [placeholder(DB.name)], ["shop/db"], [], [DB.name]],
] as const) {
  test(`placeholders: ${title}`, (t) => {
    const plan = planPlaceholders(deployedServices([one]), containers, new Set(known));
    const names = [plan.create, plan.remove].map((list) => list.map(({ name }) => name));
    t.deepEqual(names, [[...create], [...remove]]);
  });
}

const blocked = { ...old, isBlocked: true };
const second = { ...old, id: "2", name: "shop-db-2" };
for (const [title, one, containers, known, block, allow] of [
  ["each replica is blocked", task(RUNNING), [old, second], [], [DB.name, second.name], []],
  ["also beside an earlier placeholder", task(RUNNING), [old, placeholder(TEMPORARY)], ["shop/db"], [DB.name], []],
  ["one that is blocked stays so", task(FAILED, SHUTDOWN), [blocked], ["shop/db"], [], []],
  ["one that runs is left alone", task(RUNNING), [{ ...old, isRunning: true }], [], [], []],
  ["so is one of another service", task(RUNNING, RUNNING, "web"), [old], ["shop/db"], [], []],
  ["so is one that another node has blocked", task(RUNNING, RUNNING, "web"), [blocked], [], [], []],
  ["they can start after down", task(SHUTDOWN, REMOVE), [blocked, second], ["shop/db"], [], [DB.name]],
] as const) {
  test(`old containers: ${title}`, (t) => {
    const plan = planPlaceholders(deployedServices([one]), containers, new Set(known));
    const names = [plan.block, plan.allow].map((list) => list.map(({ name }) => name));
    t.deepEqual(names, [[...block], [...allow]]);
  });
}

test("neither a task that waits for its rival nor the backup service of a database has a second server", (t) => {
  const backup = task(RUNNING, RUNNING, "backup", "restic");
  const twins = [{ ...old, service: "backup", isRunning: true }];
  const guarded = (...tasks: Task[]) => guardedData(tasks, twins).map((one) => one.task.id);
  t.deepEqual([guarded(task(STARTING)), guarded(task(RUNNING), backup), guarded(backup)], [[], ["db"], ["backup"]]);
});
