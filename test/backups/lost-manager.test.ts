/**
 * Backs up the state at night, works for a day, loses the only manager, restores it, and follows `tsctl why`. During
 * the day a folder and a volume of PostgreSQL move, a project is deployed, and a site gets an allow list and a
 * password.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { CommitRecord } from "../../scripts/database/commit-record.js";
import { Postgres } from "../../scripts/database/postgres.js";
import { witnessImage } from "../../scripts/database/witness.js";
import { DAEMON } from "../../scripts/fabric/programs.js";
import { directoryVolumeName } from "../../src/model/volumes/volume-directories.js";
import { running, STEADY_LEADER } from "../cluster/with-cluster.js";
import { BACKEND } from "../https/bed.js";
import { THREE_HOSTS, useHttpsBed } from "../https/use-bed.js";
import { passwordLine } from "../simulation-deployments/application.js";

const bed = useHttpsBed(test, "lm", { hosts: THREE_HOSTS, engines: {}, daemonArguments: STEADY_LEADER });
const KEY = "0123456789abcdef".repeat(4);
const HELD = "held-after-recovery";
const WORKERS = ["host2", "host3"];
const PROTECTION = "--label-add tswarm.allow-from=203.0.113.7 --label-add tswarm.http.basic-auth=secret:users";

interface Problem {
  readonly kind: string;
  readonly subject: { readonly name: string };
  readonly cause: string;
  readonly command: string;
}

interface Database {
  readonly server: Postgres;
  readonly volume: string;
}

function tsctl(line: string, ...more: readonly string[]): Promise<string> {
  return bed().tsctl(...line.split(" "), ...more);
}

function pathOf(name: string): string {
  return join(bed().cluster.directory, name);
}

function saved(name: string, text: string): string {
  writeFileSync(pathOf(name), text);
  return pathOf(name);
}

test("what the workers have that is newer than the backup survives a restore, and the advice of why", async (t) => {
  t.timeout(1_800_000);
  const { cluster } = bed();
  const databases = await evening();
  const [folder, volume] = databases;

  await tsctl(`volume backup ${folder.volume}`);
  await tsctl(`volume restore ${folder.volume} --to host3 --force`);
  const records = databases.map(({ server }) => new CommitRecord(cluster, server.port));
  t.teardown(() => Promise.all(records.map((record) => record.stop())).then(() => {}));
  await Promise.all(records.map((record) => record.untilCommits()));
  await tsctl(`volume move ${volume.volume} --to host3`);
  await deployProject();
  await protectSite();
  await cluster.until("strangers are refused", async () => (await admissions()).length === 0);
  await Promise.all(records.map((record) => record.untilCommits()));
  const starts = () => databases.map(({ server }) => server.witness.starts.length);
  const before = { starts: starts(), containers: containers() };
  t.is(before.containers.length, 3);

  const admitted = new Set<string>();
  let isOver = false;
  const knocking = (async () => {
    while (!isOver) for (const door of await admissions()) admitted.add(door);
  })();
  try {
    await replaceManager();
    const held = async () => (await why()).filter(({ kind }) => kind === HELD).map(({ subject }) => subject.name);
    await cluster.until("all four are held", async () => new Set(await held()).size === 4);
    t.deepEqual([...new Set(await held())].sort(), ["blog", folder.volume, "orders", "site"]);
    t.notRegex(await tsctl("why --format json"), /volume rm|removed/);
    await t.throwsAsync(tsctl(`volume backup ${folder.volume}`), { message: /newer copy/ });
    t.deepEqual({ starts: starts(), containers: containers() }, before, "nothing has stopped or started");

    await followWhy();
    await Promise.all(records.map((record) => record.untilCommits()));
    await cluster.until(
      "the password is accepted",
      async () => (await status("host2", 80, "-u", "ada:secret")) === "200",
    );
  } finally {
    isOver = true;
    await knocking;
  }
  t.deepEqual([...admitted], []);
  t.deepEqual(await Promise.all(records.map((record) => record.lost())), [[], []]);
  const later = databases.flatMap(({ server }, at) => server.witness.starts.slice(before.starts[at]! - 1));
  t.deepEqual(
    later.filter(({ node, isEmpty, overlaps }) => node !== "host3" || isEmpty || overlaps),
    [],
  );
  t.is(running(cluster, "blog_web").length, 1);
  await Promise.all(databases.map(({ volume }) => tsctl(`volume backup ${volume}`)));
});

/** Starts two databases on host2 and an open site, and backs up the state. @returns the one in a folder first */
async function evening(): Promise<readonly [Database, Database]> {
  const { cluster } = bed();
  const [disk, repository] = [pathOf("srv"), pathOf("backups")];
  for (const folder of [disk, repository]) mkdirSync(folder);
  for (const host of THREE_HOSTS) cluster.run(host, ["mount", "-t", "tmpfs", "-o", "mode=755", "srv", disk]);
  const path = join(disk, "files");
  cluster.run("host2", ["mkdir", path]);
  await tsctl("secret create key", saved("key", KEY));
  await tsctl("backup-target create main --no-nightly --password-secret key --repository", repository);
  await cluster.engines.load(witnessImage());
  await bed().enable();
  await tsctl("node update --availability pause host1");
  await tsctl("node update --availability pause host3");
  const source = `type=bind,source=${path}`;
  const files = new Postgres(cluster.directory, { name: "files", runtime: "container", port: 5432, source });
  const orders = new Postgres(cluster.directory, { name: "orders", runtime: "container", port: 5433 });
  await Promise.all([
    bed().tsctl(...files.createArguments(1, "--label", `tswarm.volume.pin=${files.witness.dataFolder}`)),
    bed().tsctl(...orders.createArguments(1)),
    bed().createService("site", { host: "site.test", certificate: "none" }, ["--publish", "8080:8000"], BACKEND),
  ]);
  await tsctl("node update --availability active host3");
  await cluster.until("strangers are admitted", async () => (await admissions()).length === 2 * WORKERS.length);
  await tsctl("backup --target main");
  return [
    { server: files, volume: directoryVolumeName(path) },
    { server: orders, volume: orders.name },
  ];
}

