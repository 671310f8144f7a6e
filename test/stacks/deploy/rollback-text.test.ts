/** Tests what the plan of a rollback says about data. */
import test from "ava";
import { Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ServiceRollback_Action as Action } from "../../../src/api/generated/tswarm/v1/releases.js";
import { dataLines, rollbackWarnings } from "../../../src/rollout/plan/rollback-text.js";
import { partName } from "../../../src/stacks/project/names.js";

const having = (key: string) =>
  Service.fromPartial({
    spec: {
      task: {
        runtime: { $case: "container", value: { secrets: [{ secretName: partName("shop", "./a", "a", key) }] } },
      },
    },
  });
const stepsTo = (key: string) => [
  { name: "shop_web", action: Action.UPDATE, live: having("2"), spec: having(key).spec, changes: [] },
];

test("a rollback promises unchanged volumes only if no file of the project goes back", (t) => {
  t.regex(dataLines({ steps: stepsTo("2") }).join(), /^Volumes and their data stay as they are/);
  t.regex(
    dataLines({ steps: stepsTo("1") }).join(),
    /^Project files that were copied into volumes are rolled back, unless/,
  );
  t.deepEqual(rollbackWarnings(stepsTo("1")), []);
});
