/** The transitions of a task's life, and what follows from each state. */
import test from "ava";
import {
  desiredState,
  firstLife,
  isPreparationLost,
  isServing,
  type LifeEvent,
  mayBeReplaced,
  mayHaveStarted,
  nextLife,
  type Phase,
  type TaskLife,
} from "../../../src/agent/worker/task-life.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { importsOf } from "../../sources.js";

const NEW = firstLife(TaskState.ASSIGNED);
const after = (...events: readonly LifeEvent[]): TaskLife => events.reduce(nextLife, NEW);

const STORIES: readonly (readonly [title: string, events: readonly LifeEvent[], changes: Partial<TaskLife>])[] = [
  ["an ordinary start", ["assign", "prepare", "launch", "serve"], { phase: "serving", assignment: "assigned" }],
  ["traffic before the health check", ["launch", "serve-early"], { phase: "serving-early" }],
  ["the health check after traffic", ["launch", "serve-early", "serve"], { phase: "serving" }],
  ["a retried start does not forget the traffic", ["launch", "serve", "launch", "serve-early"], { phase: "serving" }],
  ["a preparation is lost", ["lose-preparation"], { phase: "unprepared" }],
  ["preparing again starts nothing", ["lose-preparation", "prepare"], {}],
  ["a start finds nothing to start", ["launch", "lose-preparation"], { phase: "launched-unprepared" }],
  ["preparing again does not forget a start", ["launch", "lose-preparation", "prepare"], { phase: "launched" }],
  ["a task that never started leaves nothing to undo", ["give-up"], {}],
  ["nor does one that lost its preparation", ["lose-preparation", "give-up"], { phase: "unprepared" }],
  ["an abandoned start is undone", ["launch", "give-up", "confirm-end"], { phase: "undone" }],
  ["the managers know of the end", ["assign", "assign-ended"], { assignment: "ended" }],
  ["their last word counts", ["assign-ended", "assign"], { assignment: "assigned" }],
  ["a removal keeps what the managers said", ["assign-ended", "remove"], { assignment: "ended", goal: "remove" }],
  ["the agent stops during a removal", ["remove", "detach"], { goal: "detach" }],
  ["a detached task stays detached", ["detach", "remove"], { goal: "detach" }],
];

for (const [title, events, changes] of STORIES) {
  test(`life: ${title}`, (t) => t.deepEqual(after(...events), { ...NEW, ...changes }));
}

const FACTS = { mayHaveStarted, isPreparationLost, isServing };
const PHASES: Readonly<Record<Phase, readonly (keyof typeof FACTS)[]>> = {
  unstarted: [],
  unprepared: ["isPreparationLost"],
  launched: ["mayHaveStarted"],
  "launched-unprepared": ["mayHaveStarted", "isPreparationLost"],
  "serving-early": ["mayHaveStarted", "isServing"],
  serving: ["mayHaveStarted", "isServing"],
  abandoned: ["mayHaveStarted"],
  undone: ["mayHaveStarted"],
};
const EVENTS = new Set(STORIES.flatMap(([, events]) => events));

for (const [phase, facts] of Object.entries(PHASES)) {
  const life: TaskLife = { ...NEW, phase: phase as Phase };
  test(`what holds in the phase ${phase}`, (t) => {
    const held = Object.entries(FACTS).flatMap(([name, holds]) => (holds(life) ? [name] : []));
    t.deepEqual(held, facts);
  });
  if (!facts.includes("mayHaveStarted")) continue;
  test(`in the phase ${phase}, no event forgets the start, and giving up leaves it to be undone`, (t) => {
    for (const event of EVENTS) t.true(mayHaveStarted(nextLife(life, event)), event);
    t.is(nextLife(life, "give-up").phase, phase === "undone" ? "undone" : "abandoned");
  });
}

test("a task may have started from the state STARTING on", (t) => {
  const states = [TaskState.NEW, TaskState.READY, TaskState.STARTING, TaskState.RUNNING, TaskState.FAILED];
  t.deepEqual(states.map(firstLife).map(mayHaveStarted), [false, false, true, true, true]);
});

test("only an exclusive task of whose end the managers know may have been replaced", (t) => {
  t.true(mayBeReplaced(after("assign-ended"), true));
  t.false(mayBeReplaced(after("assign-ended"), false));
  t.false(mayBeReplaced(after("assign"), true));
  t.false(mayBeReplaced(NEW, true));
});

test("a node raises the desired state for reasons of its own, and never lowers it", (t) => {
  t.is(desiredState(NEW, TaskState.RUNNING, false), TaskState.RUNNING);
  t.is(desiredState(NEW, TaskState.READY, true), TaskState.SHUTDOWN);
  t.is(desiredState(NEW, TaskState.REMOVE, true), TaskState.REMOVE);
  t.is(desiredState(after("remove"), TaskState.RUNNING, false), TaskState.REMOVE);
});

test("the manager of a task imports no step, and nothing of hooks, readiness or sidecars", (t) => {
  const targets = ["task-manager", "managed-task", "task-life", "life-step"].flatMap((name) =>
    importsOf(`src/agent/worker/${name}.ts`).map(({ target }) => target),
  );
  t.true(targets.includes("src/agent/worker/task-step.ts"));
  t.notRegex(targets.join("\n"), /\/steps\/|hook|health|readiness|task-checks|sidecar|shared-sandbox/);
});
