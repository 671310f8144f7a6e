/** Tests that a variable which is not set changes no running service, against a real manager. */

import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { execute } from "../../cli/run.js";
import { TestCluster } from "../../manager/test-cluster.js";
import { withOneLine } from "../../one-line.js";
import { temporaryDirectory } from "../../temporary-directory.js";

async function start(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, 0);
  const folder = temporaryDirectory(t);
  const stack = (words: string, text: string, env: Record<string, string> = {}, name = "shop") => {
    writeFileSync(join(folder, "compose.yaml"), text);
    const flags = ["--resolve-image", "never", "-c", join(folder, "compose.yaml")];
    return execute(["-s", cluster.socket, "stack", ...words.split(" "), ...flags, name], env);
  };
  const specs = () => cluster.manager.store.view((read) => read.all("service").map(({ spec }) => spec));
  return { folder, stack, specs };
}

const DEPLOY = "deploy --detach";
const DB = "services: { db: { image: db, environment: { PASSWORD: $PW } } }";
const REFUSAL =
  "the variable PW is not set, which would change env PASSWORD of service shop_db; " +
  "set it in the environment or in .env, or set PW= if an empty value is intended\n";

test("a teammate without .env changes nothing and builds nothing, unless the empty value is set", async (t) => {
  const { folder, stack, specs } = await start(t);
  writeFileSync(join(folder, ".env"), "PW=hunter2");
  t.is((await stack(DEPLOY, DB)).status, 0);
  rmSync(join(folder, ".env"));
  const before = specs();
  const refused = { status: 1, stdout: "", stderr: `tsctl: nothing was changed: ${REFUSAL}` };
  t.deepEqual(withOneLine(await stack(DEPLOY, DB)), refused);
  t.deepEqual(withOneLine(await stack(`${DEPLOY} --build`, DB.replace("db: {", "web: { build: . }, db: {"))), refused);
  const diff = await stack("diff", DB);
  t.is(diff.status, 0);
  t.true(oneLine(diff.stderr).startsWith(`tsctl: warning: a deployment would be refused: ${REFUSAL}`));
  t.deepEqual(specs(), before);
  t.is((await stack(DEPLOY, DB, { PW: "" })).status, 0);
  t.notDeepEqual(specs(), before);
});

test("a first deployment, an unchanged value and a default are not refused", async (t) => {
  const { stack } = await start(t);
  const file = (version: number, more = "") => `services:
  db:
    image: db:${version}
    environment: [PASSWORD=$PW, BARE, "LEVEL=\${PW:-${version}}", VERSION=${version}, ${more}]
    pre_start: [{ command: migrate ${version}, environment: [PASSWORD=$PW] }]
    deploy: { update_config: { order: $ORDER } }
  new${version}: { image: a, environment: [PASSWORD=$PW] }`;
  for (const text of [file(1), file(2, "NEW_BARE")]) {
    const { status, stderr } = await stack(DEPLOY, text);
    t.is(status, 0, stderr);
    t.regex(stderr, /warning: these variables are not set and default to an empty string: PW, ORDER/);
  }
});

test("the refusal names the field, wherever the variable stands", async (t) => {
  const { folder, stack } = await start(t);
  writeFileSync(join(folder, ".env"), "URL=postgres://app:$V@db");
  writeFileSync(join(folder, "bare.env"), "V");
  for (const [at, [field, value, keys, rest = ""]] of (
    [
      ["env V", "hunter2", "environment: [V]"],
      ["env V", "hunter2", "env_file: bare.env"],
      ["env URL", "hunter2", "environment: [URL]"],
      ["args", "hunter2", "command: serve --key=$V"],
      ["image", "-hunter2", "image: a:1$V"],
      ['label "key"', "hunter2", "deploy: { labels: [key=$V] }"],
      ['container label "key"', "hunter2", "labels: { key: $V }"],
      ['secret "key"', "hunter2", "secrets: [key]", "secrets: { key: { environment: URL } }"],
      ['config "page"', "hunter2", "configs: [page]", "configs: { page: { content: a$V } }"],
      ["mount /data", "hunter2", "volumes: [data:/data]", "volumes: { data: { name: data$V } }"],
      ['network "back"', "hunter2", "networks: [back]", "networks: { back: { name: back$V } }"],
      ["port 80/tcp", "8080", 'ports: ["$V:80"]'],
      ["resources limits cpus", "2.5", "deploy: { resources: { limits: { cpus: $V } } }"],
      ["update order", "start-first", "deploy: { update_config: { order: $V } }"],
      ["pre_start[0] env V", "hunter2", "pre_start: [{ command: migrate, environment: [V] }]"],
    ] as const
  ).entries()) {
    const text = `services: { web: { ${keys.startsWith("image") ? "" : "image: a, "}${keys} } }\n${rest}`;
    const first = await stack(DEPLOY, text, { V: value }, `s${at}`);
    t.is(first.status, 0, first.stderr);
    const { status, stderr } = await stack(DEPLOY, text, {}, `s${at}`);
    t.is(status, 1, keys);
    t.true(
      oneLine(stderr).includes(`the variable V is not set, which would change ${field} of service s${at}_web;`),
      stderr,
    );
    t.false(oneLine(stderr).includes(value), stderr);
  }
});
