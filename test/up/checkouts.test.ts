/** Tests the comparison of a checkout with the deployed one, with real git and against a real manager. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are variables of Compose files
import { execFileSync } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { oneLine } from "../../src/model/text/message-parts.js";
import { containerOf } from "../../src/model/workload.js";
import { expectStatus } from "../cli/run.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { type Files, startCluster } from "./team.js";

const OVERRIDE = "compose.override.yaml";
const version = (number: number, password = "dev"): Files => ({
  "compose.yaml": `services: { db: { image: "db:${number}", environment: ["PASSWORD=${password}"] } }`,
});
const DEVELOPMENT = 'services: { db: { ports: ["5432:5432"], environment: [PASSWORD=dev] } }';
const PRODUCTION = "services: { db: { environment: [PASSWORD=hunter2] } }";

async function start(t: ExecutionContext) {
  const cluster = await startCluster(t);
  const tsctl = (line: string, status = 0, env: Files = {}, address = cluster.socket) =>
    expectStatus(t, address, line.split(" "), status, { PATH: process.env.PATH!, ...env });

  /** Makes a folder named shop, with a new repository or with a clone. */
  function checkout(...cloneArgs: readonly string[]) {
    const folder = join(temporaryDirectory(t), "shop");
    mkdirSync(folder);
    const env = { PATH: process.env.PATH, GIT_CONFIG_GLOBAL: "/dev/null" };
    const git = (...args: readonly string[]): void => {
      const author = ["-c", "user.name=Ann", "-c", "user.email=ann@example.test"];
      execFileSync("git", [...author, ...args], { cwd: folder, env, stdio: "pipe" });
    };
    const write = (files: Files): void => {
      for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
    };
    const run = (command: string) => (flags?: string, status?: number, shell?: Files) =>
      tsctl(`${command} --resolve-image never ${flags ?? ""}`.trim().replaceAll("./", `${folder}/`), status, shell);
    git(...(cloneArgs.length > 0 ? ["clone", ...cloneArgs, "."] : ["init", "--initial-branch=main"]));
    return {
      folder,
      url: `file://${folder}`,
      git,
      write,
      commit(files: Files): void {
        write(files);
        git("add", "--", ...Object.keys(files));
        git("commit", "--allow-empty", "-m", folder);
      },
      up: run(`--project-directory ${folder} up --no-wait`),
      deploy: run("stack deploy shop --detach -c ./compose.yaml"),
      diff: run("stack diff shop -c ./compose.yaml"),
    };
  }

  /** Describes what runs, as its image, its variables and the number of its published ports. */
  const running = (): string => {
    const { spec } = cluster.manager.store.view((read) => read.all("service"))[0]!;
    const { image, env } = containerOf(spec?.task)!;
    return `${image} ${env.join()} ${spec?.endpoint?.ports.length ?? 0}`;
  };
  return { cluster, tsctl, checkout, running, first: checkout() };
}

test("a clone with a development override is refused, until the file is left out or confirmed", async (t) => {
  const { first, checkout, running } = await start(t);
  first.commit(version(1, "hunter2"));
  await first.up();
  const clone = checkout(first.url);
  clone.write({ [OVERRIDE]: DEVELOPMENT });
  const refusal = await clone.up("", 1);
  t.log(refusal);
  t.regex(refusal, /^tsctl: this checkout has \S*compose.override.yaml, which the last "tsctl up" did not read\n/);
  t.regex(refusal, /shop_db would change: env PASSWORD, port 5432:5432\/tcp\..* up -f \S+compose.yaml --no-wait/s);
  await clone.up("--dry-run", 1);
  await clone.up("--accept-defaults", 1);
  await clone.up("-f ./compose.yaml");
  await clone.up("--images-only");
  await clone.up("", 1);
  t.is(running(), "db:1 PASSWORD=hunter2 0");
  await clone.up("--accept-checkout");
  t.is(running(), "db:1 PASSWORD=dev 1");
  await clone.up();
});

