/** Tests container services against a real registry on this host. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import type { ContainerSpec, ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { readWorkload } from "../../src/model/workload.js";
import { PASSWORD, RegistryBed, USER } from "../operations/image/registry-bed.js";
import { taskOf } from "./fixtures.js";
import { start } from "./run.js";
import { type Context, test } from "./shop.js";

const AMD64 = { os: "linux", architecture: "amd64" };
const ARM64 = { os: "linux", architecture: "arm64" };
/** An environment in which tsctl finds no Docker Engine. */
const ENV = { DOCKER_HOST: "unix:///nonexistent/docker.sock", DOCKER_CONFIG: "/nonexistent" };

const run = (t: ExecutionContext<Context>, env: Readonly<Record<string, string>>, ...args: string[]) =>
  start(["--timeout", "5m", "service", ...args], { SWARM_SOCKET: t.context.peer.socket, ...ENV, ...env }).outcome;

/** Returns the spec that the manager received for the newest service. */
function newest({ context }: ExecutionContext<Context>): ServiceSpec & { readonly container: ContainerSpec } {
  const spec = context.peer.services.at(-1)!.spec!;
  if (spec.task?.runtime?.$case !== "container") throw new Error("it runs no container");
  return { ...spec, container: spec.task.runtime.value };
}

test("an image is pinned by its digest and goes where it can run, at create and at update", async (t) => {
  const registry = await RegistryBed.start();
  t.teardown(() => registry.stop());
  const image = `${registry.address}/team/app`;
  const first = await registry.push("team/app", "1", [AMD64]);
  const second = await registry.push("team/app", "2", [AMD64, ARM64]);
  const flags = ["--name", "app", "--detach=true", "--tty=false", "-p", "80:80"];
  t.like(await run(t, {}, "create", ...flags, "--image", `${image}:1`, "--", "-v"), { status: 0, stderr: "" });
  t.like(newest(t).container, { image: `${image}:1@${first}`, args: ["-v"], tty: false });
  t.deepEqual(newest(t).task?.placement?.platforms, [AMD64]);
  t.like(await run(t, {}, "update", "-d", "app", "--image", `${image}:2`), { status: 0, stderr: "" });
  t.is(newest(t).container.image, `${image}:2@${second}`);
  t.deepEqual(newest(t).task?.placement?.platforms, [AMD64, ARM64]);
  const refused = await run(t, {}, "update", "-d", "app", "--platform", "linux/s390x");
  t.like(refused, { status: 1, stdout: "" });
  t.regex(refused.stderr, /is not available for linux\/s390x, only for linux\/amd64, linux\/arm64\n$/);
  t.like(await run(t, {}, "update", "-d", "app", "--image", `${image}:1`, "--no-resolve-image"), {
    status: 0,
    stderr: "",
  });
  t.is(newest(t).container.image, `${image}:1`);
  t.deepEqual(newest(t).task?.placement?.platforms, [], "those of the other image do not count for it");

  const { stdout } = await run(t, {}, "inspect", "app");
  t.regex(stdout, new RegExp(`Runtime: +container\\n +Image: +${image}:1\\n +Command: +-v\\n`));
});

