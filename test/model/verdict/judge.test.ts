/** What the judge says of a version, round by round. */
import test from "ava";
import { Service, type Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  UpdateConfig_FailureAction as FailureAction,
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { Baseline } from "../../../src/api/generated/tswarm/v1/deployments.js";
import { CheckOutcome, CheckResult } from "../../../src/api/generated/tswarm/v1/route_checks.js";
import { Trial } from "../../../src/api/generated/tswarm/v1/verdicts.js";
import type { ReleaseFacts, VersionFacts } from "../../../src/model/verdict/facts.js";
import { judge } from "../../../src/model/verdict/judge.js";
import type { Verdict } from "../../../src/model/verdict/verdict.js";
import { id, processService, taskOf } from "../../cli/fixtures.js";

type Round = readonly [seconds: number, facts: Partial<VersionFacts>];
/** The title, the rounds, and the last verdict. No earlier one may be a failure. */
type Row = readonly [title: string, rounds: readonly Round[], expected: string];

const changed = (more: object) =>
  Service.fromPartial({ ...(processService("web", 2) as object), meta: {}, ...more } as never);
const web = changed({});
const withSpec = (more: object) => changed({ spec: { ...web.spec, ...more } });

const NO_EXCUSES = { crashes: false, answers: false, illness: false };
const UPDATE: ReleaseFacts = { isUpdate: true, restartsDatabase: false, isKnownToUpdater: true, excuses: NO_EXCUSES };
const WITH_DATABASE: ReleaseFacts = { ...UPDATE, restartsDatabase: true };
const excusing = (kind: keyof typeof NO_EXCUSES, release = UPDATE) => ({
  release: { ...release, excuses: { ...NO_EXCUSES, [kind]: true } },
});

function summary(verdict: Verdict): string {
  const { state, cause, deadlineMs, needsFreshAnswers } = verdict;
  return [
    state,
    cause?.kind,
    cause && "count" in cause && `${cause.count} times`,
    cause?.kind === "route" && cause.wasBroken && "that stays",
    deadlineMs !== undefined && `until ${deadlineMs / 1000}`,
    needsFreshAnswers && "and asks",
  ]
    .filter(Boolean)
    .join(" ");
}

function declare(subject: string, rows: readonly Row[]): void {
  for (const [title, rounds, expected] of rows) {
    test(`${subject}: ${title}`, (t) => {
      let trial: Trial | undefined;
      const verdicts = rounds.map(([seconds, facts]) => {
        const verdict = judge({ service: web, isConverged: false, ...facts }, seconds * 1000, trial);
        // Each round may be that of a new leader, which has only the stored trial.
        trial = Trial.decode(Trial.encode(verdict.trial).finish());
        return verdict;
      });
      t.false(verdicts.slice(0, -1).some(({ state }) => state === "failed"));
      t.is(summary(verdicts.at(-1)!), expected);
    });
  }
}

const failed = (at: number, err = "exit status 1", slot = 1) =>
  taskOf(web, slot, TaskState.FAILED, { id: id(`f${at}`), err, desiredState: TaskState.SHUTDOWN });
const completed = (at: number) => taskOf(web, 1, TaskState.COMPLETE, { id: id(`c${at}`) });
const running = taskOf(web, 1);
const count = (length: number) => Array.from({ length }, (_, at) => at);
const crashes = (length: number) => count(length).map((at) => failed(at));
const limited = (maxAttempts: number, mode = web.spec!.mode) => ({
  service: withSpec({ mode, task: { ...web.spec!.task, restart: { maxAttempts } } }),
});
const seeing = (polls: readonly (readonly Task[])[], facts: Partial<VersionFacts> = {}): readonly Round[] =>
  polls.map((current) => [0, { tasks: { current, rollbackWanted: false }, ...facts }]);
const updating = changed({ updateStatus: { state: UpdateState.UPDATING } });
const JOB = { $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1 } } as const;
const LOOP = "failed crash-loop 3 times";

