/** Tests that a tmpfs with an owner stays away from Docker's nodes, which would leave it to root. */
import test from "ava";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { Mount_Type as MountType } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { whyNotOnDocker } from "../../../src/model/docker/docker-limits.js";

for (const [options, runsEverywhere] of [
  ['[["exec"]]', true],
  ['[["exec"],["gid","77"]]', false],
] as const) {
  test(`a tmpfs with ${options}`, (t) => {
    const mounts = [{ type: MountType.TMPFS, target: "/run", tmpfsOptions: { options } }];
    const task = Task.fromPartial({ spec: { runtime: { $case: "container", value: { image: "a", mounts } } } });
    t.is(whyNotOnDocker(task.spec, []) === undefined, runsEverywhere);
  });
}
