/** Tests forgotten Compose files, and edits that a restart does not apply, against a real manager. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are variables of Compose files

import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { DeployedFile } from "../../src/api/generated/tswarm/v1/checkout.js";
import { systemClock } from "../../src/async/clock.js";
import { commandWithFiles } from "../../src/cli/checkout/command-line.js";
import { findProject } from "../../src/cli/up/project.js";
import { replicaOf, volumesBesideFirst } from "../../src/model/volumes/replica-volumes.js";
import { formerFiles, recordedFolder, recordedPath } from "../../src/stacks/checkout/former-files.js";
import { expectStatus } from "../cli/run.js";
import { serveVolumes } from "../cli/serve-volumes.js";
import { WITHOUT_HEARTBEATS } from "../manager/manager-group.js";
import { TestCluster } from "../manager/test-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";

const IMAGE = `image: registry.test/app@sha256:${"a".repeat(64)}`;
const BASE = `name: shop\nservices: { db: { ${IMAGE}, environment: [PW=dev] }, web: { ${IMAGE} } }`;
const PROD = "services: { db: { environment: [PW=hunter2] } }";
const BOTH = "-f ./compose.yaml -f ./prod.yaml";

function checkout(t: ExecutionContext, files: Readonly<Record<string, string>>) {
  const folder = temporaryDirectory(t);
  const write = (name: string, text: string) => {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  };
  for (const [name, text] of Object.entries(files)) write(name, text);
  return { folder, write };
}

async function start(t: ExecutionContext, files: Readonly<Record<string, string>>) {
  const cluster = await TestCluster.start(t, 1, { clock: systemClock, ...WITHOUT_HEARTBEATS });
  serveVolumes(t, cluster, new Set());
  const { folder, write } = checkout(t, { "compose.yaml": BASE, ...files });
  const tsctl = (line: string, status = 0, env = {}, where = folder) => {
    const words = line.replace(/^up/, "up --no-wait").replaceAll("./", `${where}/`).split(" ");
    return expectStatus(t, cluster.socket, ["--project-directory", where, ...words], status, env);
  };
  const specs = () => cluster.manager.store.view((read) => read.all("service").map(({ spec }) => spec));
  return { folder, write, tsctl, specs };
}

test("a forgotten file is refused, also by run and after down, until it is given up", async (t) => {
  const { tsctl, folder } = await start(t, { "prod.yaml": PROD, "compose.override.yaml": "services: {}" });
  await tsctl(`up ${BOTH}`);
  const refusal = await tsctl("up", 1);
  t.log(refusal);
  t.regex(refusal, /^tsctl: the last "tsctl up" read \S+prod.yaml, but this command leaves that file out\n/);
  t.regex(refusal, /service shop_db would change: env PW\.\n.* up -f \S+compose.yaml -f \S+prod.yaml --no-wait\n$/s);
  t.notRegex(refusal, /hunter2|override/);
  await tsctl("up --dry-run", 1);
  t.regex(await tsctl("run db ls -f", 1), / run -f \S+ -f \S+prod.yaml db ls -f\n$/);
  await tsctl("up --images-only");
  await tsctl("up web");
  await tsctl("up --accept-defaults web");
  await tsctl("down");
  await tsctl("up", 1);
  await tsctl("up", 0, { COMPOSE_FILE: `${folder}/compose.yaml:${folder}/prod.yaml` });
  await tsctl("up --accept-defaults");
  t.regex(await tsctl("up --strict"), /nothing to change/);
});

test("the default override file counts, whether another checkout has the file or not", async (t) => {
  const files = { "compose.yaml": BASE, "compose.override.yaml": PROD };
  const { tsctl } = await start(t, files);
  await tsctl("up");
  const { folder } = checkout(t, files);
  t.regex(await tsctl("up -f ./compose.yaml", 1, {}, folder), /read \S+compose.override.yaml/);
  rmSync(join(folder, "compose.override.yaml"));
  t.regex(await tsctl("up", 1, {}, folder), /override.yaml, which this checkout does not have/);
});

for (const [title, prod, flags, wanted] of [
  ["a service, which stays", `services: { backup: { ${IMAGE} } }`, "", undefined],
  ["a service, which is pruned", `services: { backup: { ${IMAGE} } }`, " --remove-orphans", /backup would not run/],
  ["a profile for a service", "services: { web: { profiles: [debug] } }", "", /shop_web would be deployed/],
  [
    "an internal network",
    "networks: { default: { internal: true } }",
    "",
    /shop_web would change: network shop_default/,
  ],
  [
    "a variable that is missing too",
    "services: { db: { user: '${WHO:?}' } }",
    "",
    /To continue with that file, first fix this error:\n {4}.*WHO/,
  ],
  ["nothing", "services: {}", "", undefined],
] as const) {
  test(`a forgotten file that has ${title} is ${wanted ? "refused" : "accepted"}`, async (t) => {
    const { tsctl } = await start(t, { "prod.yaml": prod });
    await tsctl(`up ${BOTH}`, 0, { WHO: "1" });
    t.regex(await tsctl(`up${flags}`, wanted ? 1 : 0), wanted ?? /^/);
    await tsctl("down");
    await tsctl("up", title === "nothing" ? 0 : 1);
  });
}

test("files in a folder below are found from the top", (t) => {
  const { folder: directory } = checkout(t, { "compose.yaml": BASE, "deploy/prod.yaml": BASE });
  const deployed = findProject({ directory, env: {}, files: ["deploy/prod.yaml"] })!;
  const file = DeployedFile.fromPartial({ path: recordedPath(deployed, "deploy/prod.yaml") });
  const recorded = { files: [file], folder: recordedFolder(deployed) };
  t.deepEqual(formerFiles(findProject({ directory, env: {} })!, recorded).lacking, ["deploy/prod.yaml"]);
});

test("the command keeps all that was typed but the files", (t) => {
  const typed = ["-p", "up", "--file=a", "up", "-fb", "-m", "new look", "--file", "c", "web"];
  t.is(commandWithFiles(typed, "up", ["a", "b", "c"], ["x y"]), "tsctl -p up up -f 'x y' -m 'new look' web");
});

test("restart and start refuse to leave out the edited files of their services, by the files of the last up", async (t) => {
  const prod = `
services: { web: { volumes: ["./users:/users:ro", "./conf:/conf:ro"], secrets: [key], configs: [site] } }
secrets: { key: { file: key } }
configs: { site: { file: site } }`;
  const { tsctl, write, folder, specs } = await start(t, {
    "prod.yaml": prod,
    users: "a",
    "conf/a": "a",
    key: "a",
    site: "a",
  });
  await tsctl(`up ${BOTH}`);
  t.notRegex(await tsctl("restart -d"), /warning/);
  write("users", "b");
  const before = specs();
  t.regex(
    await tsctl("restart -d", 1),
    /^tsctl: restart would leave out your changes to \.\/users\n.*To apply your files: +tsctl up -f \S+ -f \S+prod.yaml --project-directory \S+\n.*deployed files: +tsctl restart -f .* -p shop\n$/s,
  );
  t.deepEqual(specs(), before);
  t.regex(await tsctl("restart -d -p shop web"), /warning: web does not have your local changes to \.\/users/);
  t.notDeepEqual(specs(), before);
  t.notRegex(await tsctl("restart -d db"), /warning/);
  write("users", "a");
  for (const name of ["conf/new", "key", "site"]) write(name, "b");
  t.regex(await tsctl("start -d"), /nothing to start/);
  await tsctl("stop web");
  t.regex(await tsctl("start -d", 1), /start would leave out your changes to \.\/conf, \.\/key(,| and) \.\/site/);
  await tsctl(`up ${BOTH}`);
  rmSync(join(folder, "key"));
  t.notRegex(await tsctl("restart -d"), /warning/);
});

test("files in another order are refused if that changes a service", async (t) => {
  const { tsctl } = await start(t, { "prod.yaml": PROD, "more.yaml": "services: {}" });
  await tsctl(`up ${BOTH} -f ./more.yaml`);
  await tsctl("up -f ./more.yaml -f ./compose.yaml -f ./prod.yaml");
  const swapped = "-f ./more.yaml -f ./prod.yaml -f ./compose.yaml";
  t.regex(
    await tsctl(`up ${swapped}`, 1),
    /in a different order than this command does\n.*env PW.*compose.yaml -f \S+prod.yaml --no-wait\n$/s,
  );
  await tsctl(`up --accept-defaults ${swapped}`);
  t.regex(await tsctl(`up ${swapped}`), /nothing to change/);
});

test("up --scale gives a further replica an anonymous volume of its own", async (t) => {
  const fileWith = (keys: string) => `name: shop\nservices: { db: { ${IMAGE}, volumes: [/data], ${keys} } }`;
  const { tsctl, write, specs } = await start(t, { "compose.yaml": fileWith("") });
  await tsctl("up --scale db=1");
  await tsctl("up --scale db=2");
  t.deepEqual(volumesBesideFirst(replicaOf(specs()[0]), 2), { "/data": "shop_db.2--data" });
  write("compose.yaml", fileWith("scale: 2"));
  await tsctl("up --scale db=3");
});
