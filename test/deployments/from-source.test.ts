/** Tests `tsctl image push` and `stack deploy --build` from a machine that is no node. The tests build on each other. */

import { once } from "node:events";
import { readdirSync } from "node:fs";
import test, { type ExecutionContext } from "ava";
import { DeveloperCluster } from "../../scripts/fabric/developer-cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { seededContent } from "../chance.js";
import { running, STEADY_LEADER } from "../cluster/with-cluster.js";
import { slowTest } from "../slow-test.js";
import { QUICK, QUICK_DEPLOY } from "./image-user.js";

const nextContent = seededContent();
const DEPLOY = "tsctl stack deploy --verify 0s -c compose.yaml shop";
const COMMAND = ["sh", "-c", "cat /version; exec sleep 100000"];
const DOCKERFILE = `FROM base:1\nCOPY version /\nSTOPSIGNAL SIGKILL\nCMD ${JSON.stringify(COMMAND)}\n`;

let bed: DeveloperCluster;

test.before(async (t) => {
  t.timeout(300_000);
  const tag = `fs${process.pid % 10_000}`;
  bed = await DeveloperCluster.start({
    tag,
    hosts: ["host1", "host2"],
    daemonArguments: STEADY_LEADER,
    timeoutMs: 120_000,
  });
});
test.after.always(() => bed?.cluster.remove());

async function fails(t: ExecutionContext, command: string, message: RegExp): Promise<void> {
  const { status, stderr } = await bed.run(command);
  t.not(status, 0, command);
  t.regex(oneLine(stderr).trimEnd().split("\n").at(-1)!, message);
}

function taskIds(...services: readonly string[]): readonly string[] {
  return services.flatMap((name) => running(bed.cluster, name).map(({ id }) => id)).sort();
}

async function versionOf(service: string): Promise<string> {
  return (await bed.succeed(`tsctl exec ${taskIds(service)[0]} cat /version`)).stdout;
}

async function listed(): Promise<readonly Record<string, unknown>[]> {
  return JSON.parse((await bed.succeed("tsctl image ls --cluster --format json")).stdout);
}

slowTest("a stack is built and runs on nodes that have no image and no registry", async (t) => {
  const services = {
    web: { build: "web", deploy: { ...QUICK_DEPLOY, mode: "global" } },
    worker: { build: { context: "./web" }, image: "example.test/me/worker:2", deploy: QUICK_DEPLOY },
  };
  bed.write({ "compose.yaml": JSON.stringify({ services }), "web/Dockerfile": DOCKERFILE, "web/version": "v1" });
  await fails(t, DEPLOY, /no image for web yet; to build images, add --build$/);
  const { stdout, stderr } = await bed.succeed(`${DEPLOY} --build --strict`);
  t.regex(stdout, /^(?:(?:network|service) shop_\w+ created\n){3}$/);
  t.regex(stderr, /^building web, worker for linux\/\w+$/m);
  t.regex(oneLine(stderr), /^shop_web:latest: sent 2 of 2 layers \(.*\); kept on 2 nodes$/m);
  t.is(taskIds("shop_web").length, 2);
  t.is(await versionOf("shop_worker"), "v1");
});

slowTest("unchanged sources replace no task, with --build or without", async (t) => {
  const before = taskIds("shop_web", "shop_worker");
  const again = await bed.succeed(`${DEPLOY} --build`);
  t.regex(again.stderr, /^building web, worker for \S+\nnothing to change/);
  t.notRegex(again.stderr, /exporting/);
  const plain = await bed.succeed(`${DEPLOY} --strict`);
  t.regex(
    plain.stderr,
    /^example.test\/me\/worker:2 is the cluster's image tswarm.internal\/example.test\/me\/worker:2\nnothing to change/,
  );
  await bed.succeed("tsctl stack diff --exit-code -c compose.yaml shop");
  t.deepEqual(taskIds("shop_web", "shop_worker"), before);
});

