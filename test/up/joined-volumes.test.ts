/** Tests that volumes which a task needs together get one node, and the advice where they are apart already. */
import test from "ava";
import {
  Deployment,
  DeploymentPlan,
  Deployment_State as State,
} from "../../src/api/generated/tswarm/v1/deployments.js";
import { DEPLOYMENTS, PLAN_PARTS, partsOf } from "../../src/manager/features/stacks/deployments/records.js";
import { PINS } from "../../src/manager/features/storage/volumes/records.js";
import { addExtension } from "../../src/manager/resource-records.js";
import { GROUP_LABEL } from "../../src/model/budgets/budget-labels.js";
import { STACK_IMAGE_LABEL, STACK_LABEL } from "../../src/model/labels/stack-labels.js";
import { MEANING_LABEL } from "../../src/model/stacks/compose-meaning.js";
import { applicationOf } from "../../src/model/stacks/stack-application.js";
import { findSplits } from "../../src/rollout/checks/split-volumes.js";
import { on, type SpecDraft, specOf, VolumeWorld } from "../manager/volumes/volume-world.js";

type Wishes = Readonly<Record<string, SpecDraft>>;

const mounts = (names: string, more: SpecDraft = {}): SpecDraft => ({ volumes: names.split(" "), ...more });
const reserving = (nanoCpus: number): SpecDraft["task"] => ({ resources: { reservations: { nanoCpus } } });
const FOUR: Wishes = { w: mounts("w"), x: mounts("x"), y: mounts("y"), z: mounts("z") };
const MEMBER: SpecDraft = { labels: { [GROUP_LABEL]: "db" } };
const IN_STACK: SpecDraft = { labels: { [STACK_LABEL]: "shop", [STACK_IMAGE_LABEL]: "one" } };

async function deployAll(world: VolumeWorld, wishes: Wishes): Promise<void> {
  for (const [name, draft] of Object.entries(wishes)) await world.deploy(name, draft);
}

/** Each service runs before the next one exists, as with depends_on. */
async function inOrder(world: VolumeWorld, wishes: Wishes): Promise<void> {
  const services = Object.entries(wishes).map(([name, draft]) => ({ name, spec: specOf(name, draft) }));
  await world.store.update((tx) => {
    for (const { kind } of [DEPLOYMENTS, PLAN_PARTS]) addExtension(tx, kind);
    for (const part of partsOf("1", DeploymentPlan.fromPartial({ services }))) PLAN_PARTS.put(tx, part);
    DEPLOYMENTS.put(tx, Deployment.fromPartial({ id: "1", state: State.RUNNING }));
  });
  await deployAll(world, wishes);
}

async function atOnce(world: VolumeWorld, wishes: Wishes): Promise<void> {
  await world.endTerm();
  await deployAll(world, wishes);
  await world.beginTerm();
}

/** Each pattern is for the nodes of all tasks, in the order of their services. */
const CASES: Readonly<Record<string, readonly [Wishes, RegExp, ((world: VolumeWorld) => unknown)?]>> = {
  "a service joins four others": [{ ...FOUR, all: mounts("w x y z") }, /^(.)\1{4}$/],
  "a chain joins them": [{ ...FOUR, p: mounts("w x"), q: mounts("y z"), r: mounts("x y") }, /^(.)\1{6}$/],
  "replicas join them": [{ ...FOUR, all: mounts("w x y z", { replicas: 2 }) }, /^(.)\1{5}$/],
  "replicas with Compose's meaning share one": [
    { x: mounts("x", { replicas: 3, labels: { [MEANING_LABEL]: "compose" } }) },
    /^(.)\1\1$/,
  ],
  "the last one's constraint counts": [{ ...FOUR, all: mounts("w x y z", { task: on("b") }) }, /^b{5}$/],
  "a volume that a node has counts": [{ ...FOUR, all: mounts("w x y z") }, /^b{5}$/, (world) => world.put("b", "z")],
  "the node has room for all": [
    { x: mounts("x", { task: reserving(2e9) }), all: mounts("x y", { task: reserving(2e9) }) },
    /^bb$/,
    (world) =>
      deployAll(world, {
        a: { volumes: [], task: { ...on("a"), ...reserving(1e9) } },
        b: { volumes: [], task: on("b"), replicas: 3 },
        c: { volumes: [], task: { ...on("c"), ...reserving(1e9) } },
      }),
  ],
  "constraints that conflict stop only the joining service": [
    { x: mounts("x", { task: on("a") }), y: mounts("y", { task: on("b") }), all: mounts("x y") },
    /^ab$/,
  ],
  "a per-node service joins nothing": [
    { x: mounts("x"), y: mounts("y"), all: mounts("x y", { labels: { "tswarm.volume.scope": "per-node" } }) },
    /^(.)(?!\1)..$/,
  ],
  "slots stay apart": [{ db: mounts("d{{.Task.Slot}}", { replicas: 2 }), all: mounts("d1 d2") }, /^(.)(?!\1).$/],
  "a group stays apart": [{ x: mounts("x", MEMBER), y: mounts("y", MEMBER), all: mounts("x y") }, /^(.)(?!\1).$/],
  "what prepares members stays apart": [
    { x: mounts("x"), y: mounts("y"), one: mounts("x p", MEMBER), two: mounts("y q", MEMBER) },
    /^(.)(?!\1)(.)\1\2$/,
    (world) => world.deploy("load", { volumes: [], replicas: 8, task: { placement: { constraints: ["node.id!=a"] } } }),
  ],
};

