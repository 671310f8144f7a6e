/** Tests `tsctl image push` as on a Mac: the user's engine has the containerd image store, and another processor than the nodes. */

import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { DeveloperCluster } from "../../scripts/fabric/developer-cluster.js";
import { makeImage, makeMultiPlatformImage } from "../../scripts/fabric/image.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { slowTest } from "../slow-test.js";

const OWN = process.arch === "x64" ? "amd64" : process.arch;
/** The daemon then describes its node as one with another processor. */
const OTHER_PROCESSOR = `import os from "node:os"; import module from "node:module";
os.arch = () => "s390x"; module.syncBuiltinESMExports();`;

let bed: DeveloperCluster;

test.before(async (t) => {
  t.timeout(300_000);
  process.env.TEST_ENGINE = "forky";
  process.env.TEST_IMAGE_STORE = "containerd";
  process.env.NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(OTHER_PROCESSOR)}`;
  bed = await DeveloperCluster.start({ tag: `ip${process.pid % 10_000}`, hosts: ["host1"], timeoutMs: 120_000 });
});
test.after.always(() => bed?.cluster.remove());

async function pushedPlatform(name: string): Promise<string | undefined> {
  const { stdout } = await bed.succeed("tsctl image ls --cluster --format json");
  const images: { readonly name: string; readonly platform: string }[] = JSON.parse(stdout);
  return images.find((image) => image.name === `tswarm.internal/${name}`)?.platform;
}

async function refusal(command: string): Promise<string> {
  const { status, stderr } = await bed.run(command);
  return `${status} ${oneLine(stderr).trimEnd().split("\n").at(-1)}`;
}

slowTest("the nodes' platform is pushed, whether or not the engine's own has been pulled", async (t) => {
  for (const [name, hasOwn, flags] of [
    ["alone:1", false, ""],
    ["named:1", false, " --platform linux/s390x"],
    ["both:1", true, ""],
  ] as const) {
    await bed.engine.load(makeMultiPlatformImage(name, { [OWN]: hasOwn, s390x: true, ppc64le: false }));
    await bed.succeed(`tsctl image push ${name}${flags}`);
    t.is(await pushedPlatform(name), "linux/s390x");
    t.notRegex((await bed.succeed(`tsctl image push ${name}`)).stderr, /exporting/);
  }
});

slowTest("an image that lacks the platform is refused", async (t) => {
  await bed.engine.load(makeMultiPlatformImage("own:1", { [OWN]: true, s390x: false }));
  await bed.engine.load(makeMultiPlatformImage("third:1", { [OWN]: false, s390x: false, ppc64le: true }));
  const pull =
    '; build or pull the image with "--platform linux/s390x"; to build for another platform, Docker needs its buildx plugin';
  t.is(
    await refusal("tsctl image push own:1"),
    `1 tsctl: image own:1 is for linux/${OWN}, but the nodes have linux/s390x${pull}`,
  );
  t.is(
    await refusal("tsctl image push third:1"),
    `1 tsctl: your Docker does not have image third:1 for linux/s390x${pull}`,
  );
  t.regex(
    oneLine(await refusal("tsctl image push --platform linux/ppc64le both:1")),
    /^1 .*, not for linux\/ppc64le; /,
  );
});

slowTest("Debian's client, which cannot name a platform, pushes what it can export", async (t) => {
  const folder = join(bed.project, "bin");
  mkdirSync(folder);
  symlinkSync("/usr/bin/docker", join(folder, "docker"));
  bed.env = { ...bed.env, PATH: `${folder}:${bed.env.PATH}` };
  await bed.engine.load(makeImage({ tags: ["built:1"], architecture: "s390x" }));
  await bed.succeed("tsctl image push built:1");
  t.is(await pushedPlatform("built:1"), "linux/s390x");
  await bed.engine.load(makeMultiPlatformImage("pulled:1", { [OWN]: false, s390x: true }));
  t.regex(await refusal("tsctl image push pulled:1"), /^1 .*; update your Docker to version 28 or later$/);
});
