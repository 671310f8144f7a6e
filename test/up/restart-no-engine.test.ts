/** With a real engine: what `restart: "no"` prevents, and that `service create IMAGE ARG…` leaves the host's files alone. */
import { execFileSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { running, tasks } from "../cluster/with-cluster.js";

let cluster: Cluster;

test.before(async (t) => {
  t.timeout(300_000);
  cluster = await Cluster.start({
    tag: `rn${process.pid % 10_000}`,
    hosts: ["host1"],
    engines: {},
    timeoutMs: 120_000,
  });
  await cluster.engines.load(makeImage({ tags: ["busybox:latest"] }));
});

test.after.always(() => cluster?.remove());

test.serial("service create busybox rm FILE removes the file in a container, and not on the host", async (t) => {
  t.timeout(300_000);
  const file = join(cluster.directory, "precious");
  writeFileSync(file, "");
  const create = "service create --name rm --mode replicated-job --no-resolve-image --pull never busybox rm -f";
  await cluster.controlMeanwhile([...create.split(" "), file]);
  t.true(existsSync(file));
});

test.serial('under restart: "no" a task returns after docker stop, but not after its own exit', async (t) => {
  t.timeout(300_000);
  const file = join(cluster.directory, "compose.yaml");
  const script = "trap 'exit 3' TERM; until rm /crash 2>/dev/null; do sleep 0.1; done; exit 3";
  const worker = { image: "busybox", pull_policy: "never", restart: "no", command: ["sh", "-c", script] };
  writeFileSync(file, JSON.stringify({ services: { worker } }));
  await cluster.controlMeanwhile(["up", "--verify", "0s", "--resolve-image", "never", "-f", file, "-p", "shop"]);
  const [first] = running(cluster, "shop_worker");

  execFileSync("docker", ["stop", `shop_worker.1.${first!.id}`], { env: cluster.engines.clientEnvironment("host1") });
  await cluster.until("another task runs", () => running(cluster, "shop_worker").some(({ id }) => id !== first!.id));

  // The task may end before the command has reported its own exit.
  cluster.outcome(["exec", "shop_worker.1", "touch", "/crash"]);
  await cluster.until("the slot is given up", () =>
    cluster.control(["service", "ps", "--no-trunc", "shop_worker"]).includes('restart: "no"'),
  );
  t.is(tasks(cluster, "shop_worker").length, 2);
});
