/** What a node makes of the repositories that an interrupted `restic init`, a lost file or a deletion leaves, with the real restic. */
import { execFileSync, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import test, { type ExecutionContext } from "ava";
import { COPY, CREATE, LIST, OPEN, ResticBed } from "../agent/backups/restic-bed.js";
import { shell } from "../agent/volumes/transfer-bed.js";
import { PROJECT } from "../sources.js";

const folderOf = (bed: ResticBed) => join(bed.target, "volume-data");
const keysOf = (bed: ResticBed) => readdirSync(join(folderOf(bed), "keys")).sort();
const filesOf = (bed: ResticBed) => shell(folderOf(bed), "find . -type f ! -path './locks/*' | sort");

/** Leaves a key with the repository's password and no configuration. */
function interruptInit(bed: ResticBed, location = folderOf(bed)): string {
  execFileSync("restic", ["--no-cache", "init"], { env: { ...bed.environment, RESTIC_REPOSITORY: location } });
  rmSync(join(location, "config"));
  return readdirSync(join(location, "keys"))[0]!;
}

/** Serves the target by REST, which lists keys in the order of their names. */
async function serve(t: ExecutionContext, bed: ResticBed): Promise<void> {
  const args = ["serve", "restic", "--cache-objects=false", "--addr=127.0.0.1:0", bed.target];
  const server = spawn(`${PROJECT}/build/rclone/usr/bin/rclone`, args, { stdio: ["ignore", "ignore", "pipe"] });
  const exit = once(server, "exit");
  t.teardown(async () => {
    server.kill("SIGKILL");
    await exit;
  });
  for await (const line of createInterface(server.stderr)) {
    const url = /http:\/\/127\.0\.0\.1:\d+/.exec(line)?.[0];
    if (url === undefined) continue;
    bed.repository = { ...bed.repository, location: `rest:${url}/volume-data/` };
    break;
  }
  server.stderr.resume();
}

/** Adds stray keys until restic by hand takes one of them first. */
function addStrayKeys(bed: ResticBed): void {
  for (let count = 0; ; count++) {
    const other = join(bed.folder, `other-${count}`);
    const key = interruptInit(bed, other);
    const copy = join(folderOf(bed), "keys", key);
    cpSync(join(other, "keys", key), copy);
    try {
      bed.byHand("cat", "config");
    } catch {
      return;
    }
    rmSync(copy);
    // The right key may come early in the order, so the repository gets another.
    bed.byHand("key", "passwd", `--new-password-file=${join(bed.folder, "password")}`);
  }
}

async function bedWithPassword(t: ExecutionContext): Promise<ResticBed> {
  const bed = await ResticBed.of(t);
  bed.repository = { ...bed.repository, password: "secret-0123" };
  shell(bed.folder, "echo secret-0123 >password");
  return bed;
}

/** Gives a key an id that fits. The id is the hash of the key's file, which may end in white space. */
function changeKeyId(bed: ResticBed, key: string, fits: (id: string) => boolean): void {
  const folder = join(folderOf(bed), "keys");
  const idOf = (text: string) => createHash("sha256").update(text).digest("hex");
  let content = readFileSync(join(folder, key), "utf8");
  while (!fits(idOf(content))) content += " ";
  rmSync(join(folder, key));
  writeFileSync(join(folder, idOf(content)), content);
}

/**
 * Serves an empty repository with three keys: a stray one that restic tries first, the right one, and one with another password.
 * @param digits the first digit of the id of each
 */
async function bedWithThreeKeys(
  t: ExecutionContext,
  digits: Readonly<Record<"stray" | "right" | "operator", string>>,
): Promise<ResticBed> {
  const bed = await ResticBed.of(t);
  await bed.run(CREATE);
  const right = keysOf(bed)[0]!;
  shell(bed.folder, "echo another >second");
  bed.byHand("key", "add", `--new-password-file=${join(bed.folder, "second")}`);
  const operator = keysOf(bed).find((key) => key !== right)!;
  const stray = interruptInit(bed, join(bed.folder, "other"));
  cpSync(join(bed.folder, "other", "keys", stray), join(folderOf(bed), "keys", stray));
  changeKeyId(bed, stray, (id) => id.startsWith(digits.stray));
  changeKeyId(bed, right, (id) => id.startsWith(digits.right));
  changeKeyId(bed, operator, (id) => id.startsWith(digits.operator));
  await serve(t, bed);
  return bed;
}

test.serial("a folder whose init was interrupted gets one key, and a backup", async (t) => {
  const bed = await ResticBed.of(t);
  const stray = interruptInit(bed);
  t.is((await bed.run(CREATE, COPY)).length, 1);
  t.is(keysOf(bed).length, 1);
  t.false(keysOf(bed).includes(stray));
});

test.serial("a server whose init was interrupted is left with one key, or the error says what to delete", async (t) => {
  const bed = await ResticBed.of(t);
  interruptInit(bed);
  await serve(t, bed);
  if (!/^restic 0\.1[4-6]\./.test(bed.byHand("version"))) {
    await t.throwsAsync(bed.run(CREATE), { message: /has keys, but no file "config"; .* delete the folder "keys"/ });
    shell(folderOf(bed), "rm keys/*");
  }
  t.is((await bed.run(CREATE, COPY)).length, 1);
  t.is(keysOf(bed).length, 1);
});

test.serial("an empty repository with a stray key loses that one, and keeps a key of the operator's", async (t) => {
  const bed = await bedWithThreeKeys(t, { stray: "0", operator: "1", right: "2" });
  const [, ...others] = keysOf(bed);
  t.is((await bed.run(CREATE, COPY)).length, 1);
  t.deepEqual(keysOf(bed), others);
  t.regex(bed.byHand("check"), /no errors were found/);
});

test.serial("if the operator's key hides the right one, the error names the stray key to move away", async (t) => {
  const bed = await bedWithThreeKeys(t, { stray: "0", operator: "2", right: "2" });
  const stray = keysOf(bed)[0]!;
  await t.throwsAsync(bed.run(CREATE), { message: new RegExp(`with the key ${stray}; .* move this key out`) });
  shell(folderOf(bed), `mv keys/${stray} ..`);
  t.is((await bed.run(CREATE, COPY)).length, 1);
});

test.serial("a repository with backups and a stray key works, and keeps all keys", async (t) => {
  const bed = await bedWithPassword(t);
  const [first] = await bed.run(CREATE, COPY);
  addStrayKeys(bed);
  const keys = keysOf(bed);
  t.log(`keys: ${keys.join(", ")}`);
  t.deepEqual(readdirSync(await bed.restore(first!)), ["table"]);
  await bed.run(CREATE, COPY);
  t.is((await bed.run(LIST)).length, 2);
  t.deepEqual(keysOf(bed), keys);
});

test.serial("data without its configuration is neither initialized over nor backed up into", async (t) => {
  const bed = await ResticBed.of(t);
  await bed.run(CREATE, COPY);
  rmSync(join(folderOf(bed), "config"));
  const files = filesOf(bed);
  for (const step of [CREATE, OPEN, LIST]) {
    await t.throwsAsync(bed.run(step), { message: /volume-data has lost its file "config"; put that file back/ });
  }
  t.is(filesOf(bed), files);

  await serve(t, bed);
  for (let attempt = 0; attempt < 2; attempt++) await t.throwsAsync(bed.run(CREATE), { message: /put .*"config"/ });
  const left = filesOf(bed).split("\n");
  t.true(files.split("\n").every((file) => left.includes(file)));
});

test.serial("the error for a deleted repository names the command that creates it again", async (t) => {
  const bed = await ResticBed.of(t);
  await t.throwsAsync(bed.run(OPEN), { message: /does not exist; .* "tsctl backup create --new-repository data"$/ });
});

test.serial("a faulty backup is noted by the next run, a kill is kept, and hard links count once", async (t) => {
  const bed = await ResticBed.of(t, "head -c 1000 /dev/urandom >one; ln one two; ln one three; echo 123 >other");
  const [good] = await bed.run(CREATE, { $case: "copy", value: { wasKilled: true } });
  t.like(good, { bytes: 1004, wasKilled: true });
  const [faulty] = await bed.run(COPY);
  await bed.run({ $case: "open", value: { faultyIds: [faulty!.id, "00000000"] } });
  t.deepEqual(await bed.run(LIST), [good]);
});