test("a clone without the untracked override of production is refused, also after down", async (t) => {
  const { first, checkout, running, tsctl } = await start(t);
  first.commit(version(1));
  first.write({ [OVERRIDE]: PRODUCTION });
  await first.up();
  const clone = checkout(first.url);
  const refusal = await clone.up("", 1);
  t.log(refusal);
  t.regex(refusal, /read \S*compose.override.yaml, which this checkout does not have\n.*change: env PASSWORD\./s);
  t.notRegex(refusal, /hunter2/);
  clone.commit(version(2));
  await clone.up("--images-only");
  t.is(running(), "db:2 PASSWORD=hunter2 0");
  await tsctl("down -p shop");
  await clone.up("", 1);
  await clone.up("--accept-checkout");
  t.is(running(), "db:2 PASSWORD=dev 0");
});

test("a commit may delete a tracked file, but not leave it to one checkout", async (t) => {
  const { first, checkout, running } = await start(t);
  first.commit({ ...version(1), [OVERRIDE]: PRODUCTION });
  await first.up();
  rmSync(join(first.folder, OVERRIDE));
  await first.up("", 1);
  const untracking = checkout(first.url);
  untracking.git("rm", "--cached", OVERRIDE);
  untracking.commit({ ".gitignore": OVERRIDE });
  await checkout(untracking.url).up("", 1);
  first.git("commit", "-am", "Do without the override");
  await first.up();
  t.is(running(), "db:1 PASSWORD=dev 0");
});

for (const command of ["up", "deploy"] as const) {
  test(`${command} refuses a checkout that is four commits behind, whether it has fetched or not`, async (t) => {
    const { first, checkout, running } = await start(t);
    first.commit(version(1));
    const stale = checkout(first.url);
    for (const number of [2, 3, 4, 5]) first.commit(version(number));
    await first[command]();
    t.regex(await stale[command]("", 1), /^tsctl: this checkout is behind the deployed commit of shop\n/);
    stale.git("fetch");
    stale.write(version(9));
    t.regex(await stale[command]("--images-only", 1), /is 4 commits behind .*--accept-checkout/s);
    t.regex(running(), /^db:5 /);
    await stale[command]("--accept-checkout");
    await stale[command]();
    t.regex(running(), /^db:9 /);
    await first[command]();
  });

  test(`${command} refuses another repository whose folder has the same name`, async (t) => {
    const { first, checkout, running } = await start(t);
    first.commit(version(1));
    await first[command]();
    const other = checkout();
    other.commit(version(7));
    t.regex(await other[command]("", 1), /^tsctl: the stack shop was deployed from another git repository\n/);
    t.regex(running(), /^db:1 /);
    await other[command]("--accept-checkout");
    await first[command]("", 1);
  });
}

test("another branch, a rebase, an amended root, a shallow clone and a folder without git pass", async (t) => {
  const { first, checkout, running } = await start(t);
  first.commit(version(1));
  await first.up();
  first.git("commit", "--amend", "-m", "Begin");
  await first.up();
  const branch = checkout(first.url);
  first.commit(version(2));
  await first.up();
  branch.commit({ notes: "" });
  await branch.up();
  branch.git("pull", "--rebase");
  await branch.up();
  for (const number of [3, 4]) first.commit(version(number));
  await checkout("--depth=1", first.url).up();
  first.git("reset", "--hard", "HEAD~");
  await first.up("", 1);
  await first.up("", 0, { PATH: first.folder });
  t.regex(running(), /^db:3 /);
});

