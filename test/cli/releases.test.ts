/** Tests `stack history` and `stack rollback` against a real manager. */

import { execFileSync } from "node:child_process";
import test from "ava";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import type { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { namedImages } from "../../src/manager/features/images/tags/image-needs.js";
import { RELEASES } from "../../src/manager/features/monitoring/history/release-records.js";
import { keptSpecs } from "../../src/manager/features/monitoring/history/releases.js";
import { REVISIONS } from "../../src/manager/features/monitoring/history/revision-records.js";
import { imageKey } from "../../src/model/images/image-key.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { Peer } from "./peer.js";
import { pair, startReleasedShop } from "./released-shop.js";
import { execute, interrupted, start } from "./run.js";

const DATA = "Volumes and their data stay as they are: migrations are not undone.\n";

const gitIn = (folder: string) => (line: string) =>
  execFileSync("git", ["-C", folder, "-c", "user.name=a", "-c", "user.email=a@b.test", ...line.split(" ")], {
    env: { PATH: process.env.PATH },
  }).toString();

test("a rollback shows its plan, needs consent, returns all services, and is a release", async (t) => {
  const { deploy, tsctl, succeed, images, history } = await startReleasedShop(t);
  const routed = { "tswarm.http.host": "shop.test", "tswarm.http.port": "80" };
  await deploy(
    pair(1, { secrets: ["key"], ports: ["8080:80"], environment: { A: "a" }, deploy: { labels: routed } }),
    "-d -m first",
  );
  await deploy(pair(2, { secrets: ["key"], environment: { A: "hunter2" } }), "-d", "two");
  const { stdout } = await succeed("stack rollback --allow-opening --dry-run shop");
  t.regex(stdout, /^roll back shop to release 1 \(first\)\nupdate service shop_web\n {2}image: web:2 → web:1\n/);
  t.regex(stdout, /^ {2}secret key: shop_key.2 → shop_key$/m);
  t.notRegex(stdout, /hunter2/);
  const cautions = [
    "service shop_web goes back to the earlier secret shop_key",
    "service shop_web opens the port 8080/tcp again",
    "service shop_web opens the route shop.test/ again",
  ];
  t.true(stdout.endsWith(`${cautions.join("\n")}\n${DATA}`));
  t.like(JSON.parse((await succeed("stack rollback --allow-opening --dry-run --format json shop")).stdout), {
    release: 1,
    warnings: cautions,
  });
  const unasked = await tsctl("stack rollback --allow-opening shop");
  t.like(unasked, { status: 2, stdout });
  t.regex(oneLine(unasked.stderr), /nothing was changed, .* add --yes/);
  t.deepEqual(images(), ["web:2", "worker:2"]);

  await succeed("stack rollback --allow-opening -d --yes -m broken shop");
  t.deepEqual(images(), ["web:1", "worker:1"]);
  t.deepEqual(await history("{{.Release}},{{.Message}}"), ["1,first", "2,", "3,rollback to 1: broken"]);
  t.regex((await succeed("service history shop_worker")).stdout, /rollback to release 1/);
  t.regex((await tsctl("stack rollback --yes shop")).stderr, /the stack shop has no earlier release/);
  t.regex((await tsctl("stack rollback --to 9 shop")).stderr, /the stack shop has no release 9/);
  for (const command of ["history", "rollback"])
    t.like(await tsctl(`stack ${command} shoe`), {
      status: 1,
      stderr: 'tsctl: no such stack: shoe\n  Did you mean "shop"?\n',
    });
});

test("a release has the commit and changes no service, and no change makes no release", async (t) => {
  const { deploy, deployLine, succeed, folder, history, service } = await startReleasedShop(t);
  const git = gitIn(folder);
  deployLine(pair(1), "");
  for (const line of ["init -q -b main", "add .", "commit -q -m one"]) git(line);
  const commit = git("rev-parse HEAD").slice(0, 7);
  await deploy(pair(1));
  const { spec, specVersion } = service("worker");
  await deploy({ ...pair(1), web: { image: "web:2" } });
  t.deepEqual([service("worker").spec, service("worker").specVersion], [spec, specVersion]);
  await succeed("service scale -d shop_web=2");
  t.regex((await deploy({ ...pair(1), web: { image: "web:2" } }, "-d -m again")).stderr, /--message is not recorded/);
  t.deepEqual(await history("{{.Commit}}"), [commit, `${commit}+`]);
  t.regex((await history("{{.Author}}"))[0]!, /^\S+ on host1$/);
});

test("a deployment without --build has the commit of the images that it keeps", async (t) => {
  const { deploy, deployLine, succeed, folder, history } = await startReleasedShop(t);
  const git = gitIn(folder);
  git("init -q -b main");
  const commitAndDeploy = async (digit: string, environment = {}) => {
    const file = { web: { build: ".", image: `web@sha256:${digit.repeat(64)}`, environment } };
    deployLine(file, "");
    for (const line of ["add .", "commit -q -m next"]) git(line);
    await deploy(file);
    return git("rev-parse HEAD").slice(0, 7);
  };
  const [first, second] = [await commitAndDeploy("1"), await commitAndDeploy("2")];
  await succeed("stack rollback -d --yes shop");
  const third = await commitAndDeploy("1", { A: "a" });
  t.deepEqual(await history("{{.Commit}}"), [first, second, first, first]);
  t.true(
    (await succeed("stack history shop")).stderr.startsWith(`release 4 was deployed from commit ${third} without`),
  );
});

test("services that were removed return, added ones go, and jobs do not run again", async (t) => {
  const { cluster, deploy, succeed, images, service } = await startReleasedShop(t);
  const job = (version: number) => ({ image: `job:${version}`, deploy: { mode: "replicated-job" } });
  const nightly = (version: number) => ({
    image: `nightly:${version}`,
    deploy: { mode: "replicated-job", labels: { "tswarm.schedule": "@daily" } },
  });
  await deploy({ old: { image: "old:1", secrets: ["key"] }, job: job(1), nightly: nightly(1) });
  await deploy({ added: { image: "added:2" }, job: job(2), nightly: nightly(2) }, "-d --prune");
  await succeed(`stack diff --prune --exit-code --resolve-image never -c ${cluster.dir}/project/compose.yaml shop`);
  await succeed("job pause shop_nightly");
  const { jobStatus } = service("job");
  const { stdout } = await succeed("stack rollback -d --yes shop");
  for (const line of ["leave service shop_job as it is", "create service shop_old", "remove service shop_added"])
    t.true(stdout.includes(line), line);
  t.deepEqual(images(), ["job:2", "nightly:1", "old:1"]);
  t.deepEqual(service("job").jobStatus, jobStatus);
  t.is(service("nightly").spec!.annotations!.labels["tswarm.schedule.paused"], "true");
  await cluster.manager.idle();
  t.deepEqual(cluster.tasks(service("nightly").id), []);
  await succeed("stack rollback -d --yes --to 2 shop");
  t.deepEqual(images(), ["added:2", "job:2", "nightly:2"]);

  await succeed("stack rm -d shop");
  t.deepEqual(
    cluster.manager.store.view((read) => [...RELEASES.all(read), ...REVISIONS.all(read)]),
    [],
  );
});

test("replicas go back only when a deployment has changed them", async (t) => {
  const { deploy, succeed, service } = await startReleasedShop(t);
  await deploy(pair(1));
  await deploy(pair(2, { deploy: { replicas: 0 } }));
  await succeed("service scale -d shop_worker=3");
  await succeed("stack rollback -d --yes shop");
  t.deepEqual(
    ["web", "worker"].map((name) => service(name).spec!.mode!.value),
    [{ replicas: 1 }, { replicas: 3 }],
  );
});

test("a rollback follows depends_on and the update's order, and runs no pre-start step", async (t) => {
  const { cluster, deploy, service, images } = await startReleasedShop(t);
  const [agent] = cluster.agents;
  const isStep = ({ serviceId }: Task) => ![service("web")?.id, service("worker")?.id].includes(serviceId);
  const deployed = { update_config: { order: "start-first", failure_action: "continue" } };
  const file = (version: number) => ({
    web: { image: `web:${version}`, depends_on: ["worker"], pre_start: [{ command: "migrate" }], deploy: deployed },
    worker: { image: `worker:${version}`, deploy: deployed },
  });
  let steps = 0;
  agent!.outcome = (task) => (isStep(task) && ++steps ? TaskState.COMPLETE : TaskState.RUNNING);
  for (const version of [1, 2]) await deploy(file(version), "--verify 0s --timeout 60s");
  const stepsBefore = steps;
  t.true(stepsBefore > 0);

  const { outcome } = agent!;
  agent!.outcome = () => TaskState.STARTING;
  const { id } = service("worker");
  const rollback = start(["-s", cluster.socket, ..."stack rollback --yes --verify 0s --timeout 60s shop".split(" ")]);
  await rollback.untilError("shop_web: waits for shop_worker to start");
  const starting = () => cluster.tasks(id).find(({ status }) => status!.state === TaskState.STARTING);
  await cluster.until("the new task starts", () => starting() !== undefined);
  t.deepEqual(images(), ["web:2", "worker:1"]);
  t.is(cluster.running(id).length, 1);
  agent!.outcome = outcome;
  await agent!.report(starting()!.id, TaskState.RUNNING);
  t.like(await rollback.outcome, { status: 0 });
  t.deepEqual([images(), steps], [["web:1", "worker:1"], stepsBefore]);
});

test("a route gets an earlier content of a secret that a release has kept", async (t) => {
  const { deploy } = await startReleasedShop(t);
  const labels = { "tswarm.http.host": "a.test", "tswarm.http.port": "80", "tswarm.http.basic-auth": "secret:key" };
  const file = pair(1, { secrets: ["key"], deploy: { labels } });
  const user = (name: string) => `${name}:$2y$05$${"a".repeat(53)}`;
  for (const name of ["ann", "bob"]) await deploy(file, "-d", user(name));
  t.regex((await deploy(file, "-d", user("ann"))).stdout, /^secret shop_key.3 created$/m);
});

test("five releases keep their revisions, images and secrets", async (t) => {
  const { cluster, deploy, tsctl, succeed, images, service } = await startReleasedShop(t);
  for (let version = 1; version <= 7; version++) {
    await deploy(pair(version, { secrets: ["key"] }), "-d --prune", `key ${version}`);
    // Until an update has completed, the version before it keeps its secret.
    const runs = () => cluster.running(service("web").id).map(({ specVersion }) => specVersion?.index);
    await cluster.until("the version runs", () => runs().includes(service("web").specVersion?.index));
    await cluster.pass(6000);
  }
  for (let count = 0; count < 21; count++)
    await succeed(`service update -d --no-resolve-image --env-add N=${count} shop_web`);
  const keys = new Set(["web:2", "web:3"].map(imageKey));
  const named = cluster.manager.store.view((read) => namedImages(read.all("service"), keys, keptSpecs(read)));
  t.deepEqual(named, [{ key: imageKey("web:3"), current: [], previous: ["shop_web"] }]);
  t.notRegex((await succeed("secret ls")).stdout, /shop_key /);
  t.regex((await tsctl("stack rollback --to 2 shop")).stderr, /cannot be restored: only the last 5 releases are kept/);
  await succeed("secret rm shop_key.4");
  const gone = "the secret shop_key.4 of service shop_web was removed";
  t.is(
    oneLine((await tsctl("stack rollback --to 4 shop")).stderr),
    `tsctl: release 4 of shop cannot be restored: ${gone}; to list the other releases, run "tsctl stack history shop"\n`,
  );
  t.is(
    (await succeed("stack history shop")).stderr,
    `releases before 3 cannot be restored any more\nrelease 4 cannot be restored: ${gone}\n`,
  );
  await succeed("stack rollback -d --yes --restore-values --to 3 shop");
  t.deepEqual(images(), ["web:3", "worker:3"]);
});

test("an interrupted deployment is marked until the same one succeeds, and a failed one cannot be restored", async (t) => {
  const { cluster, deploy, deployLine, tsctl, history, service } = await startReleasedShop(t);
  const agent = cluster.agents[0]!;
  const waiting = "--verify 0s --timeout 60s";
  const web = { web: { image: "web:1" } };
  await deploy(web, waiting);
  agent.outcome = () => TaskState.STARTING;
  const more = { ...web, worker: { image: "worker:2" } };
  const stopped = start(["-s", cluster.socket, ...deployLine(more, waiting).split(" ")]);
  await interrupted(stopped, "worker: 0 of 1");
  t.deepEqual(await history("{{.State}}"), ["deployed", "interrupted"]);
  const starting = () => cluster.tasks(service("worker").id).find(({ status }) => status!.state === TaskState.STARTING);
  await cluster.until("the task starts", () => starting() !== undefined);
  await agent.report(starting()!.id, TaskState.RUNNING);
  await deploy(more, waiting);
  const failing = start([
    "-s",
    cluster.socket,
    ...deployLine({ ...more, api: { image: "api:3" } }, waiting).split(" "),
  ]);
  await failing.untilError("api: 0 of 1");
  await cluster.call(ControlService.removeService, { serviceId: service("api").id });
  t.is((await failing.outcome).status, 1);
  t.deepEqual(await history("{{.State}}"), ["deployed", "deployed", "failed"]);
  t.regex((await tsctl("stack rollback --to 3 shop")).stderr, /its deployment did not succeed/);
});

test("what ran before the first release can be restored, and half a rollback is pointed out", async (t) => {
  const { deploy, succeed, history, images } = await startReleasedShop(t);
  for (const name of ["web", "worker"])
    await succeed(
      `service create -d --no-resolve-image -l com.docker.stack.namespace=shop --name shop_${name} --image ${name}:0`,
    );
  t.regex((await succeed("stack history shop")).stderr, /^no release yet/);
  await deploy(pair(1));
  t.deepEqual(await history("{{.State}}"), ["found", "detached"]);
  t.regex(
    oneLine((await succeed("service rollback -d shop_web")).stderr),
    /deployment of shop \(release 2\) also changed shop_worker; to roll back the whole release, run "tsctl stack rollback shop"/,
  );
  await succeed("stack rollback -d --yes shop");
  t.deepEqual(images(), ["web:0", "worker:0"]);
});

test("Docker's leader, which has no releases, is named as the reason", async (t) => {
  const peer = await Peer.start();
  t.teardown(() => peer.stop());
  for (const command of ["history", "rollback"]) {
    const { status, stderr } = await execute(["-s", peer.socket, "stack", command, "shop"]);
    t.is(status, 1);
    t.regex(
      oneLine(stderr),
      /^tsctl: .* does not record the deployments of stacks; run "tsctl migrate host" on all managers first\n$/,
    );
  }
});
