/** Tests `tsctl up --images-only` with a limited certificate, in a checkout without the project's private files. */
import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { systemClock } from "../../src/async/clock.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { containerOf } from "../../src/model/workload.js";
import { expectStatus } from "../cli/run.js";
import { WITHOUT_HEARTBEATS } from "../manager/manager-group.js";
import { TestCluster } from "../manager/test-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";

const PRIVATE = { ".env": "PASSWORD=secret\n", "key.txt": "key", "web.env": "A=1\n" };

function composeFile(tag: string, more = ""): string {
  return `name: shop
services:
  web:
    image: web:${tag}
    environment: ["PASSWORD=\${PASSWORD:?}"]
    env_file: web.env
    secrets: [key]
    depends_on: [db]
  db: { image: "db:${tag}", volumes: [data:/data] }
  ${more}
volumes: { data: }
secrets: { key: { file: key.txt } }`;
}

async function start(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, 1, { clock: systemClock, ...WITHOUT_HEARTBEATS });
  const folder = temporaryDirectory(t);
  const write = (files: Readonly<Record<string, string>>) => {
    for (const [name, text] of Object.entries(files)) {
      writeFileSync(join(folder, name), text);
      // A secret keeps its file's mode, and another test's manager changes the umask while it starts.
      chmodSync(join(folder, name), 0o644);
    }
  };
  const up = `up -f ${folder}/compose.yaml --resolve-image never --no-wait`;
  const admin = (line: string, status = 0, env = {}) => expectStatus(t, cluster.socket, line.split(" "), status, env);
  write({ ...PRIVATE, "compose.yaml": composeFile("1") });
  await admin(up);
  await admin(`cluster client-certificate --stack shop -o ${folder}/ci.pem ci`);
  for (const name of Object.keys(PRIVATE)) rmSync(join(folder, name));
  const address = `127.0.0.1:${cluster.manager.remotePort}`;
  const pipeline = (flags: string, status = 0, env = {}) =>
    expectStatus(t, address, `--certificate ${folder}/ci.pem ${up} ${flags}`.trim().split(" "), status, env);
  const services = () => cluster.manager.store.view((read) => read.all("service"));
  const images = () => services().map(({ spec }) => containerOf(spec!.task)!.image);
  return { folder, write, up, admin, pipeline, images: () => images().sort() };
}

test("a pipeline changes the images, and leaves nothing for the next up", async (t) => {
  const { write, up, admin, pipeline, images } = await start(t);
  write({ "compose.yaml": composeFile("2") });
  t.regex(await pipeline("--images-only --dry-run"), /image: web:1 → web:2/);
  t.deepEqual(images(), ["db:1", "web:1"]);
  await pipeline("--images-only --no-deps web");
  t.deepEqual(images(), ["db:1", "web:2"]);
  await pipeline("--images-only -m Prices");
  t.deepEqual(images(), ["db:2", "web:2"]);
  t.regex(await admin("stack history shop"), / ci .* Prices\n$/);
  t.regex(await pipeline("--images-only"), /nothing to change/);
  write(PRIVATE);
  t.regex(await admin(up), /nothing to change/);
});

test("what is more than a change of images is refused, with what to do", async (t) => {
  const { folder, write, admin, pipeline, images } = await start(t);
  write({ "compose.yaml": composeFile("2", "cache: { image: cache }") });
  t.regex(
    oneLine(await pipeline("--images-only", 1)),
    /shop_cache does not exist.*deploy once without --images-only, from a login with full access/,
  );
  t.regex(await pipeline("--images-only --follow data", 2), /--follow cannot be combined with --images-only/);
  t.regex(await pipeline("--images-only --remove-orphans", 2), /--remove-orphans cannot be combined/);
  t.regex(
    await pipeline("--images-only -p other", 1),
    /the stack other is not deployed, or your client certificate has no/,
  );
  write({ "compose.yaml": composeFile("$TAG") });
  t.regex(await pipeline("--images-only", 2), /needs the variable TAG, but neither the environment nor/);
  write({ ...PRIVATE, "compose.yaml": composeFile("2").replace("PASSWORD=", "OTHER=") });
  t.regex(await pipeline("", 1), /--images-only/);
  write({ "compose.yaml": composeFile("2") });
  t.regex(
    oneLine(await pipeline("db", 1)),
    /; with a certificate that may only change images, add --images-only, which .* nothing else\n$/,
  );
  t.deepEqual(images(), ["db:1", "web:1"]);

  write({ "swarm.yaml": "services: { web: { image: web:1 } }" });
  await admin(`stack deploy -d --resolve-image never -c ${folder}/swarm.yaml old`);
  t.regex(
    await admin(`up --images-only -p old -f ${folder}/swarm.yaml`, 1),
    /the stack was created with "stack deploy"/,
  );
});

