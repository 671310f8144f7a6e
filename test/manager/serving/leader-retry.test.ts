import { setTimeout as sleep } from "node:timers/promises";
import { type Metadata, status } from "@grpc/grpc-js";
import test from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { HealthService } from "../../../src/api/generated/docker/swarmkit/v1/health.js";
import { LeaderWait } from "../../../src/manager/leadership/leader-wait.js";
import { withLeaderRetry } from "../../../src/manager/serving/leader-retry.js";

const UNSENT = { code: status.UNAVAILABLE, details: "it cannot be reached", isUnsent: true };

type Answer = (error: object | null, response?: unknown, trailer?: Metadata) => void;

/** Builds a unary method that returns the given answers in turn, wrapped in the manager's leader retry. */
function waiting(answers: readonly (object | null)[], patienceMs: number) {
  const wait = new LeaderWait(() => true, patienceMs);
  let calls = 0;
  const { implementation } = withLeaderRetry(
    {
      definition: HealthService,
      implementation: {
        check: ((_call: unknown, answer: Answer) => {
          const error = answers[calls++] ?? null;
          answer(error, error ? undefined : "done");
        }) as never,
      },
    },
    { leader: () => wait.wait(), anotherLeader: () => wait.waitForChange(), seen: () => undefined },
  );
  const check = implementation.check as unknown as (call: unknown, answer: Answer) => void;
  const answered = new Promise<readonly [object | null, unknown]>((resolve) => {
    check({}, (error, response) => resolve([error, response]));
  });
  return { wait, answered, calls: () => calls };
}

test("a call that never reached the leader is made again once another leads", async (t) => {
  const { wait, answered, calls } = waiting([UNSENT], 60_000);
  t.is(await Promise.race([answered, sleep(20, "waits")]), "waits");
  wait.resync();
  t.deepEqual(await answered, [null, "done"]);
  t.is(calls(), 2);
});

test("a call fails with its original error when no new leader is elected in time", async (t) => {
  const { answered } = waiting([UNSENT, UNSENT, UNSENT, UNSENT], 30);
  const [error] = await answered;
  t.is(error, UNSENT);
});

test("a call that may have reached the leader is never made again", async (t) => {
  const broken = { ...UNSENT, isUnsent: false };
  const { answered, calls } = waiting([broken], 60_000);
  t.deepEqual(await answered, [broken, undefined]);
  t.is(calls(), 1);
});

test("calls wait for an election from the loss of the leader, also after a time without calls", async (t) => {
  const timeoutMs = 50;
  let hasLeader = true;
  const wait = new LeaderWait(() => hasLeader, timeoutMs);
  await until("the timeout has passed", hasPassed(timeoutMs));
  const isLate = hasPassed(timeoutMs);
  hasLeader = false;
  wait.resync();
  await wait.wait();
  t.true(isLate());
  wait.resync();
  t.is(wait.wait(), undefined, "an election without a result does not begin the wait anew");
});

function hasPassed(ms: number): () => boolean {
  const endMs = performance.now() + ms;
  return () => performance.now() >= endMs;
}