test("a pipeline with a limited certificate records its commit, and a rollback takes it back", async (t) => {
  const { cluster, first, checkout, tsctl, running } = await start(t);
  first.commit(version(1));
  const oldest = checkout(first.url);
  first.commit(version(2));
  await first.up();
  const certificate = join(temporaryDirectory(t), "ci.pem");
  await tsctl(`cluster client-certificate --stack shop -o ${certificate} ci`);
  const pipeline = ({ folder }: typeof first, status: number) => {
    const line = `--certificate ${certificate} --project-directory ${folder} up --images-only --no-wait`;
    return tsctl(`${line} --resolve-image never`, status, {}, `127.0.0.1:${cluster.manager.remotePort}`);
  };
  const newer = checkout(first.url);
  newer.commit(version(3));
  await pipeline(checkout("--depth=1", newer.url), 0);
  t.regex(await pipeline(first, 1), /behind the deployed commit/);
  await oldest.up("", 1);
  await tsctl("stack rollback --to 1 --yes --detach shop");
  await oldest.up("", 1);
  await first.up();
  t.regex(running(), /^db:2 /);
});

test("stack deploy without .env does not deploy the default of the password", async (t) => {
  const { first, checkout, running } = await start(t);
  first.commit(version(1, "${PASSWORD:-dev}"));
  first.write({ ".env": "PASSWORD=hunter2" });
  await first.deploy();
  const clone = checkout(first.url);
  const reason = "the variable PASSWORD is no longer set, which would change env PASSWORD of service shop_db;";
  t.true(oneLine(await clone.deploy("", 1)).startsWith(`tsctl: nothing was changed: ${reason}`));
  t.true(oneLine(await clone.diff()).includes(`a deployment would be refused: ${reason}`));
  t.is(running(), "db:1 PASSWORD=hunter2 0");
  await clone.deploy("--accept-defaults");
  t.is(running(), "db:1 PASSWORD=dev 0");
});

test("stack deploy does not take a default for a stack that has no record", async (t) => {
  const { first, tsctl } = await start(t);
  first.commit(version(1, '${PASSWORD:-dev}", "A=${A:-1}", "B=${B:-1}'));
  await first.deploy("", 0, { PASSWORD: "hunter2" });
  await tsctl("config rm shop.project-paths");
  t.regex(await first.deploy("", 1), /variable PASSWORD is not set, and its default would change env PASSWORD/);
  await first.deploy("", 0, { PASSWORD: "rotated" });
});

test("stack deploy refuses a forgotten file and a replaced value, but takes files of another name", async (t) => {
  const { first, checkout, running, tsctl } = await start(t);
  first.commit({ ...version(1, "$PASSWORD"), "more.yaml": "services: { db: { user: app } }" });
  const clone = checkout(first.url);
  first.write({ ".env": "PASSWORD=leaked" });
  await first.deploy("-c ./more.yaml");
  t.regex(await first.deploy("", 1), /leaves that file out\n.* stack deploy -c \S+compose.yaml -c \S+more.yaml /s);
  clone.write({ ".env": "PASSWORD=rotated" });
  await clone.deploy("-c ./more.yaml");
  t.regex(await first.deploy("-c ./more.yaml", 1), /an outdated value of variable PASSWORD\n/);
  first.write({ "rendered.yaml": version(2, "rotated")["compose.yaml"]! });
  await tsctl(`stack deploy shop --detach --resolve-image never -c ${first.folder}/rendered.yaml`);
  t.is(running(), "db:2 PASSWORD=rotated 0");
});

test("down, stop and restart refuse another repository whose folder has the same name, unless the project is named", async (t) => {
  const { first, checkout, running, tsctl } = await start(t);
  first.commit(version(1));
  await first.up();
  const other = checkout();
  other.commit(version(7));
  for (const command of ["down", "stop", "restart"]) {
    const output = await tsctl(`--project-directory ${other.folder} ${command}`, 1);
    t.regex(oneLine(output), /nothing was changed, because the stack shop was deployed from another git repository/);
  }
  t.regex(running(), /^db:1 /);
  t.regex(await tsctl(`--project-directory ${other.folder} down --project-name shop`), /service shop_db removed/);
});
