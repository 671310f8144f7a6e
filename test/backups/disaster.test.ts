/**
 * Runs the commands of docs/backup.md: deploys the example application from source, backs it up as files and as a dump, destroys every host, and brings it
 * back on hosts with other names and addresses from the target, the recovery key and the unlock key. Needs root.
 */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import test, { type ExecutionContext } from "ava";
import { running, tasks } from "../cluster/with-cluster.js";
import { headOf, type PageCommand, pageCommands, Shell } from "../https/application/page.js";
import { READER_NAME, READER_PAGE, Reader, ROW_PAUSE_MS } from "../https/application/reader.js";
import { HttpsBed, type HttpsBedOptions } from "../https/bed.js";
import { THREE_HOSTS } from "../https/use-bed.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { dumpRecipe } from "./recipes.js";

const PAGE = new Map([...pageCommands("docs/reference/backups.md"), ...pageCommands("docs/backup.md")]);
const NEW_HOSTS: readonly string[] = ["host4", "host5", "host6"];
const VOLUME = "reader_db-data";
/** A file that only the image which was built has. */
const SOURCE = "made from source";
/** So many rows are stored before the backup under load begins. */
const ROWS = 5;

interface Folders {
  /** What the hosts have mounted at /mnt. */
  readonly share: string;
  /** The Compose file and its secrets. After the disaster only the test reads it, for the password of the application's user. */
  readonly reader: string;
  /** The two keys, and nothing else. */
  readonly keys: string;
}

/** What is known of the lost cluster. */
interface Lost {
  readonly root: string;
  readonly fingerprint: string;
  readonly objects: string;
  readonly backups: string;
  /** The id of the last backup of the files. A dump is newer. */
  readonly files: string;
  /** The rows that were confirmed before that backup began. */
  readonly rows: readonly string[];
  /** All rows at the time of the dump. */
  readonly dumped: readonly string[];
}

test("the application comes back on fresh hosts, with its services, secrets, certificate and rows", async (t) => {
  t.timeout(1_800_000);
  const directory = temporaryDirectory(t);
  const folders = { share: join(directory, "share"), reader: join(directory, "reader"), keys: join(directory, "keys") };
  mkdirSync(join(folders.share, "backup"), { recursive: true });
  mkdirSync(folders.keys);
  const lost = await withHosts(t, folders, { tag: "da", hosts: THREE_HOSTS }, (reader) => lose(t, reader, folders));
  // These hosts have another CA, so a certificate that the client trusts can only come from the backup.
  const fresh = { tag: "db", hosts: NEW_HOSTS, subnet: "192.168.98", isFresh: true, root: lost.root };
  await withHosts(t, folders, fresh, (reader) => recover(t, reader, folders, lost));
});