test("a build or an image does not fall back to the default of a variable that was set", async (t) => {
  const { folder, write, up, admin, pipeline, images } = await start(t);
  const file = (build: string) => composeFile(`\${TAG:-dev}`).replace("    env_file:", `    ${build}\n    env_file:`);
  write({ ...PRIVATE, ".env": "PASSWORD=secret\nTAG=2\nAPI=prod", "compose.yaml": file("user: $API") });
  await admin(up);
  const args = `{ API: "\${API:-local}", NEVER: "\${NEVER:-1}" }`;
  write({
    ".env": "PASSWORD=secret\nTAG=2",
    "compose.yaml": file(`user: prod\n    build: { context: ., args: ${args} }`),
  });
  const refusal =
    "tsctl: nothing was changed: the variable API is no longer set, which would change the build of service shop_web; set the variable again in .env or in the shell; to deploy without the variable instead, add --accept-defaults";
  t.is(oneLine(await admin(up, 1)), `${refusal}; to store API in the cluster, run "tsctl env set -p shop API"\n`);
  t.is(oneLine(await pipeline("--images-only", 1)), `${refusal}\n`);
  await pipeline("--images-only --dry-run", 0, { API: "prod" });
  await pipeline("--images-only --dry-run --accept-defaults");
  await pipeline("--images-only db");

  rmSync(join(folder, ".env"));
  t.regex(
    await pipeline("--images-only db", 1),
    /TAG is no longer set, which would change an image of service shop_db/,
  );
  t.deepEqual(images(), ["db:2", "web:2"]);
});

test("a certificate's content in place of its path is not printed", async (t) => {
  const { folder } = await start(t);
  const pem = readFileSync(join(folder, "ci.pem"), "utf8");
  for (const TSWARM_CERTIFICATE of [pem, btoa(pem)]) {
    t.is(
      oneLine(await expectStatus(t, "127.0.0.1:1", ["service", "ls"], 2, { TSWARM_CERTIFICATE })),
      "tsctl: TSWARM_CERTIFICATE: the value must be the path of a PEM file, not its content; write the content to a file, and give the path of that file\n",
    );
  }
  const elsewhere = await expectStatus(t, "127.0.0.1:1", ["secret", "create", "ci", pem], 2);
  t.regex(elsewhere, /^tsctl: an argument is the content of a PEM file; give the path of the file instead; [^\n]+\n$/);
  const asName = await expectStatus(t, "127.0.0.1:1", ["secret", "create", "ci", "--", pem], 2);
  t.regex(asName, /^tsctl: the argument must be the path of a file, not its content\n/);
  const asValue = await expectStatus(t, "127.0.0.1:1", ["service", "create", `--env-file=${pem}`, "web:1"], 2);
  t.regex(asValue, /BEGIN PRIVATE KEY-----…-----END/);
});

test("a stopped service gets its image, and stays stopped", async (t) => {
  const { write, admin, pipeline, images } = await start(t);
  await admin("service scale --detach shop_web=0");
  write({ ".env": "TAG=3", "compose.yaml": composeFile("$TAG") });
  t.regex(
    await pipeline("--images-only"),
    /warning: --images-only does not start services that are stopped or scaled to 0: web\n/,
  );
  t.deepEqual(images(), ["db:3", "web:3"]);
  t.regex(await admin("service ls"), /shop_web .*\/0 /);
  t.is(oneLine(await admin("why web", 1)), "tsctl: no such service, task or node: web; try shop_web\n");
});