test("docker login credentials go to the registry, and to nodes only with --with-registry-auth", async (t) => {
  const registry = await RegistryBed.start("password");
  const folder = mkdtempSync(join(tmpdir(), "tswarm-docker-config-"));
  t.teardown(() => {
    registry.stop();
    rmSync(folder, { recursive: true });
  });
  const digest = await registry.push("app", "latest", [AMD64]);
  const auths = { [registry.address]: { auth: btoa(`${USER}:${PASSWORD}`) } };
  writeFileSync(join(folder, "config.json"), JSON.stringify({ auths }));
  const env = { DOCKER_CONFIG: folder };
  const create = ["create", "-d", "--image", `${registry.address}/app`];
  t.like(await run(t, env, ...create, "--name", "a"), { status: 0, stderr: "" });
  t.like(newest(t).container, { image: `${registry.address}/app:latest@${digest}`, pullOptions: undefined });
  t.like(await run(t, env, ...create, "--name", "b", "--with-registry-auth"), { status: 0, stderr: "" });
  const auth = newest(t).container.pullOptions!.registryAuth;
  t.like(JSON.parse(Buffer.from(auth, "base64url").toString()), { username: USER, password: PASSWORD });
  for (const format of ["table", "json"]) {
    const { status, stdout } = await run(t, env, "inspect", "b", "--format", format);
    t.is(status, 0);
    t.false(stdout.includes(auth), "a password is not shown");
  }
  t.like(await run(t, env, "update", "-d", "a", "--with-registry-auth"), { status: 0, stderr: "" });
  const updated = t.context.peer.services.find((service) => service.spec?.annotations?.name === "a")!.spec!.task!;
  t.deepEqual(updated.placement?.platforms, [AMD64], "credentials alone change nothing else");
  t.like(updated.runtime?.value, {
    image: `${registry.address}/app:latest@${digest}`,
    pullOptions: { registryAuth: auth },
  });
  const stranger = await run(t, {}, ...create, "--name", "c", "--with-registry-auth");
  t.is(stranger.status, 0);
  t.regex(oneLine(stranger.stderr), /^tsctl: warning: no credentials found for 127\.0\.0\.1:\d+; run "docker login /);
  t.regex(stranger.stderr, /\(127\.0\.0\.1:\d+: authentication required\)\n$/);
});

test("an image's VOLUME that no mount covers is warned of when the image is new, or loses its mount", async (t) => {
  const registry = await RegistryBed.start();
  t.teardown(() => registry.stop());
  const image = `${registry.address}/db`;
  await registry.push("db", "1", [AMD64, ARM64], { Volumes: { "/var/lib/db/data/": {} } });
  await registry.push("db", "2", [AMD64], { Volumes: { "/var/lib/db/data": {}, "/logs": {} } });
  const warnings = async (line: string) => {
    const { status, stderr } = await run(t, {}, ...line.split(" "));
    t.is(status, 0, stderr);
    return [...stderr.matchAll(/declares VOLUME (.*)/g)].map(([, text]) => text);
  };
  t.deepEqual(await warnings(`create -d --name db --mount source=db,target=/var/lib/db --image ${image}:1`), [
    "/var/lib/db/data, which the mount at /var/lib/db does not cover",
  ]);
  t.deepEqual(await warnings(`update -d db --mount-add source=rows,target=/var/lib/db/data --image ${image}:2`), [
    "/logs, which no mount covers",
  ]);
  t.deepEqual(await warnings("update -d db --mount-rm /var/lib/db"), []);
  t.deepEqual(await warnings("update -d db --mount-rm /var/lib/db/data"), ["/var/lib/db/data, which no mount covers"]);
  const misplaced = await run(t, {}, "update", "-d", "db", "--container-label-add", "tswarm.at-most-one=true");
  t.regex(misplaced.stderr, /tswarm.at-most-one has no effect on a container/);
});

test("an unreachable registry causes Docker's warning", async (t) => {
  const { status, stderr } = await run(t, {}, "create", "-d", "--name", "a", "--image", "127.0.0.1:1/app");
  t.is(status, 0);
  t.is(
    stderr,
    "image 127.0.0.1:1/app:latest could not be accessed on a registry to record\n" +
      "its digest. Each node will access 127.0.0.1:1/app:latest independently,\n" +
      "possibly leading to different nodes running different\nversions of the image.\n" +
      "(connect ECONNREFUSED 127.0.0.1:1)\n",
  );
  t.is(newest(t).container.image, "127.0.0.1:1/app:latest");
});

const CREATED: readonly (readonly [line: string, image: string, args: string])[] = [
  ["busybox rm /file", "busybox:latest", "rm /file"],
  ["nginx:1.27", "nginx:1.27", ""],
  ["redis:7 --save 1 --replicas 2 -d", "redis:7", "--save 1 --replicas 2 -d"],
  ["busybox -- rm /file", "busybox:latest", "-- rm /file"],
  ["--health-cmd -- busybox rm /file", "busybox:latest", "rm /file"],
  ["--image alpine:3 busybox rm /file", "alpine:3", "busybox rm /file"],
  ["--image alpine:3 -- -v", "alpine:3", "-v"],
  ["--runtime container -- busybox:1 rm", "busybox:1", "rm"],
];
for (const [line, image, args] of CREATED) {
  test(`service create ${line} runs the image ${image}`, async (t) => {
    t.like(await run(t, {}, ..."create -d --name a --no-resolve-image".split(" "), ...line.split(" ")), { status: 0 });
    const { container } = newest(t);
    t.deepEqual([container.image, container.args.join(" ")], [image, args]);
  });
}

for (const line of ["-- busybox rm /file", "--runtime process busybox rm /file"]) {
  test(`service create ${line} runs a program of the host`, async (t) => {
    t.like(await run(t, {}, "create", "-d", "--name", "a", ...line.split(" ")), { status: 0 });
    t.like(readWorkload(t.context.peer.services.at(-1)!.spec!.task), {
      kind: "process",
      spec: { command: ["busybox", "rm", "/file"] },
    });
  });
}

const MISPLACED: readonly (readonly [line: string, message: RegExp])[] = [
  ["create -p 80:80 -- nginx:1.27 -v", /^tsctl: nginx:1.27 looks like an image, .* create -p 80:80 nginx:1.27 -v\n$/s],
  ["create -d /bin/rm /file", /^tsctl: \/bin\/rm is a path, not an image.* create -d -- \/bin\/rm \/file\n$/s],
  ["update web busybox rm /file", /^tsctl: unexpected argument busybox .*--image busybox/s],
  ["update web --force api -- -v", /^tsctl: unexpected argument api /],
  ["plan web nginx", /^tsctl: unexpected argument nginx /],
];
for (const [line, message] of MISPLACED) {
  test(`service ${line} is rejected, and says what to type`, async (t) => {
    const { status, stderr } = await run(t, {}, ...line.split(" "));
    t.is(status, 2);
    t.regex(stderr, message);
    t.deepEqual(t.context.peer.calls, []);
  });
}

test("lists show images shortly, and which task runs which while they differ", async (t) => {
  const { peer } = t.context;
  const digest = (letter: string) => `sha256:${letter.repeat(64)}`;
  await run(t, {}, "create", "-d", "--name", "app", "--no-resolve-image", "--image", `nginx:1.27@${digest("a")}`);
  const service = peer.services.at(-1)!;
  const running = (slot: number, image: string) => {
    const runtime = { $case: "container", value: { ...newest(t).container, image } } as const;
    return { ...taskOf(service, slot), spec: { ...service.spec!.task!, runtime } };
  };
  peer.tasks = () => [running(1, `nginx:1.27@${digest("a")}`), running(2, `nginx:1.27@${digest("a")}`)];
  const table = async (...args: string[]) => (await run(t, {}, ...args)).stdout;
  t.regex(await table("ls"), /nginx:1\.27@sha256:a{12}\s/);
  t.true((await table("ls", "--no-trunc")).includes(digest("a")));
  t.false((await table("ps", "app")).includes("IMAGE"));
  peer.tasks = () => [running(1, `nginx:1.27@${digest("a")}`), running(2, `nginx:1.28@${digest("b")}`)];
  t.regex(
    await table("ps", "app"),
    /NAME +IMAGE +NODE[^\n]*\n[^\n]* app\.1 +nginx:1\.27 {3}[^\n]*\n[^\n]* app\.2 +nginx:1\.28 {3}/,
  );
  peer.tasks = () => [running(1, `nginx:1.27@${digest("a")}`), running(2, `nginx:1.27@${digest("b")}`)];
  t.regex(await table("ps", "app"), /app\.1 +nginx:1\.27@sha256:a{12} {3}/);
});
