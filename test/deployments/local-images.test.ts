/** Tests the deployment of images that are built on the nodes, and that no registry has. */

import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { apiSpec, ImageUser, QUICK, QUICK_DEPLOY } from "./image-user.js";
import { release, useRegistryCluster } from "./registry-bed.js";

const bed = useRegistryCluster(test, "li", { hosts: ["host1", "host2"] });

/** Gives a tag to a new image on the hosts, as `docker build` does. */
async function build(tag: string, version: string, hosts: readonly string[] = ["host1", "host2"]): Promise<void> {
  const archive = makeImage({ tags: [tag], ...release(version, { "/name": tag }) });
  for (const host of hosts) await bed().cluster.engines.of(host).load(archive);
}

test.serial("tsctl stack deploy deploys a rebuilt image, and says what it does", async (t) => {
  const user = new ImageUser(t, bed());
  const file = user.composeFile({ web: { image: "built:1", deploy: QUICK_DEPLOY } });
  await build("built:1", "v1");
  // As a service of an earlier release, this one has no record of its image.
  user.tsctl(`stack deploy -d --resolve-image never -c ${file} shop`);
  const tasks = await user.expect("shop_web", "v1");
  const unchanged = user.tsctl(`stack deploy -d -c ${file} shop`);
  t.regex(unchanged, /image built:1 cannot be resolved, so the local image is used \(id \w{12} on host1, host2\)[;\n]/);
  t.regex(unchanged, /nothing to change/);
  t.notRegex(unchanged, /digest/);
  t.deepEqual(await user.expect("shop_web", "v1"), tasks);

  await build("built:1", "v2");
  user.tsctl(`stack deploy -d -c ${file} shop`);
  await user.expect("shop_web", "v2");
  t.regex(user.tsctl(`stack deploy -d -c ${file} shop`), /nothing to change/);

  await build("built:1", "v3");
  for (const when of ["never", "changed"]) {
    t.regex(user.tsctl(`stack deploy -d --resolve-image ${when} -c ${file} shop`), /nothing to change/);
  }
  const { stdout } = bed().cluster.outcome(["stack", "diff", "-c", file, "shop"]);
  t.regex(stdout, /^update service shop_web: its tasks are replaced\n {2}image built:1: id \w{12} → id \w{12}\n$/);
  user.tsctl(`stack deploy -d -c ${file} shop`);
  await user.expect("shop_web", "v3");

  await bed().cluster.engines.load(makeImage({ tags: ["built:1"], config: { Cmd: ["/nowhere"] } }));
  const failed = bed().cluster.outcome(["stack", "deploy", "--rollback-on-failure", "-c", file, "shop"]);
  t.regex(oneLine(failed.stderr), /^tsctl: .* failed, and was rolled back; .* on host\d failed: exec: "\/nowhere"/m);
  await user.expect("shop_web", "v3");
});

test.serial("docker stack deploy deploys a rebuilt image, unless it is told not to resolve", async (t) => {
  const user = new ImageUser(t, bed());
  const file = user.composeFile({ web: { image: "docker:1", deploy: QUICK_DEPLOY } });
  await build("docker:1", "v1");
  await user.docker.docker(`stack deploy -d -c ${file} site`);
  const tasks = await user.expect("site_web", "v1");
  // docker prints the warnings of updates, and drops those of a stack's new services.
  t.regex(await user.docker.warnings(`stack deploy -d -c ${file} site`), /the local image is used/);
  await build("docker:1", "v2");
  await user.docker.docker(`stack deploy -d --resolve-image never -c ${file} site`);
  t.deepEqual(await user.expect("site_web", "v1"), tasks);
  await user.docker.docker(`stack deploy -d -c ${file} site`);
  await user.expect("site_web", "v2");
});

test.serial("restarts and rollbacks run the build of their revision", async (t) => {
  const user = new ImageUser(t, bed());
  await build("app:1", "v1");
  user.tsctl(`service create -d --name app ${QUICK} --image app:1`);
  await user.expect("app", "v1");
  await build("app:1", "v2");
  await user.crash("app");
  await user.expect("app", "v1");
  t.regex(user.tsctl("service plan --image app:1 app"), /0 unchanged, 1 replaced/);
  user.tsctl("service update -d --image app:1 app");
  await user.expect("app", "v2");
  t.regex(user.tsctl("service ps app"), /IMAGE.*\n.* app:1 \(id \w{12}\) /);
  user.tsctl("service rollback -d app");
  await user.expect("app", "v1");
  user.tsctl("service update -d --env-add BUILD=2 app");
  await user.expect("app", "v2");
});

test.serial("nodes that have different builds run their own, with a warning", async (t) => {
  const user = new ImageUser(t, bed());
  await build("own:1", "v1", ["host1"]);
  await build("own:1", "v2", ["host2"]);
  const { Warnings } = await user.create({ ...apiSpec("own", "own:1"), Mode: { Global: {} } as never });
  t.regex(Warnings!.join(), /differing local images are used \(id \w{12} on host\d; id \w{12} on host\d\)/);
  await user.expect("own", "v1", "v2");
});

test.serial("while the registry is off, a new service gets the release that a node has by digest", async (t) => {
  const { registry } = bed();
  const user = new ImageUser(t, bed());
  const image = registry.image("away:1");
  const digest = await registry.push("away:1", release("v1"));
  user.tsctl(`service create -d --name first --mode global --image ${image}`);
  await user.expect("first", "v1", "v1");
  await registry.stop();
  const { Warnings } = await user.create(apiSpec("second", image));
  t.true(Warnings![0]!.includes(`so digest ${digest.slice(0, 19)} from a node is used`), Warnings!.join());
  await user.expect("second", "v1");
});
