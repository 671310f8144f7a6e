/** Tests deployments from a registry whose password changes. */
import test from "ava";
import { askEngine } from "../../scripts/fabric/engine-api.js";
import { ImageUser, QUICK } from "./image-user.js";
import { release, useRegistryCluster } from "./registry-bed.js";

const bed = useRegistryCluster(test, "rp", { hosts: ["host1"], registry: { password: "first secret" } });

test.serial("a rollback after a refresh restores the image, and pulls it with the new password", async (t) => {
  const { cluster, registry } = bed();
  const user = new ImageUser(t, bed());
  const digest = await registry.push("app:1", release("v1"));
  await registry.push("app:2", release("v2"));
  bed().logIn("first secret");
  user.tsctl(`service create -d --name app ${QUICK} --with-registry-auth --image ${registry.image("app:1")}`);
  await user.expect("app", "v1");
  user.tsctl(`service update -d --image ${registry.image("app:2")} app`);
  const tasks = await user.expect("app", "v2");
  await askEngine(cluster.engines.of("host1").socket, "DELETE", `/images/${registry.image("app")}@${digest}?force=1`);

  registry.setPassword("second secret");
  bed().logIn("second secret");
  await user.docker.docker("service update -d --with-registry-auth app");
  t.deepEqual(await user.expect("app", "v2"), tasks);
  const pulls = () => registry.requests().filter((one) => one.endsWith(`/manifests/${digest} 200`)).length;
  const before = pulls();
  user.tsctl("service rollback -d app");
  await user.expect("app", "v1");
  t.true(pulls() > before);

  await registry.push("app:2", release("v3"));
  t.like(await user.force("app", registry.image("app:2")), { Warnings: null }, "the stored password resolves tags");
  await user.expect("app", "v3");
});

test.serial("a registry that refuses the login has not denied the tag", async (t) => {
  const { registry } = bed();
  const user = new ImageUser(t, bed());
  const { status, Warnings } = await user.create({
    Name: "private",
    TaskTemplate: { ContainerSpec: { Image: registry.image("private:1") } },
  });
  t.is(status, 201);
  t.regex(Warnings!.join(), /cannot be resolved, so each node pulls the tag independently \(no node has it\); /);
});
