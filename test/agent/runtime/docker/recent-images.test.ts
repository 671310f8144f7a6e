/** Tests when a task's image is looked up, and that a task gets the right build when it is not. */
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { makeImage } from "../../../../scripts/fabric/image.js";
import { Mount_Type as MountType } from "../../../../src/api/generated/docker/swarmkit/v1/types.js";
import { IMAGE_IDS_LABEL } from "../../../../src/model/images/service-images.js";
import { PULL_LABEL } from "../../../../src/model/labels/spec-labels.js";
import { slowTest } from "../../../slow-test.js";
import { type EngineBed, withEngineBed } from "../engine-bed.js";
import { EngineProxy } from "./engine-proxy.js";

type Fields = Parameters<EngineBed["task"]>[0];
/** Runs a task. @returns what its image has in /seed/version, and whether the engine was asked about an image */
type Run = (fields: Fields) => Promise<readonly [version: string, wasLookedUp: boolean]>;

let bed: EngineBed;
withEngineBed((started) => (bed = started));

async function newAgent(t: ExecutionContext, name: string): Promise<Run> {
  const proxy = await EngineProxy.start(join(bed.folder, `${name}.sock`), bed.engine.socket);
  t.teardown(() => proxy.stop());
  const executor = bed.agent(undefined, { socketPath: proxy.socket });
  return async (fields) => {
    proxy.requests.length = 0;
    const controller = executor.controller(bed.task({ args: ["cat", "/seed/version"], ...fields }));
    try {
      const { containerId } = await bed.launch(controller);
      await controller.wait();
      return [bed.docker("logs", containerId!), proxy.requests.some((request) => request.startsWith("GET /images/"))];
    } finally {
      await controller.remove();
    }
  };
}

/** Loads a build, which keeps a second name. @returns the fields of a task that was deployed with it */
async function build(image: string, version: string): Promise<Fields> {
  await bed.engine.load(makeImage({ tags: [image, `${image}-${version}`], files: { "/seed/version": version } }));
  const id = bed.docker("inspect", "--format", "{{.Id}}", image);
  return { image, labels: { [IMAGE_IDS_LABEL]: JSON.stringify({ [image]: id }), [PULL_LABEL]: "never" } };
}

slowTest("only the first task looks up its image, and a tag that moves changes no task's build", async (t) => {
  const run = await newAgent(t, "moved");
  const first = await build("moved:1", "one");
  t.deepEqual(await run(first), ["one", true]);
  t.deepEqual(await run(first), ["one", false]);
  const second = await build("moved:1", "two");
  t.deepEqual(await run(first), ["one", true]);
  t.deepEqual(await run(second), ["two", true]);
  t.deepEqual(await run(first), ["one", true]);
  t.is(bed.docker("ps", "--all", "--quiet"), "");
});

slowTest("a volume is filled from the task's own build", async (t) => {
  const run = await newAgent(t, "filled");
  const first = await build("filled:1", "one");
  await run(first);
  await build("filled:1", "two");
  t.deepEqual(await run({ ...first, mounts: [{ type: MountType.VOLUME, source: "seed", target: "/seed" }] }), [
    "one",
    true,
  ]);
});

slowTest("an image that was removed meanwhile is looked up again", async (t) => {
  const run = await newAgent(t, "removed");
  const fields = await build("removed:1", "gone");
  await run(fields);
  bed.docker("rmi", "removed:1", "removed:1-gone");
  await t.throwsAsync(run(fields), { message: /image removed:1 is not on this node/ });
});
