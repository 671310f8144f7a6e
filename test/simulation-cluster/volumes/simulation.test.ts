/**
 * Simulates clusters whose services keep data on volumes: see volume-rules.ts for the invariants, and volume-ending.ts for what must hold after the
 * faults. For more seeds: npm run sim -- --world volumes --seeds 1000.
 */

import test from "ava";
import type { Resource, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { VolumeMove_Phase as Phase, VolumeMove, VolumePin } from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import { timestampOf } from "../../../src/api/time.js";
import { MOVES, PINS } from "../../../src/manager/features/storage/volumes/records.js";
import { readRefusal } from "../../../src/model/status/refusal.js";
import { rounds } from "../../soak.js";
import type { ClusterAction } from "../cluster-actions.js";
import { simulateClusterAndReport } from "../cluster-report.js";
import type { PlantedInCluster } from "../planted.js";
import { simulateCluster } from "../simulate-cluster.js";
import { DEFAULT_VOLUMES, volumePlanOf } from "./volume-plan.js";

const SEEDS = rounds(2, 200);
/** `npm test` injects fewer faults than the default, because a run takes seconds. */
const FAULTS = rounds(10, DEFAULT_VOLUMES.faults);
const MAX_PLANTED_SEEDS = 12;
/** The planted bugs show without faults, and sooner. */
const PLAIN_ACTS = ["create", "update", "drain", "move"];

test.serial(`${SEEDS} seeds: no write is lost, no volume has two writers, and nothing is left of a move`, async (t) => {
  const unseen = new Set([/has moved from node/, /the move of volume .* has failed/, /has expired; removing volume/]);
  // Any new message changes what a seed does, so further seeds follow until each of these has happened.
  for (let seed = 1; seed <= SEEDS || (unseen.size > 0 && seed <= MAX_PLANTED_SEEDS); seed++) {
    const replay = `npm run sim -- --seed ${seed} --world volumes --steps ${FAULTS}`;
    const { outcome, text } = await simulateClusterAndReport(seed, { hasVolumes: true, steps: FAULTS }, replay);
    if (outcome.breach) return t.fail(text);
    for (const happening of unseen) if (outcome.trace.some((line) => happening.test(line))) unseen.delete(happening);
  }
  t.deepEqual([...unseen], []);
});

for (const act of ["rename", "scale"] as const) {
  test.serial(`a database keeps one writer when its users ${act} it again and again`, async (t) => {
    const plan = volumePlanOf(1, { faults: 6, requests: 0 });
    const actions = Array.from({ length: 8 }, (_, n): ClusterAction => {
      const at = ((n + 1) * plan.endsAt) / 10;
      return { kind: "volumes", act: n === 0 ? "create" : act, at, pick: 0, seed: n, host: 0 };
    });
    const { breach, trace } = await simulateCluster({ ...plan, actions });
    t.is(breach?.rule, undefined);
    t.true(trace.some((line) => line.includes("takes one server at a time")));
  });
}

/** Plants a bug that alters the payloads of one kind of record. */
const records = (kind: string, change: (bytes: Uint8Array) => Uint8Array): PlantedInCluster => ({
  write: (table, object) => {
    const { kind: written, payload } = object as Resource;
    if (table !== "resource" || written !== kind) return object;
    return { ...object, payload: { ...payload!, value: Buffer.from(change(payload!.value)) } };
  },
});

const PLANTED: Readonly<Record<string, { readonly planted: PlantedInCluster; readonly found: string }>> = {
  "a leader that records no holder": {
    planted: records(PINS.kind, (bytes) =>
      VolumePin.encode({ ...VolumePin.decode(bytes), nodeId: "", hasData: false }).finish(),
    ),
    found: "tasks start on their data",
  },
  "an orchestrator that begins a replacement at once": {
    planted: {
      // Before its predecessor is told to stop, the ledger's rule of one wanted task would end the run first.
      write: (kind, object) =>
        kind === "task" &&
        (object as Task).desiredState === TaskState.READY &&
        readRefusal((object as Task).status?.message).hold?.taskId !== undefined
          ? { ...object, desiredState: TaskState.RUNNING }
          : object,
    },
    found: "never two writers",
  },
  "a node that takes the first pass for the final one": {
    planted: {
      step: ({ step, ...request }) => ({
        ...request,
        step: step?.$case === "copy" ? { ...step, value: { ...step.value, pass: 1 } } : step,
      }),
    },
    found: "no write is lost",
  },
  "a leader that misdates a move": {
    planted: records(MOVES.kind, (bytes) => {
      const move = VolumeMove.decode(bytes);
      return VolumeMove.encode(move.phase === Phase.DONE ? { ...move, since: timestampOf(0) } : move).finish();
    }),
    found: "old copies stay for a day",
  },
};

for (const [name, { planted, found }] of Object.entries(PLANTED)) {
  test.serial(`found: ${name}`, async (t) => {
    const rules: string[] = [];
    for (let seed = 1; seed <= MAX_PLANTED_SEEDS && !rules.includes(found); seed++) {
      const plan = volumePlanOf(seed, { faults: 6, requests: 40, patienceMs: 30_000 });
      const actions = plan.actions.filter((action) => action.kind === "volumes" && PLAIN_ACTS.includes(action.act));
      const { breach } = await simulateCluster({ ...plan, actions }, planted);
      if (breach) rules.push(breach.rule);
    }
    t.true(rules.includes(found), `not within ${MAX_PLANTED_SEEDS} seeds; but: ${rules.join(", ")}`);
  });
}
