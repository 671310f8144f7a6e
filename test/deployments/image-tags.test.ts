/** Tests which image runs when clients name a tag of a company's registry, which only the engines trust, through certs.d. */
import test from "ava";
import { askEngine } from "../../scripts/fabric/engine-api.js";
import { withOneLine } from "../one-line.js";
import { apiSpec, ImageUser, QUICK, QUICK_DEPLOY } from "./image-user.js";
import { release, useRegistryCluster } from "./registry-bed.js";

const bed = useRegistryCluster(test, "it", { hosts: ["host1", "host2"], registry: { tls: true } });

function pullTag(host: string, image: string): Promise<string> {
  return askEngine(bed().cluster.engines.of(host).socket, "POST", `/images/create?fromImage=${image}`);
}

test.serial("a tag is resolved for a new service and a forced update, and for nothing else", async (t) => {
  const { cluster, registry } = bed();
  const user = new ImageUser(t, bed());
  const image = registry.image("app:latest");
  await registry.push("app", release("v1"));
  await pullTag("host1", image);
  const digest = await registry.push("app", release("v2"));
  t.like(await user.create(apiSpec("app", image)), { status: 201, Warnings: null });
  const [first] = await user.expect("app", "v2");
  t.true(user.tsctl("service ps app").includes(`${image}@${digest.slice(0, 19)}`));
  t.true((await user.docker.docker("service ps --no-trunc app")).includes(digest));

  await registry.push("app", release("v3"));
  await user.update("app", (spec) => {
    t.is(spec.TaskTemplate.ContainerSpec.Image, image, "the client reads what it wrote");
    t.deepEqual(spec.Labels, {});
    Object.assign(spec, apiSpec("app", image, 2));
  });
  t.true((await user.expect("app", "v2", "v2")).includes(first!), "scaling replaces no task");

  const manager = cluster.managerPid("host1");
  cluster.killManager("host1");
  await cluster.until("the manager is back", () => ![undefined, manager].includes(cluster.managerPid("host1")));
  await cluster.untilLeader();
  await cluster.untilReady();
  await user.crash("app");
  await user.expect("app", "v2", "v2");

  t.like(await user.force("app"), { status: 200, Warnings: null });
  await user.expect("app", "v3", "v3");
  await registry.push("app", release("v4"));
  user.tsctl("service rollback -d app");
  await user.expect("app", "v2", "v2");
  user.tsctl("service update -d --force --no-resolve-image app");
  await user.expect("app", "v2", "v2");
  user.tsctl("service update -d --force app");
  await user.expect("app", "v4", "v4");
});

test.serial("a pinned release stays until its tag is given, and never gives way to a node's older tag", async (t) => {
  const { registry } = bed();
  const user = new ImageUser(t, bed());
  const image = registry.image("pinned:latest");
  await registry.push("pinned", release("v1"));
  await Promise.all(["host1", "host2"].map((host) => pullTag(host, image)));
  await registry.push("pinned", release("v2"));
  user.tsctl(`service create -d --name pinned ${QUICK} --image ${image}`);
  await user.expect("pinned", "v2");
  await registry.push("pinned", release("v3"));
  await user.force("pinned");
  await user.expect("pinned", "v2");

  await registry.hang();
  const { Warnings } = await user.force("pinned", image);
  t.regex(
    Warnings!.join(),
    /^image \S+ cannot be resolved, so the service keeps digest sha256:\w{12}; .*: no response within 8 seconds$/,
  );
  await registry.serve();
  await user.expect("pinned", "v2");
  await user.docker.docker(`service update -d --force --no-resolve-image --image ${image} pinned`);
  await user.expect("pinned", "v3");
});