slowTest("a build that fails changes nothing", async (t) => {
  const before = await listed();
  const services = {
    web: { build: "web", deploy: { mode: "global" } },
    worker: { build: { dockerfile_inline: "FROM base:1\nCOPY missing /" } },
  };
  bed.write({ "broken.yaml": JSON.stringify({ services }), "web/version": "v2" });
  await fails(
    t,
    "tsctl stack deploy --build -c broken.yaml shop",
    /nothing was changed: the build of worker failed, see above$/,
  );
  t.deepEqual(await listed(), before);
});

slowTest("a change sends one layer, and a rollback outlasts a deployment without --build", async (t) => {
  const { stderr } = await bed.succeed(`${DEPLOY} --build --resolve-image never`);
  t.regex(stderr, /sent 1 of 2 layers/);
  t.is(await versionOf("shop_web"), "v2");
  await bed.succeed("tsctl service rollback --verify 0s shop_web");
  t.regex((await bed.succeed(DEPLOY)).stderr, /service web keeps its current image[\s\S]*nothing to change/);
  t.is(await versionOf("shop_web"), "v1");
});

slowTest("a push that is killed leaves no file, and succeeds when it is run again", async (t) => {
  for (const step of ["exporting", "sending", "copying"]) {
    const files = { "/version": step, "/large": nextContent(8 << 20) };
    await bed.engine.load(makeImage({ tags: ["app:1"], files, config: { Cmd: COMMAND, StopSignal: "SIGKILL" } }));
    const child = bed.start(["tsctl", "image", "push", "app:1"]);
    child.stderr!.on("data", (text) => String(text).includes(step) && process.kill(-child.pid!, "SIGKILL"));
    await once(child, "exit");
    t.deepEqual(readdirSync(bed.temporary), []);
    const { stdout, stderr } = await bed.succeed("tsctl image push app:1");
    t.regex(stdout, /^tswarm.internal\/app:1@sha256:\w{64}\n$/);
    t.regex(stderr, /kept on 2 nodes\n$/);
  }
});

