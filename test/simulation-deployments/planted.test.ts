/** Shows that each rule finds a fault in the generated stories. A fault is a leader whose features are changed. */
import test from "ava";
import type { Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  UpdateConfig_FailureAction as FailureAction,
  UpdateConfig_UpdateOrder as Order,
  type UpdateConfig,
} from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { combineFeatures, type Features } from "../../src/manager/feature.js";
import { VOLUMES } from "../../src/manager/features/storage/volumes/feature.js";
import { FEATURES } from "../../src/manager/features.js";
import { replicasOf } from "../../src/manager/task-rules/shared-sandboxes.js";
import { failedPrecondition } from "../../src/rpc/status-error.js";
import { shrinkStory, simulate } from "./simulate.js";
import { type Story, storyOf } from "./story.js";

const MAX_SEEDS = 60;

/** The leader stores something else than what it has checked. */
function storing(change: (spec: ServiceSpec, stored: Service) => Partial<ServiceSpec>): Features {
  const apply = (service: Service, { stored }: { readonly stored: Service | undefined }): Service => ({
    ...service,
    spec: { ...service.spec!, ...change(service.spec!, stored!) },
  });
  return combineFeatures([...FEATURES.all, { admission: [{ paths: ["update"], apply }] }]);
}

function updating(change: Partial<UpdateConfig>): Features {
  return storing(({ update }) => ({ update: update && { ...update, ...change } }));
}

const WITHOUT_PINS = combineFeatures(FEATURES.all.map((one) => (one === VOLUMES ? { ...one, tasks: {} } : one)));
const IGNORES_TASKS = storing((_, stored) => ({ task: stored.spec!.task }));

const FAULTS: readonly (readonly [fault: string, violation: string, features: Features])[] = [
  ["tasks are placed without regard to volumes", "rule 1, an empty start", WITHOUT_PINS],
  ["the tasks of a database overlap", "rule 1, two writers", WITHOUT_PINS],
  ["a failed update only pauses", "rule 2, no good version", updating({ failureAction: FailureAction.PAUSE })],
  ["start-first stops first", "rule 2, no good task served", updating({ order: Order.STOP_FIRST })],
  [
    "an update loses the password",
    "rule 3, a path",
    storing(({ annotations }) => {
      const { "tswarm.http.basic-auth": _, ...labels } = annotations!.labels;
      return { annotations: { ...annotations!, labels } };
    }),
  ],
  [
    "a migration gets a replica more with each update",
    "rule 4",
    storing(({ annotations }, stored) =>
      annotations!.name.endsWith("migrate")
        ? { mode: { $case: "replicated", value: { replicas: replicasOf(stored)! + 1 } } }
        : {},
    ),
  ],
  ["an update keeps the old tasks", "rule 5, status 0", IGNORES_TASKS],
  [
    "a service that was once updated refuses updates",
    "rule 5, a good file",
    storing((spec, { previousSpec }) => {
      if (previousSpec) throw failedPrecondition("the service is locked");
      return spec;
    }),
  ],
  [
    "an update switches the route checks off",
    "rule 6, status 0",
    storing(({ annotations }) => {
      const check = annotations!.labels["tswarm.http.host"] && { "tswarm.http.check": "none" };
      return { annotations: { ...annotations!, labels: { ...annotations!.labels, ...check } } };
    }),
  ],
];

async function storyWith(violation: string, features: Features): Promise<Story | undefined> {
  for (let seed = 1; seed <= MAX_SEEDS; seed++) {
    const { violations } = await simulate(storyOf(seed), { features });
    if (violations.some((one) => one.startsWith(violation))) return storyOf(seed);
  }
  return undefined;
}

for (const [fault, violation, features] of FAULTS) {
  test.serial(`${violation}: is found when ${fault}`, async (t) => {
    t.truthy(await storyWith(violation, features));
  });
}

test.serial("a failure shrinks to its few steps", async (t) => {
  const [violation, features] = ["rule 5, status 0", IGNORES_TASKS];
  const story = await shrinkStory((await storyWith(violation, features))!, violation, (one) =>
    simulate(one, { features }),
  );
  t.true(story.actions.length <= 2, JSON.stringify(story));
  t.regex((await simulate(story, { features })).violations.join(), /rule 5, status 0/);
});