declare("a crash loop", [
  ["a service that runs", seeing([[running]], { isConverged: true }), "good"],
  ["two failures", seeing([crashes(1), crashes(2), crashes(2)]), "starting"],
  ["three, with a history of one", seeing(crashes(3).map((task) => [task])), LOOP],
  ["three in different slots", seeing([count(3).map((at) => failed(at, "no", at + 1))]), "starting"],
  ["three that differ in an id", seeing([count(3).map((at) => failed(at, `cannot mount /run/${id(`f${at}`)}`))]), LOOP],
  ["five different errors", seeing([count(5).map((at) => failed(at, `status ${at}`))]), "starting"],
  ["six different errors", seeing([count(6).map((at) => failed(at, `status ${at}`))]), "failed crash-loop 6 times"],
  ["a program that ends with 0", seeing([count(3).map(completed)]), LOOP],
  ["the fourth task runs", seeing([[], [...crashes(3), running]]), "starting"],
  [
    "each task runs for a moment",
    seeing([[], ...crashes(6).map((task) => [task, running])]),
    "failed crash-loop 6 times",
  ],
  ["a slot that had recovered", seeing([[...crashes(3), running], [failed(3)]]), "starting"],
  [
    "failures before the last change",
    seeing([crashes(3)], { service: changed({ meta: { updatedAt: { seconds: 1_800_000_000 } } }) }),
    "starting",
  ],
  ["a service with four attempts", seeing([crashes(3)], limited(4)), "starting"],
  ["a service with a hundred attempts", seeing([crashes(3)], limited(100)), LOOP],
  ["a job with ten attempts", seeing([crashes(6)], limited(10, JOB)), "starting"],
  ["an update outside of a release is left to the updater", seeing([crashes(3)], { service: updating }), "starting"],
  [
    "failures while another service starts",
    [...seeing([crashes(5)], excusing("crashes", WITH_DATABASE)), ...seeing([crashes(7)], { release: WITH_DATABASE })],
    "starting",
  ],
  [
    "three more after that",
    [...seeing([crashes(5)], excusing("crashes", WITH_DATABASE)), ...seeing([crashes(8)], { release: WITH_DATABASE })],
    LOOP,
  ],
]);

const oneCrash = (facts: Partial<VersionFacts>) => seeing([[], [failed(1), running]], { release: UPDATE, ...facts });

declare("one crash in a release", [
  ["of an update", oneCrash({}), "failed task-failed"],
  ["of an earlier attempt", seeing([crashes(1), crashes(1)], { release: UPDATE }), "starting"],
  ["of a new service", oneCrash({ release: { ...UPDATE, isUpdate: false } }), "starting"],
  ["beside a database that restarts", oneCrash({ release: WITH_DATABASE }), "starting"],
  ["with continue", oneCrash({ service: withSpec({ update: { failureAction: FailureAction.CONTINUE } }) }), "starting"],
  ["with a failure ratio", oneCrash({ service: withSpec({ update: { maxFailureRatio: 0.5 } }) }), "starting"],
  ["is left to an updater that knows the release", oneCrash({ service: updating }), "starting"],
  [
    "is not left to any other",
    oneCrash({ service: updating, release: { ...UPDATE, isKnownToUpdater: false } }),
    "failed task-failed",
  ],
]);

const URL = "http://shop.test/";
const WORKED = Baseline.fromPartial({ routes: [{ service: "web", url: URL, works: true, goodStatus: 200 }] });
const OLD_PASSING = {
  task: taskOf(web, 2),
  result: CheckResult.fromPartial({ url: URL, outcome: CheckOutcome.CHECK_PASSED, status: 200, hasPassed: true }),
};

