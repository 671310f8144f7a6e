/**
 * Tests how `tsctl up` uses the variables that the cluster keeps, in checkouts with and without their private files.
 */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are variables of Compose files

import { chmodSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { ProjectVariablesService } from "../../src/api/generated/tswarm/v1/project_variables.js";
import { systemClock } from "../../src/async/clock.js";
import { openConnection } from "../../src/client/open-connection.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { containerOf } from "../../src/model/workload.js";
import { listVariables } from "../../src/operations/project-variables.js";
import { expectStatus } from "../cli/run.js";
import { WITHOUT_HEARTBEATS } from "../manager/manager-group.js";
import { TestCluster } from "../manager/test-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";

type Texts = Readonly<Record<string, string>>;

const VALUES = { TAG: "1", PASSWORD: "value-$one", TOKEN: "value-token" };
const DOTENV = "TAG=1\nPASSWORD='value-$one'\nTOKEN=value-token\n";
const SHOP = `name: shop
services:
  web: { image: "web:\${TAG:-dev}", environment: { URL: "db://\${PASSWORD:?}" }, secrets: [token] }
  worker: { image: worker, env_file: .env }
secrets: { token: { environment: TOKEN } }`;

async function start(t: ExecutionContext, files: Texts) {
  const cluster = await TestCluster.start(t, 1, { clock: systemClock, ...WITHOUT_HEARTBEATS });
  const { store } = cluster.manager;
  const connection = openConnection({ kind: "unix", path: cluster.socket }, { timeoutMs: 30_000 });
  t.teardown(() => connection.close());
  const folder = temporaryDirectory(t);
  const write = (texts: Texts): void => {
    for (const [name, text] of Object.entries(texts)) {
      writeFileSync(join(folder, name), text);
      chmodSync(join(folder, name), 0o640);
    }
  };
  write(files);
  const file = `-f ${folder}/compose.yaml`;
  const upLine = `up ${file} --resolve-image never --no-wait`;
  const run = (line: string, status = 0, env: Texts = {}) =>
    expectStatus(t, cluster.socket, line.trim().split(" "), status, env);
  const container = (name: string) => {
    const service = store.view((read) => read.all("service")).find(({ spec }) => spec?.annotations?.name === name);
    return containerOf(service!.spec!.task)!;
  };
  return {
    ...{ folder, file, write, run, container },
    up: (flags = "", status = 0, env: Texts = {}) => run(`${upLine} ${flags}`, status, env),
    remove: (name: string) => rmSync(join(folder, name)),
    change: (values: Texts, { project = "shop", removedNames = [] as string[] } = {}) =>
      connection.call(ProjectVariablesService.changeVariables, { project, values, removedNames, onlyAdds: false }),
    async namesWith(flag: "isPending" | "isOfImages") {
      const [list] = await listVariables(connection, "shop");
      return list!.variables.filter((one) => one[flag]).map(({ name }) => name);
    },
    readings: async () => (await run("events --until 0s")).match(/variables? [\w, ]+ of project shop read/g) ?? [],
    secretOf: (name: string) =>
      store.view((read) => read.get("secret", container(name).secrets[0]!.secretId))!.spec!.data.toString(),
    async pipeline() {
      await run(`cluster client-certificate --stack shop -o ${folder}/ci.pem ci`);
      const address = `127.0.0.1:${cluster.manager.remotePort}`;
      return (flags: string, status = 0, env: Texts = {}) =>
        expectStatus(t, address, `--certificate ${folder}/ci.pem ${upLine} ${flags}`.trim().split(" "), status, env);
    },
  };
}

test("a fresh clone deploys the stored values, and replaces no task if they are the same", async (t) => {
  const shop = await start(t, { "compose.yaml": SHOP, ".env": DOTENV });
  await shop.up();
  await shop.change(VALUES);
  t.regex(await shop.up(), /nothing to change/);
  shop.remove(".env");
  t.regex(await shop.up(), /nothing to change/);
  t.is((await shop.readings()).length, 2);
  await shop.run(`ps ${shop.file}`);
  t.notRegex(await shop.run(`config ${shop.file}`, 2), /value-/);
  t.is((await shop.readings()).length, 2);

  await shop.change({ PASSWORD: "value-two", TOKEN: "value-new" });
  await shop.up("web");
  await shop.up("--dry-run");
  t.deepEqual(await shop.namesWith("isPending"), ["PASSWORD", "TOKEN"]);
  await shop.up();
  t.deepEqual(await shop.namesWith("isPending"), []);
  t.like(shop.container("shop_web"), { image: "web:1", env: ["URL=db://value-two"] });
  t.is(shop.secretOf("shop_web"), "value-new");
  t.deepEqual(shop.container("shop_worker").env, ["PASSWORD=value-two", "TAG=1", "TOKEN=value-new"]);

  await shop.run(`down ${shop.file}`);
  await shop.up();
  t.is(shop.secretOf("shop_web"), "value-new");
});

test("env ls names the values that a rollback has taken from the tasks, until they are deployed again", async (t) => {
  const shop = await start(t, { "compose.yaml": SHOP });
  const named = async () => (await shop.run("env ls -p shop")).match(/^\w+(?= .*newer than the running release)/gm);
  const rollBack = (release: number) => shop.run(`stack rollback --to ${release} --restore-values --yes --detach shop`);
  await shop.change(VALUES);
  await shop.up();
  await shop.change({ PASSWORD: "value-two" });
  await shop.up();
  await rollBack(1);
  t.deepEqual(shop.container("shop_web").env, ["URL=db://value-$one"]);
  t.deepEqual(await named(), ["PASSWORD"]);
  await rollBack(2);
  t.is(await named(), null);
  await rollBack(3);
  t.deepEqual(await named(), ["PASSWORD"], "release 3 is the rollback to release 1");
  await shop.up();
  t.is(await named(), null);
});

test("a file that differs from the cluster is refused, and the shell wins", async (t) => {
  const shop = await start(t, { "compose.yaml": SHOP, ".env": DOTENV });
  await shop.up();
  await shop.change({ ...VALUES, PASSWORD: "value-two" });
  const refusal = await shop.up("", 1);
  t.regex(refusal, /^tsctl: \S*\.env differs from the value of PASSWORD that the cluster stores for project shop\n/);
  t.regex(refusal, /remove PASSWORD from .*env import -p shop --replace \S*\.env\n.*env set -p shop PASSWORD\n/s);
  t.notRegex(refusal, /value-/);
  // The worker would still read .env.
  t.regex(await shop.up("--env-file /dev/null", 1), /\.env differs from the value of PASSWORD that the cluster stores/);
  t.regex(await shop.run(`build ${shop.file}`, 1), /\.env differs from the value of PASSWORD that the cluster stores/);
  t.deepEqual(shop.container("shop_web").env, ["URL=db://value-$one"]);

  shop.write({ ".env": "LINK=x-${PASSWORD}" });
  const output = await shop.up("", 0, { PASSWORD: "value-shell", TOKEN: "value-shell", TAG: "1" });
  t.regex(output, /^the shell overrides the stored value of PASSWORD, TOKEN\n/m);
  t.regex(output, /\.env sets LINK, which the cluster does not store for the project shop\n/);
  t.deepEqual(shop.container("shop_web").env, ["URL=db://value-shell"]);
  t.deepEqual(await shop.namesWith("isPending"), ["PASSWORD", "TOKEN"]);
  await shop.up();
  t.deepEqual(shop.container("shop_worker").env.slice(0, 2), ["LINK=x-value-two", "PASSWORD=value-two"]);
});

test("a staging copy has its own variables, and does not take those of production's .env", async (t) => {
  const shop = await start(t, { "compose.yaml": SHOP, ".env": DOTENV });
  await shop.change(VALUES);
  await shop.change({ TAG: "2", PASSWORD: "staging", TOKEN: "staging" }, { project: "staging" });
  t.regex(
    await shop.up("-p staging", 1),
    /values of TAG, PASSWORD, TOKEN that the cluster stores for project staging.*-p staging.*another project.*env import -p PROJECT/s,
  );
  shop.remove(".env");
  await shop.up("-p staging");
  await shop.up();
  t.deepEqual([shop.secretOf("staging_web"), shop.secretOf("shop_web")], ["staging", "value-token"]);
  t.regex(await shop.up("-p third", 2), /needs the variable PASSWORD.*tsctl env set -p third PASSWORD$/ms);
});

test("a clone without .env does not drop the variables that nobody has stored", async (t) => {
  const file = (more: string) => `name: shop\nservices: { worker: { image: worker, env_file: .env, ${more} } }`;
  const shop = await start(t, { "compose.yaml": file("environment: [OWN=1]"), ".env": "A=1\nB=2\nC=3" });
  await shop.up();
  await shop.change({ A: "1", C: "3" });
  shop.remove(".env");
  const refusal =
    /service shop_worker would lose these environment variables: B; this checkout has no \.env file, and the cluster does not store their values; to store the values in the cluster, run "tsctl env import"/;
  t.regex(oneLine(await shop.up("", 1)), refusal);
  shop.write({ ".env": "B=2" });
  t.regex(await shop.up(), /nothing to change/);
  shop.remove(".env");
  shop.write({ "compose.yaml": file("") });
  await shop.change({}, { removedNames: ["C"] });
  t.regex(oneLine(await shop.up("", 1)), refusal);
  await shop.up("--accept-defaults");
  t.deepEqual(shop.container("shop_worker").env, ["A=1"]);
});

test("a pipeline gets the variables of images, and no others", async (t) => {
  const shop = await start(t, { "compose.yaml": SHOP, ".env": "LINK=x-${PASSWORD}" });
  await shop.change({ ...VALUES, NEW: "3" });
  await shop.up();
  t.deepEqual(await shop.namesWith("isOfImages"), ["TAG"]);
  shop.remove(".env");
  const pipeline = await shop.pipeline();
  await shop.change({ TAG: "2" });
  await pipeline("--images-only");
  t.is(shop.container("shop_web").image, "web:2");
  t.deepEqual((await shop.readings()).slice(1), ["variable TAG of project shop read"]);
  t.deepEqual(await shop.namesWith("isPending"), ["TAG"]);
  t.regex(
    await pipeline("", 1),
    /cannot read the variables that the cluster stores for project shop\n.*add --images-only/s,
  );

  shop.write({ "compose.yaml": SHOP.replace("TAG:-", "NEW:-") });
  t.regex(
    await pipeline("--images-only", 1),
    /your client certificate cannot read the variable NEW, which the cluster stores\n/,
  );
  t.regex(await pipeline("--images-only", 0, { NEW: "4" }), /shop_web updated/);
  await shop.up("--images-only");
  t.is(shop.container("shop_web").image, "web:3");
  t.is((await shop.readings()).at(-1), "variables NEW, TAG of project shop read");
});

test("docker build gets its arguments and secrets, and no other stored value", async (t) => {
  const shop = await start(t, {
    "compose.yaml": `name: shop
services: { web: { build: { context: ., args: [TAG], secrets: [token] }, env_file: .env } }
secrets: { token: { environment: TOKEN } }`,
    Dockerfile: "FROM scratch",
  });
  const record = join(shop.folder, "record");
  shop.write({
    docker: `#!/bin/sh\n[ "$2" = --help ] || [ "$1" = version ] && exit\n{ echo "$@"; env; } >${record}\nexit 1\n`,
  });
  chmodSync(join(shop.folder, "docker"), 0o755);
  await shop.change({ ...VALUES, LD_PRELOAD: "value-library" });
  t.regex(await shop.run(`build ${shop.file}`, 1, { PATH: `${shop.folder}:/usr/bin:/bin` }), /build of web failed/);
  const seen = readFileSync(record, "utf8");
  t.regex(seen, / --build-arg=TAG=1 /);
  t.deepEqual(seen.match(/.*value-.*/g), ["TSWARM_BUILD_SECRET_0=value-token"]);
});

test("a stored variable does not choose the files", async (t) => {
  const part = (image: string) => `services: { web: { image: ${image} } }`;
  const shop = await start(t, {
    "compose.yaml": 'name: shop\ninclude: ["${PART:-a}.yaml"]',
    "a.yaml": part("a"),
    "b.yaml": part("b"),
  });
  await shop.change({ PART: "b", OTHER: "1" });
  t.regex(
    oneLine(await shop.up("", 1)),
    /include or extends uses the variable PART, which is stored in the cluster; such a path cannot use stored variables; set PART in \.env or in the shell/,
  );
  await shop.up("", 0, { PART: "b" });
  t.regex(shop.container("shop_web").image, /^b/);
});

test("a secret whose file is absent keeps its deployed content", async (t) => {
  const file = (image: string) => `name: shop
services:
  web: { image: "${image}", secrets: [key] }
  db: { image: db, secrets: [empty] }
secrets: { key: { file: key.txt }, empty: { file: empty.txt }, unused: { file: unused.txt } }`;
  const shop = await start(t, { "compose.yaml": file("web:1"), "empty.txt": "" });
  t.regex(await shop.up("", 2), /secrets\.key\.file: cannot read key\.txt: no such file or directory\n$/);
  for (const content of ["old", "new"]) {
    shop.write({ "key.txt": content });
    await shop.up();
  }
  shop.remove("key.txt");
  shop.remove("empty.txt");
  const output = await shop.up("--remove-orphans");
  t.regex(
    output,
    /^secret key keeps the content that is already in the cluster, because its file key\.txt does not exist here\n.*nothing to change/ms,
  );
  t.notRegex(output, /unused/);
  shop.write({ "compose.yaml": file("web:2") });
  t.regex(await shop.up("--dry-run"), /secret key keeps the content that is already in the cluster/);
  await shop.up();
  t.deepEqual([shop.container("shop_web").image, shop.secretOf("shop_web")], ["web:2", "new"]);
  t.regex(await shop.up("-p staging", 2), /cannot read key\.txt/);
  await shop.run(`down ${shop.file}`);
  await shop.up();
  t.is(shop.secretOf("shop_web"), "new");
  await shop.run("stack rm shop");
  t.regex(await shop.up("", 2), /cannot read key\.txt/);
});