for (const [what, [wishes, nodes, prepare]] of Object.entries(CASES)) {
  for (const [how, deploy] of Object.entries({ "in order": inOrder, "at once": atOnce })) {
    test(`new volumes, deployed ${how}: ${what}`, async (t) => {
      const world = await VolumeWorld.of(t);
      await prepare?.(world);
      await deploy(world, wishes);
      t.regex(
        Object.keys(wishes)
          .flatMap((name) => world.nodesOf(name))
          .join(""),
        nodes,
      );
    });
  }
}

test("the volumes of a stack without a plan wait for its other services", async (t) => {
  const world = await VolumeWorld.of(t);
  for (const name of Object.keys(FOUR)) {
    await world.deploy(name, mounts(name, IN_STACK));
    t.is(world.running("w").length, 1, "a single service with volumes does not wait");
    await world.pass(1000);
  }
  await world.deploy("all", mounts("w x y z", IN_STACK));
  await world.pass(2000);
  t.deepEqual(world.nodesOf("all"), world.nodesOf("w"));
});

for (const [what, wishes, advice] of [
  [
    "the fewest moves",
    { all: mounts("x y z") },
    /^service all would not start, .*; to bring the volumes together, run "tsctl volume move x --to b"$/,
  ],
  ["a node that fits", { all: mounts("x y z", { task: on("a") }) }, /move y --to a && tsctl volume move z --to a"$/],
  ["a chain through a new volume", { p: mounts("x new"), q: mounts("new y z") }, /services p, q .* move x --to b"$/],
  [
    "constraints that conflict",
    { p: mounts("x y", { task: on("a") }), q: mounts("y", { task: on("b") }) },
    /no active/,
  ],
  [
    "members",
    { p: mounts("x", MEMBER), q: mounts("y", MEMBER), all: mounts("x y") },
    /members of db must run on different nodes/,
  ],
  ["nothing if they are together", { all: mounts("y z new") }, /^$/],
] as const) {
  test(`the advice for volumes that exist names ${what}`, async (t) => {
    const world = await VolumeWorld.of(t);
    await deployAll(world, { one: mounts("x", { task: on("a") }), two: mounts("y z", { task: on("b") }) });
    const changed = Object.entries(wishes).map(([name, draft]) => ({ id: "", spec: specOf(name, draft) }));
    const splits = world.store.view((read) => findSplits(changed, [], PINS.all(read), read.all("node")));
    t.regex(splits.map(({ warning }) => warning).join(), advice);
  });
}

test("the pins of a removed stack remember its application, without what was pruned", async (t) => {
  const world = await VolumeWorld.of(t);
  const wishes = { shop_db: IN_STACK, shop_web: { ...IN_STACK, volumes: [] } };
  await deployAll(world, { ...wishes, shop_old: wishes.shop_web });
  await world.remove("shop_old");
  world.clock.advance(3_600_000);
  for (const name of Object.keys(wishes)) await world.remove(name);
  const renamed = [specOf("store_web"), specOf("store_db")];
  t.is(world.pin()!.application, applicationOf("store", renamed));
});