/** By default the route has worked, and the new task is the only one. @param status 0 for a refused connection */
function answering(
  status: number,
  { hasWorked = true, hasOldTask = false, isFresh = true, check = {} as Partial<CheckResult> } = {},
): Partial<VersionFacts> {
  const outcome = status === 0 ? CheckOutcome.CHECK_REFUSED : CheckOutcome.CHECK_BAD_STATUS;
  const result = CheckResult.fromPartial({ url: URL, outcome, status, isRequired: hasWorked, ...check });
  const answers = [[{ task: running, result }, ...(hasOldTask ? [OLD_PASSING] : [])]];
  const baseline = hasWorked ? WORKED : undefined;
  const routes = { answers, upToDate: new Set([running.id]), baseline, isFresh, hasNewTasks: true };
  return { routes, release: UPDATE, isConverged: true };
}

const lasting = (seconds: number, facts: Partial<VersionFacts>): readonly Round[] => [
  [0, facts],
  [seconds, facts],
];
const shortDeadline = withSpec({ annotations: { name: "web", labels: { "tswarm.update.progress-deadline": "5s" } } });

declare("a route", [
  ["500 while the proxy holds the visitors", lasting(14, answering(500)), "starting route until 15"],
  ["500 for that whole time", lasting(15, answering(500)), "failed route"],
  ["500 beside an old task", lasting(59, answering(500, { hasOldTask: true })), "starting route until 60"],
  [
    "500 from a task that has passed",
    lasting(1, answering(500, { check: { hasPassed: true } })),
    "starting route until 60",
  ],
  ["503", lasting(599, answering(503)), "starting route until 600"],
  ["no answer", lasting(600, answering(0)), "failed route"],
  ["500 after a slow start", [...lasting(100, answering(0)), [101, answering(500)]], "starting route until 116"],
  ["500 beside a database", lasting(1, { ...answering(500), release: WITH_DATABASE }), "starting route until 600"],
  ["a shorter progress deadline", lasting(5, { ...answering(500), service: shortDeadline }), "failed route"],
  ["a stored answer", lasting(15, answering(500, { isFresh: false })), "starting route until 15 and asks"],
  ["500 while another service starts", lasting(900, { ...answering(500), ...excusing("answers") }), "starting route"],
  [
    "500 once that one has started",
    [...lasting(99, { ...answering(500), ...excusing("answers") }), [100, answering(500, { isFresh: false })]],
    "starting route until 115 and asks",
  ],
  [
    "a former leader whose clock was ahead",
    [
      [1000, answering(500)],
      [0, answering(500)],
    ],
    "starting route until 15",
  ],
  ["500 in a first release", lasting(60, answering(500, { hasWorked: false })), "failed route that stays"],
  ["503 in a first release", lasting(60, answering(503, { hasWorked: false })), "starting route that stays until 600"],
  [
    "a redirect loop in a first release",
    lasting(600, answering(302, { hasWorked: false, check: { outcome: CheckOutcome.CHECK_REDIRECT_LOOP } })),
    "good",
  ],
]);

const TALLY = {
  failureAction: FailureAction.PAUSE,
  maxFailureRatio: 0,
  deadlineMs: 600_000,
  slots: 10,
  failedSlots: 1,
  lastFailedTaskId: "a",
  stalledSinceMs: undefined,
};
const tally = (seconds: number, more: object): readonly Round[] => [[seconds, { update: { ...TALLY, ...more } }]];

declare("an update", [
  ["a failed slot", tally(0, {}), "failed task-failed"],
  ["as many as the ratio allows", tally(0, { maxFailureRatio: Math.fround(0.1) }), "starting"],
  ["a failed slot with continue", tally(0, { failureAction: FailureAction.CONTINUE }), "starting"],
  ["a stall", tally(609, { failedSlots: 0, stalledSinceMs: 10_000 }), "starting no-progress until 610"],
  ["a stall until the deadline", tally(610, { failedSlots: 0, stalledSinceMs: 10_000 }), "failed no-progress"],
]);