test("a setting that the Compose files change is refused until a full up has applied it", async (t) => {
  const { write, up, admin, pipeline, images } = await start(t);
  write({ "compose.yaml": composeFile("2").replace("environment: [", 'environment: ["CURRENCY=$CURRENCY", ') });
  t.regex(
    await pipeline("--images-only", 1),
    /^tsctl: --images-only would leave out other changes of your files\n.*change env CURRENCY of shop_web\.\n.*full access: +tsctl up -f \S+\n$/s,
  );
  t.deepEqual(images(), ["db:1", "web:1"]);
  await pipeline("--images-only --strict db");
  write({ ...PRIVATE, ".env": "PASSWORD=secret\nCURRENCY=EUR" });
  await admin(up);
  write({ ".env": "" });
  t.notRegex(await pipeline("--images-only --strict"), /warning/);
});

test("a value of the pipeline's own is named, is in the history, and fails --strict", async (t) => {
  const { write, up, admin, pipeline, images } = await start(t);
  write({ "compose.yaml": composeFile("2") });
  t.notRegex(await pipeline("--images-only --strict"), /warning/);
  write({ "compose.yaml": composeFile("3"), "web.env": "A=1\nCURRENCY=test" });
  const warning =
    'tsctl: warning: --images-only deploys only images, so it skips this change in your files: env CURRENCY of shop_web\n  To apply all changes, run "tsctl up" as a client with full access.\n';
  t.is(
    await pipeline("--images-only --strict", 1),
    `${warning}tsctl: --strict fails on the warning above\n  Nothing was changed.\n`,
  );
  t.deepEqual(images(), ["db:2", "web:2"]);
  await pipeline("--images-only --strict db");
  t.true((await pipeline("--images-only")).includes(warning));
  t.deepEqual(images(), ["db:3", "web:3"]);
  t.regex(
    await admin("stack history shop"),
    /release 4 was deployed with --images-only, and so did not apply env CURRENCY of shop_web/,
  );
  t.regex(await admin("--format json stack history shop"), /"shop_web",\s*"fields":\s*\[\s*"env CURRENCY"/);
  t.regex(await admin(`${up} --images-only`, 0, { PASSWORD: "test" }), /skips this change .* env PASSWORD/);
  t.notRegex(await pipeline("--images-only", 0, { PASSWORD: "test" }), /PASSWORD/, "it would confirm a guess");
});

test("an edited mounted file is refused, but a clone's permissions and its lack of private files are not", async (t) => {
  const { folder, write, up, admin, pipeline, images } = await start(t);
  const file = (tag: string) =>
    composeFile(tag).replace("secrets: [key]", 'secrets: [key]\n    volumes: ["./conf:/conf:ro"]');
  mkdirSync(join(folder, "conf"));
  write({ ...PRIVATE, "compose.yaml": file("1"), "conf/site": "a", "conf/other": "a" });
  execFileSync("git", ["init", "-q"], { cwd: folder });
  execFileSync("git", ["add", "conf"], { cwd: folder });
  const env = { PATH: process.env.PATH! };
  await admin(up, 0, env);
  const refusal = /web does not have your local changes to \.\/conf,/;
  rmSync(join(folder, "conf/other"));
  t.regex(await pipeline("--images-only", 1, env), refusal);

  write({ "conf/private.key": "key" });
  await admin(up, 0, env);
  for (const name of [...Object.keys(PRIVATE), "conf/private.key"]) rmSync(join(folder, name));
  chmodSync(join(folder, "conf/site"), 0o666);
  write({ "compose.yaml": file("2") });
  await pipeline("--images-only --strict", 0, env);
  write({ "compose.yaml": file("3"), "conf/site": "b" });
  t.regex(await pipeline("--images-only", 1, env), refusal);
  t.regex(await pipeline("--images-only --dry-run", 1, env), refusal);
  t.deepEqual(images(), ["db:2", "web:2"]);
  await pipeline("--images-only db", 0, env);
  write({ "conf/site": "a", "key.txt": "another key" });
  t.regex(await pipeline("--images-only", 1, env), /local changes to \.\/key.txt,/);
});

/** It has what `up` stores otherwise than the file says, and variables in values of many types. */
const RICH = `name: shop
services:
  web:
    image: web:1
    command: [serve, "\${MODE:-dev}"]
    environment: { LEVEL: info, PASSWORD: "\${PASSWORD:?}", TOKEN:, NEVER: }
    env_file: [defaults.env, web.env]
    ports: ["\${PORT}:80"]
    mem_limit: \${MEMORY}
    stop_grace_period: \${GRACE}
    read_only: \${IS_READ_ONLY}
    extra_hosts: ["host:host-gateway"]
    volumes: ["./conf:/conf:ro"]
    secrets: [key, token]
    configs: [{ source: site, target: /site.conf }]
    depends_on: [migrate]
    deploy: { labels: { tswarm.http.host: "\${HOST}", tswarm.http.port: 80 } }
  migrate: { image: web:1, command: migrate }
  db: { image: "db:1", volumes: ["\${DATA}:/data", /cache, "./state:/state", "logs:/logs"] }
  tool: { image: "db:1", profiles: [tools] }
volumes: { data:, logs:, other: }
secrets: { key: { file: key.txt }, token: { environment: TOKEN_OF_SECRET } }
configs: { site: { content: one } }`;

const EDITS: readonly (readonly [before: string, after: string, named: string, status?: number])[] = [
  ["LEVEL: info", "LEVEL: info, MORE: debug", "env MORE of shop_web"],
  ["command: migrate", "command: upgrade", "args of shop_migrate"],
  ["content: one", "content: two", "config /site.conf of shop_web"],
  ["[key, token]", "[key]", "secret /run/secrets/token of shop_web"],
  ["logs:/logs", "other:/logs", "mount /logs of shop_db"],
  ["/cache, ", "/cache, /more, ", "mount /more of shop_db"],
  ["tswarm.http.port: 80", "tswarm.http.port: 81", "label tswarm.http.port of shop_web"],
  ["  db: {", "  # db: {", "the removal of shop_db", 0],
  ["command: migrate", "command: migrate, scale: 2", "replicas of shop_migrate", 0],
];

test("a checkout without the private files finds each edit, and nothing else", async (t) => {
  const { folder, write, up, admin, pipeline } = await start(t);
  const variables =
    "MODE=prod PASSWORD=p TOKEN=t PORT=8080 MEMORY=1g GRACE=5s IS_READ_ONLY=true HOST=shop.test DATA=data";
  mkdirSync(join(folder, "conf"));
  write({ ...PRIVATE, ".env": `${variables} TOKEN_OF_SECRET=s`.replaceAll(" ", "\n"), "conf/a": "a" });
  write({ "defaults.env": "A=0\n", "compose.yaml": RICH });
  await admin(`${up} --profile tools`);
  for (const name of Object.keys(PRIVATE)) rmSync(join(folder, name));
  const named = async (file: string, status: number, client = pipeline) => {
    write({ "compose.yaml": file });
    const output = await client("--images-only --dry-run", status);
    const lines =
      /(?:The Compose files change |skips this change in your files: |(?=cannot check your files))(cannot.*\n.*|.*?(?=\.?\n))/g;
    return [...output.matchAll(lines)].map(([, text]) => text);
  };
  t.deepEqual(await named(RICH, 0), []);
  for (const [before, after, text, status = 1] of EDITS)
    t.deepEqual(await named(RICH.replace(before, after), status), [text]);
  // Only full access sees a value, and so can tell that it was edited.
  const edited = RICH.replace("LEVEL: info", "LEVEL: debug");
  t.deepEqual(await named(edited, 1, (flags, status) => admin(`${up} ${flags}`, status)), ["env LEVEL of shop_web"]);
  t.deepEqual(await named(edited, 0), []);
  t.regex(
    (await named(RICH.replace("command: migrate", "init: perhaps"), 0))[0]!,
    /^cannot check your files for changes other than images.*init/s,
  );
});