test.serial("docker stack deploy deploys a new :latest, and asks the registry once for all services", async (t) => {
  const { registry } = bed();
  const user = new ImageUser(t, bed());
  const image = registry.image("shop:latest");
  const idle = Array.from({ length: 11 }, (_, at) => [`idle${at}`, { image, deploy: { replicas: 0 } }]);
  const file = user.composeFile({ web: { image, deploy: QUICK_DEPLOY }, ...Object.fromEntries(idle) });
  const lookUps = () =>
    registry.requests().filter((one) => /^(HEAD|GET) \/v2\/shop\/manifests\/latest/.test(one)).length;
  await registry.push("shop", release("v1"));
  await user.docker.docker(`stack deploy -d --resolve-image never -c ${file} shop`);
  t.true(lookUps() < 6, `${lookUps()} look-ups by the manager`);
  const tasks = await user.expect("shop_web", "v1");

  await registry.push("shop", release("v2"));
  await user.docker.docker(`stack deploy -d --resolve-image never -c ${file} shop`);
  user.tsctl(`stack deploy -d --resolve-image changed -c ${file} shop`);
  t.deepEqual(await user.expect("shop_web", "v1"), tasks);

  const before = lookUps();
  t.notRegex(
    await user.docker.warnings(`stack deploy -d -c ${file} shop`),
    /could not be accessed|cannot be looked up|cannot be resolved/,
  );
  t.is(lookUps() - before, 1);
  await user.expect("shop_web", "v2");
});

test.serial("a tag that the registry denies is refused before anything changes, unless a node has it", async (t) => {
  const { cluster, registry } = bed();
  const user = new ImageUser(t, bed());
  const image = registry.image("web:1");
  const typo = registry.image("web:l");
  await registry.push("web:1", release("v1"));
  await user.create(apiSpec("web", image));
  const tasks = await user.expect("web", "v1");
  const refusal = `image ${typo} is not in its registry, and no node has it; check the image's name and tag, or push the image first`;
  t.like(await user.force("web", typo), {
    status: 400,
    message: `rpc error: code = InvalidArgument desc = ${refusal}`,
  });
  t.like(await user.create(apiSpec("other", registry.image("wbe:1"))), { status: 400 });
  await user.docker.fails(`service update -d --image ${typo} web`, /is not in its registry, and no node has it/);
  for (const command of ["update", "plan"]) {
    t.like(withOneLine(cluster.outcome(["service", command, "--image", typo, "web"])), {
      status: 1,
      stderr: `tsctl: ${refusal}\n`,
    });
  }
  const file = user.composeFile({ a: { image }, b: { image: typo } });
  t.like(withOneLine(cluster.outcome(["stack", "deploy", "-c", file, "typo"])), {
    status: 1,
    stderr: `tsctl: service b: ${refusal}\n`,
  });
  t.notRegex(user.tsctl("service ls"), /typo_/);
  t.deepEqual(await user.expect("web", "v1"), tasks);
  user.tsctl(`service create -d --name later --replicas 0 --no-resolve-image --image ${typo}`);

  await pullTag("host2", image);
  await askEngine(
    cluster.engines.of("host2").socket,
    "POST",
    `/images/${image}/tag?repo=${registry.image("web")}&tag=l`,
  );
  t.regex(
    user.tsctl(`service update -d --constraint-add node.hostname==host2 --image ${typo} web`),
    /warning: image \S+ is not in its registry, so the local image is used \(id \w{12} on host2\)\n/,
  );
  await user.expect("web", "v1");
});

test.serial("--pull overrides the recorded digest", async (t) => {
  const { registry } = bed();
  const user = new ImageUser(t, bed());
  const image = registry.image("policy:latest");
  await registry.push("policy", release("v1"));
  await Promise.all(["host1", "host2"].map((host) => pullTag(host, image)));
  await registry.push("policy", release("v2"));
  const create = (policy: string) => {
    const spec = apiSpec(policy, image);
    spec.TaskTemplate.ContainerSpec.Labels = { "com.tswarm.pull": policy };
    return user.create(spec);
  };
  t.like(await create("missing"), { Warnings: null });
  await user.expect("missing", "v1");
  user.tsctl(`service create -d --name never --pull never --image ${image}`);
  await user.expect("never", "v1");
  await create("always");
  await user.expect("always", "v2");
  await registry.push("policy", release("v3"));
  await user.crash("always");
  await user.expect("always", "v3");
});
