/** Tests that a tmpfs with an owner stays away from the nodes that would leave it to root. */
import test from "ava";
import { Node, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { Mount_Type as MountType } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { FEATURES as MANAGER_FEATURES } from "../../../src/manager/features.js";
import { hasPlugins, neededPlugins } from "../../../src/manager/scheduler/plugins.js";
import { whyNotOnDocker } from "../../../src/model/docker/docker-limits.js";
import { FEATURES, FEATURES_LABEL, LOAD_BALANCER_LABEL } from "../../../src/model/labels/node-labels.js";

const node = (features: string): Node =>
  Node.fromPartial({
    description: { engine: { labels: { [LOAD_BALANCER_LABEL]: "ipvs", [FEATURES_LABEL]: features } } },
  });

for (const [options, runsEverywhere] of [
  ['[["exec"]]', true],
  ['[["exec"],["gid","77"]]', false],
] as const) {
  test(`a tmpfs with ${options}`, (t) => {
    const mounts = [{ type: MountType.TMPFS, target: "/run", tmpfsOptions: { options } }];
    const task = Task.fromPartial({ spec: { runtime: { $case: "container", value: { image: "a", mounts } } } });
    t.true(hasPlugins(neededPlugins(task, MANAGER_FEATURES), node(FEATURES.join())));
    t.is(hasPlugins(neededPlugins(task, MANAGER_FEATURES), node("volume-pins")), runsEverywhere);
    t.is(whyNotOnDocker(task.spec, []) === undefined, runsEverywhere);
  });
}