slowTest("a short name stands for the pushed image until that is removed", async (t) => {
  const { stderr } = await bed.succeed(`tsctl service create --name app --verify 0s ${QUICK} --image app:1`);
  t.regex(stderr, /^app:1 is the cluster's image tswarm.internal\/app:1$/m);
  t.is(await versionOf("app"), "copying");
  await bed.succeed("tsctl service update --verify 0s --image shop_web app");
  t.is(await versionOf("app"), "v2");
  const row = (await listed()).find(({ name }) => name === "tswarm.internal/shop_web:latest")!;
  t.like(row, { services: ["app", "shop_worker"], wantedCopies: 2, problem: "", limited: false });
  t.deepEqual(
    Object.keys(row),
    "name digest platform size pushedAt holderIds wantedCopies problem services limited".split(" "),
  );
  t.regex((await bed.succeed("tsctl image ls --cluster")).stdout, /^app:1 +\w{12} .* 2\/2/m);
  t.regex(
    (await bed.succeed("tsctl image rm shop_web")).stderr,
    /keeps the image as long as it is used by app, shop_worker/,
  );
  await fails(t, "tsctl image rm shop_web", /the cluster has no image tswarm.internal\/shop_web:latest/);
  await fails(t, "tsctl service update --image tswarm.internal/other app", /the cluster has no image/);
  t.regex((await bed.succeed(DEPLOY)).stderr, /nothing to change/);
});

slowTest("a pipeline builds its stack, but its names do not stand for those of a registry", async (t) => {
  const { stdout } = await bed.succeed("tsctl cluster client-certificate --stack shop ci");
  t.regex(stdout, /^\S+\/home\/\.config\/tswarm\/certificates\/ci\.pem contains a key/);
  await bed.succeed(`cp ${stdout.split(" ")[0]} web/ci.pem`);
  for (const command of [`${DEPLOY} --build`, "tsctl build -p other", "tsctl up -p other", "tsctl run -p other web"])
    await fails(t, command, /nothing was built: the build context of \w+ contains the key of a client certificate/);
  bed.write({ "web/.dockerignore": "*.pem" });
  const asPipeline = `-s ${bed.cluster.remoteAddress("host1")} --certificate web/ci.pem`;
  await bed.succeed("tsctl service rm app");
  bed.write({ "web/version": "v3" });
  await bed.succeed(`${DEPLOY} --build ${asPipeline}`);
  t.is(await versionOf("shop_worker"), "v3");
  t.regex((await bed.succeed(DEPLOY)).stderr, /nothing to change/);
  bed.write({ "web/version": "v4" });
  await bed.succeed(`${DEPLOY} --build --images-only ${asPipeline}`);
  t.deepEqual([await versionOf("shop_web"), await versionOf("shop_worker")], ["v4", "v4"]);
  t.regex((await bed.succeed(DEPLOY)).stderr, /nothing to change/);
  await bed.succeed("docker tag base:1 localhost:1/proxy:3");
  await bed.succeed(`tsctl image push localhost:1/proxy:3 ${asPipeline}`);
  const { stderr } = await bed.run("tsctl service create --name proxy --replicas 0 --image localhost:1/proxy:3");
  t.regex(
    oneLine(stderr),
    /^the cluster's image tswarm.internal\/localhost-1\/proxy:3 is not used, .* limited access pushed it; to use that image, write/,
  );
  t.notRegex((await bed.succeed("tsctl service ls --filter name=proxy")).stdout, /tswarm.internal/);
});

slowTest("a stack may use the full name, and is warned of a VOLUME without a mount", async (t) => {
  await bed.engine.load(makeImage({ tags: ["db:1"], config: { Volumes: { "/data": {} } } }));
  await bed.succeed("tsctl image push db:1");
  bed.write({ "db.yaml": "services: { db: { image: tswarm.internal/db:1, deploy: { replicas: 0 } } }" });
  const deploy = "tsctl stack deploy --verify 0s -c db.yaml data";
  t.regex(oneLine((await bed.succeed(deploy)).stderr), /^tsctl: warning: .*\/data/);
  t.regex((await bed.succeed(deploy)).stderr, /^nothing to change/);
});

slowTest("an image that has a layer twice is pushed", async (t) => {
  bed.write({ "twice/Dockerfile": "FROM base:1\nCOPY a /\nCOPY b /a\nCOPY a /\n", "twice/a": "a", "twice/b": "b" });
  await bed.succeed("docker build --tag twice twice");
  t.regex((await bed.succeed("tsctl image push twice")).stderr, /sent [23] of 4 layers/);
});

slowTest("what cannot be pushed is refused in one line", async (t) => {
  await fails(t, "tsctl image push nothing", /your Docker has no image nothing:latest; build or pull it first$/);
  await fails(t, `tsctl image push app@sha256:${"0".repeat(64)}`, /has a digest; use a name and a tag/);
  await bed.engine.load(makeImage({ tags: ["foreign:1"], architecture: "s390x" }));
  await fails(
    t,
    "tsctl image push foreign:1",
    /is for linux\/s390x, but the nodes have linux\/\w+; build or pull the image with/,
  );
  await fails(t, "tsctl image push --platform linux/s390x app:1", /is for linux\/\w+, not for linux\/s390x; build/);
  await fails(t, "tsctl image ls --cluster --node host1", /cannot be combined/);
});

slowTest("a push says that copies are missing while a node is down", async (t) => {
  await bed.cluster.stopDaemon("host2");
  await bed.engine.load(makeImage({ tags: ["app:2"], files: { "/version": "late" } }));
  const { stderr } = await bed.succeed("tsctl image push app:2");
  t.regex(oneLine(stderr), /warning: image app:2 has only 1 of 2 copies; node host2 (?:is down|does not answer)\n$/);
});