async function deployProject(): Promise<void> {
  const web = { image: "witness:1", command: ["sleep", "1000000"], restart: "always", stop_signal: "SIGKILL" };
  const file = saved("compose.yaml", JSON.stringify({ name: "blog", services: { web } }));
  await tsctl("up --resolve-image never --file", file);
}

async function protectSite(): Promise<void> {
  await tsctl("secret create users", saved("users", `${passwordLine("secret")}\n`));
  await tsctl(`service update ${PROTECTION} site`);
}

/** Restores the state on an empty manager's host. The repository has only the backup of the night. */
async function replaceManager(): Promise<void> {
  const { cluster } = bed();
  const stateDir = cluster.stateDir("host1");
  await cluster.stopDaemon("host1");
  cluster.leave("host1");
  rmSync(stateDir, { recursive: true });
  const command = [DAEMON, "restore", "-d", stateDir, "--repository", pathOf("backups")];
  const [program, ...args] = cluster.engines.command(cluster.host("host1"), command);
  const { status, stderr } = spawnSync(program!, args, { encoding: "utf8", input: `${KEY}\n` });
  if (status !== 0) throw new Error(`tswarmd restore: ${stderr}`);
  await cluster.startDaemon("host1");
  await cluster.untilReady();
}

async function why(): Promise<readonly Problem[]> {
  return JSON.parse(await tsctl("why --format json")) as Problem[];
}

/** Types the command of each hold. Where that asks for a deployment, the day's one is repeated. */
async function followWhy(): Promise<void> {
  const deployments: Readonly<Record<string, () => Promise<void>>> = { blog: deployProject, site: protectSite };
  const followed = new Set<string>();
  await bed().cluster.until("nothing is held", async () => {
    const held = (await why()).filter(({ kind }) => kind === HELD);
    for (const { subject, command } of held.filter((one) => !followed.has(one.command))) {
      followed.add(command);
      await (deployments[subject.name]?.() ?? tsctl(command.replace(/^tsctl /, "")));
    }
    return held.length === 0;
  });
}

/** Lists the ids of the containers that run on the workers. */
function containers(): readonly string[] {
  const idsOn = (host: string): readonly string[] => {
    const env = bed().cluster.engines.clientEnvironment(host);
    return execFileSync("docker", ["ps", "--quiet"], { env, encoding: "utf8" }).match(/\w+/g) ?? [];
  };
  return WORKERS.flatMap(idsOn).sort();
}

async function status(host: string, port: number, ...flags: readonly string[]): Promise<string> {
  const quiet = ["--max-time", "2", "--output", "/dev/null", "--write-out", "%{http_code}"];
  return (await bed().curl(...bed().via(host), ...quiet, ...flags, `http://site.test:${port}/`)).slice(0, 3);
}

/** Lists where the site answers a stranger without a password: its route and its port, on each worker. */
async function admissions(): Promise<readonly string[]> {
  const doors = WORKERS.flatMap((host) => [80, 8080].map((port) => ({ host, port })));
  const statuses = await Promise.all(doors.map(({ host, port }) => status(host, port)));
  return doors.filter((_, at) => statuses[at] === "200").map(({ host, port }) => `${host}:${port}`);
}
