/** Pre-start steps in real containers, through tsctl, a Compose file and docker. */

import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { release, useRegistryCluster } from "./registry-bed.js";

const bed = useRegistryCluster(test, "ps", { hosts: ["host1", "host2"] });

/** The migration of a version appends that version to a file in the volume. */
const migrating = (version: string, status = 0) =>
  release(version, { "/migrate": `echo migrating ${version}; echo ${version} >>/data/schema; exit ${status}\n` });

function tasksOf(service: string): string {
  return bed().cluster.control(["service", "ps", service, "--filter", "desired-state=running", "--quiet"]);
}

function inTask(service: string, ...command: readonly string[]): string {
  return bed().cluster.control(["exec", tasksOf(service).trim(), ...command]);
}

test.serial(
  "a step migrates the volume before each new image runs, and a failed one leaves the old task alone",
  async (t) => {
    const { cluster, registry } = bed();
    const image = registry.image("shop:latest");
    await registry.push("shop:latest", migrating("v1"));
    const flags = ["--mount", "src={{.Service.Name}}-data,dst=/data", "--pre-start", "sh /migrate"];
    cluster.control(["service", "create", "--name", "web", ...flags, "--image", image]);
    t.is(inTask("web", "cat", "/data/schema"), "v1\n");

    await registry.push("shop:latest", migrating("v2", 3));
    const before = tasksOf("web");
    const failed = cluster.outcome(["service", "update", "--image", image, "web"]);
    t.is(failed.status, 1);
    t.regex(failed.stderr, /pre-start step 1 of 1 failed: [^\n]*3.* tsctl service logs web-pre-start$/ms);
    t.regex(cluster.control(["service", "logs", "web-pre-start"]), /migrating v2/);
    t.is(tasksOf("web"), before);

    await registry.push("shop:latest", migrating("v3"));
    cluster.control(["service", "update", "--image", image, "web"]);
    t.is(inTask("web", "cat", "/www/index.html", "/data/schema"), "v3\nv1\nv2\nv3\n");
    cluster.control(["service", "rollback", "web"]);
    t.is(inTask("web", "cat", "/www/index.html", "/data/schema"), "v1\nv1\nv2\nv3\n");

    cluster.control(["service", "rm", "web"]);
    t.is(cluster.control(["service", "ls", "--quiet"]), "");
  },
);

test.serial("a stack's step reaches the service it depends on, and a second deployment retries it", async (t) => {
  const { cluster, registry } = bed();
  await registry.push("site:1", release("site"));
  const file = join(cluster.directory, "compose.yaml");
  writeFileSync(
    file,
    `services:
  db:
    image: ${registry.image("site:1")}
  web:
    image: ${registry.image("site:1")}
    depends_on: [db]
    deploy: { replicas: 2 }
    pre_start:
      - command: wget -qO- http://db/ready
`,
  );
  const failed = cluster.outcome(["stack", "deploy", "-c", file, "site"]);
  t.is(failed.status, 1);
  t.regex(failed.stderr, /The log of site_web-pre-start.*\n.*404 Not Found/);
  t.is(tasksOf("site_web"), "");
  t.regex(cluster.outcome(["stack", "diff", "-c", file, "site"]).stdout, /its pre-start step is retried/);

  inTask("site_db", "touch", "/www/ready");
  cluster.control(["stack", "deploy", "-c", file, "site"]);
  t.is(cluster.runningTasks("site_web"), 2);
  cluster.control(["stack", "rm", "site"]);
  t.is(cluster.control(["service", "ls", "--quiet"]), "");
});

test.serial("docker waits for the steps of the label, and fails with them", async (t) => {
  const { registry } = bed();
  await registry.push("tool:1", release("tool"));
  const docker = (...words: readonly string[]) =>
    spawnSync("docker", words, { env: bed().dockerEnvironment(), encoding: "utf8", timeout: 120_000 });
  const created = docker(
    "service",
    "create",
    "--name",
    "tool",
    "--label",
    "tswarm.pre-start=sleep 2",
    registry.image("tool:1"),
  );
  t.is(created.status, 0, created.stderr);
  t.is(bed().cluster.runningTasks("tool"), 1);
  t.regex(docker("service", "ls").stdout, /tool-pre-start +replicated job +0\/1 \(1\/1 completed\)/);
  const failed = docker("service", "update", "--label-add", "tswarm.pre-start=false", "--env-add", "A=1", "tool");
  t.is(failed.status, 1);
  t.regex(failed.stdout + failed.stderr, /update paused because pre-start step 1 of 1 failed/);
});