async function lose(t: ExecutionContext, reader: Reader, folders: Folders): Promise<Lost> {
  const { bed } = reader;
  const { cluster } = bed;
  const shell = new Shell(bed, "host1", folders.reader);
  await bed.tsctl("cluster", "update", "--autolock");
  writeFileSync(join(folders.keys, "unlock.key"), await bed.tsctl("unlock-key", "--quiet"));
  // The hardest case: the node that is restored is the one that held the volume, so its pin names a ready node with an empty disk.
  const leader = await cluster.untilLeader();
  await bed.tsctl("volume", "create", "--node", leader, VOLUME);
  const first = pageCommands(READER_PAGE);
  useSources(folders.reader);
  for (const { script } of [...first.get("Switch on HTTPS")!, ...first.get("Deploy")!]) await shell.run(script);
  await reader.untilHealthy();

  await follow(t, "Create a target", ({ script }) => shell.run(`HOME=${folders.reader}\n${script}`));
  copyFileSync(join(folders.reader, "recovery.key"), join(folders.keys, "recovery.key"));
  t.true(await reader.addCategory("host1", "first"));
  await follow(t, "Back up", ({ script }) => shell.run(script));
  await reader.untilHealthy();
  t.true(await reader.addCategory("host1", "a mistake"));
  await follow(t, "Restore a volume", ({ script }) => shell.run(script));
  await reader.untilHealthy();
  t.deepEqual([...(await reader.categories("host1"))].sort(), ["All", "first"]);

  const confirmed = ["first"];
  let isOver = false;
  const storing = (async () => {
    for (let n = 1; !isOver; n++) {
      if (await reader.addCategory(THREE_HOSTS[n % THREE_HOSTS.length]!, `row ${n}`)) confirmed.push(`row ${n}`);
      await pause(ROW_PAUSE_MS);
    }
  })();
  let rows: readonly string[] = [];
  try {
    await cluster.until("rows are stored", () => confirmed.length > ROWS);
    rows = [...confirmed];
    await bed.tsctl("backup", "create", VOLUME);
  } finally {
    isOver = true;
    await storing;
  }
  const [answer] = await bed.untilServed(READER_NAME, { path: "/healthcheck" });
  const [files = ""] = (await backupsOf(bed)).split("\n");
  t.true(await reader.addCategory("host1", "only in the dump"));
  const dumped = await reader.categories("host1");
  await updateDatabase(bed, dumpLabels());
  await untilDatabaseRuns(bed);
  await Promise.all([bed.tsctl("backup", "create", VOLUME), bed.tsctl("backup", "create", "--cluster")]);
  t.true(await reader.addCategory("host1", "too late"));
  const objects = await objectsOf(bed);
  const backups = await backupsOf(bed);
  await Promise.all(THREE_HOSTS.map((host) => cluster.powerOff(host)));
  return { root: bed.root, fingerprint: answer!.certificate.fingerprint256, objects, backups, files, rows, dumped };
}

/** Makes the web service one that is built. */
function useSources(folder: string): void {
  const compose = readFileSync(join(folder, "compose.yaml"), "utf8");
  const [line, base] = /image: (miniflux\S+)/.exec(compose)!;
  writeFileSync(join(folder, "compose.yaml"), compose.replace(line, "build: web"));
  mkdirSync(join(folder, "web"));
  writeFileSync(join(folder, "web/Dockerfile"), `FROM ${base}\nCOPY source /\n`);
  writeFileSync(join(folder, "web/source"), SOURCE);
}

function updateDatabase(bed: HttpsBed, flags: readonly string[]): Promise<string> {
  return bed.tsctl("service", "update", "--detach", ...flags, "reader_db");
}

/** A dump needs a healthy task, but the database of a project gets requests before its check has passed. */
async function untilDatabaseRuns({ cluster }: HttpsBed): Promise<void> {
  await cluster.until("the database runs", () => running(cluster, "reader_db").length > 0);
}

/** Returns the flags that set the guide's labels for a dump. */
function dumpLabels(): readonly string[] {
  return Object.entries(dumpRecipe("docs/backup.md")).flatMap(([name, command]) => [
    "--label-add",
    `${name}=${command}`,
  ]);
}

async function recover(t: ExecutionContext, reader: Reader, folders: Folders, lost: Lost): Promise<void> {
  const { bed } = reader;
  const { cluster } = bed;
  const shells = new Map(NEW_HOSTS.map((host) => [host, new Shell(bed, host, folders.keys)]));
  let joinCommand = "";
  await follow(t, "After losing every host", async ({ script, host = "host4" }) => {
    // These hosts have no systemd.
    if (script === "systemctl stop tswarmd") return cluster.stopDaemon(host).then(() => "");
    if (script === "systemctl start tswarmd") return cluster.startWaiting(host).then(() => "");
    if (script.startsWith("tsctl backup restore")) await waitsForVolume(t, bed, lost);
    const output = await shells.get(host)!.run(script.startsWith("tsctl join --token") ? joinCommand : script);
    joinCommand = /tsctl join --token .*/.exec(output)?.[0] ?? joinCommand;
    return output;
  });

  const answers = await bed.untilServed(READER_NAME, { path: "/healthcheck" });
  t.deepEqual([...new Set(answers.map(({ certificate }) => certificate.fingerprint256))], [lost.fingerprint]);
  t.is(await objectsOf(bed), lost.objects);
  // A task may answer before the managers have learned that it runs.
  await cluster.until("the application runs", () => running(cluster, "reader_web").length > 0);
  t.is(await bed.tsctl("exec", running(cluster, "reader_web")[0]!.id, "cat", "/source"), SOURCE);
  t.deepEqual((await reader.categories("host6")).toSorted(), lost.dumped.toSorted());
  t.is(await reader.databaseNode(), "host5");

  await bed.tsctl("backup", "restore", "--force", "--backup", lost.files, VOLUME);
  await reader.untilHealthy();
  const stored = await reader.categories("host6");
  t.false(stored.includes("only in the dump"));
  t.true(lost.rows.length > ROWS);
  t.deepEqual(
    lost.rows.filter((row) => !stored.includes(row)),
    [],
  );
  t.false(stored.includes("too late"));
  t.is(await reader.databaseNode(), "host5");
  t.true(await reader.addCategory("host4", "a new one"));
  await cluster.untilReady();
  await untilDatabaseRuns(bed);

  // The restored cluster goes on with the same repositories.
  await Promise.all([bed.tsctl("volume", "backup", VOLUME), bed.tsctl("backup", "--target", "main")]);
  t.true((await backupsOf(bed)).endsWith(lost.backups));
  const [files] = await follow(t, "Using restic directly", ({ script }) => shells.get("host4")!.run(script));
  t.regex(files!, /^PG_VERSION$/m);
}

/** Checks that the database neither starts nor is backed up without its data, as a dump or as files. */
async function waitsForVolume(t: ExecutionContext, bed: HttpsBed, lost: Lost): Promise<void> {
  const { cluster } = bed;
  await cluster.until("the database misses its volume", () =>
    tasks(cluster, "reader_db").some(({ node, error }) => node === "host4" && error.includes(VOLUME)),
  );
  t.deepEqual(running(cluster, "reader_db"), []);
  await t.throwsAsync(bed.tsctl("volume", "backup", VOLUME), { message: /has no running task/ });
  await updateDatabase(bed, ["--label-rm", "tswarm.backup.dump", "--label-rm", "tswarm.backup.load"]);
  await t.throwsAsync(bed.tsctl("volume", "backup", VOLUME), { message: /no longer|missing|no such|not exist/ });
  await updateDatabase(bed, dumpLabels());
  t.is(await backupsOf(bed), lost.backups);
  for (const host of NEW_HOSTS) t.is(await new Shell(bed, host, "/").run("docker volume ls --quiet"), "");
}

/** Runs the commands of a chapter, and compares the columns of their tables with the page. @returns their outputs */
async function follow(
  t: ExecutionContext,
  title: string,
  run: (command: PageCommand) => Promise<string>,
): Promise<readonly string[]> {
  const outputs: string[] = [];
  for (const command of PAGE.get(title)!) {
    const output = await run(command);
    if (command.shown !== "") t.is(headOf(output), headOf(command.shown), command.script);
    outputs.push(output);
  }
  return outputs;
}

async function objectsOf(bed: HttpsBed): Promise<string> {
  const kinds = ["service", "secret", "network"];
  return (await Promise.all(kinds.map((kind) => bed.tsctl(kind, "ls", "--format", "{{.ID}} {{.Name}}")))).join("");
}

/** Returns the ids of the volume's backups, the newest first. */
function backupsOf(bed: HttpsBed): Promise<string> {
  return bed.tsctl("volume", "backups", "--quiet", VOLUME);
}

/** Provides three hosts with engines and the share, of which fresh ones lack the web service's image, and removes them with their disks. */
async function withHosts<T>(
  t: ExecutionContext,
  folders: Folders,
  { tag, ...options }: HttpsBedOptions,
  work: (reader: Reader) => Promise<T>,
): Promise<T> {
  const bed = await HttpsBed.start({
    ...options,
    tag: `${tag}${process.pid % 10_000}`,
    managers: options.hosts,
    engines: {},
  });
  try {
    for (const host of options.hosts) bed.cluster.run(host, ["mount", "--bind", folders.share, "/mnt"]);
    return await work(await Reader.prepare(bed, folders.reader, !options.isFresh));
  } catch (error) {
    t.log(bed.cluster.logs());
    throw error;
  } finally {
    await bed.remove();
  }
}
