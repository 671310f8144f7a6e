/** What the real restic does on a node when its store loses or changes files, or does not let it delete any. */
import { execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import test, { type ExecutionContext } from "ava";
import { until } from "../../scripts/fabric/poll.js";
import type { Snapshot } from "../../src/api/generated/tswarm/v1/restic.js";
import { COPY, CREATE, END, LIST, NEVER, PREPARE, PRUNE, ResticBed, type Step } from "../agent/backups/restic-bed.js";
import { describeTree, shell } from "../agent/volumes/transfer-bed.js";
import { seededContent } from "../chance.js";
import { PROJECT } from "../sources.js";

const nextContent = seededContent();
const CHILD = fileURLToPath(new URL("../agent/backups/restic-child.js", import.meta.url));
const CHECK: Step = { $case: "check", value: {} };
const VERIFY: Step = { $case: "check", value: { part: 1, parts: 1 } };
const REMOVE_DAMAGED: Step = { $case: "prune", value: { removesDamaged: true } };
const keep = (last: number): Step => ({ $case: "prune", value: { retention: { last } } });
const FILL = "head -c 300K /dev/urandom >table";

/** Runs steps as the leader does, who passes on what a check has found. */
async function run(bed: ResticBed, ...steps: readonly Step[]) {
  const runId = randomBytes(8).toString("hex");
  const result = { id: "", damaged: [] as readonly string[], cause: "", remedy: "", warnings: [] as readonly string[] };
  try {
    for (const step of steps) {
      const { snapshots, damage, warnings } = await bed.answer(runId, step);
      result.id = snapshots[0]?.id ?? result.id;
      result.warnings = warnings;
      if (step.$case !== "check") continue;
      bed.damagedIds = damage?.snapshotIds ?? [];
      result.damaged = bed.damagedIds;
      result.cause = damage?.cause ?? "";
      result.remedy = damage?.remedy ?? "";
    }
    return result;
  } finally {
    await bed.step(runId, END);
  }
}

/** Makes a backup of one file. @returns the files that hold it */
async function backedUp(t: ExecutionContext) {
  const bed = await ResticBed.of(t, FILL);
  const { id } = await run(bed, CREATE, COPY);
  const find = (tests: string) => join(bed.repository.location, shell(bed.repository.location, `find ${tests}`).trim());
  const data = find("data -type f -size +100k");
  const tree = find("data -type f -size -100k");
  return { bed, id, data, tree, index: find("index -type f"), snapshot: find("snapshots -type f") };
}

function flipBit(path: string): void {
  const content = readFileSync(path);
  content[100]! ^= 1;
  writeFileSync(path, content);
}

const restore = (bed: ResticBed, id: string) => bed.restore({ id } as Snapshot);
const listed = async (bed: ResticBed) => (await bed.run(LIST)).map(({ id }) => id);

async function assertWhole(t: ExecutionContext, bed: ResticBed, id: string): Promise<void> {
  t.deepEqual(describeTree(await restore(bed, id)), describeTree(bed.data));
}

/** Serves the bed's target as an append-only store, and has the bed use it. @returns a function that ends the server */
async function serveAppendOnly(t: ExecutionContext, bed: ResticBed): Promise<() => Promise<void>> {
  const args = ["serve", "restic", "--append-only", "--cache-objects=false", "--addr=127.0.0.1:0", bed.target];
  const server = spawn(`${PROJECT}/build/rclone/usr/bin/rclone`, args, { stdio: ["ignore", "ignore", "pipe"] });
  const exit = once(server, "exit");
  const stop = async () => {
    server.kill("SIGKILL");
    await exit;
  };
  t.teardown(stop);
  const url = await new Promise<string>((resolve) => {
    createInterface(server.stderr).on("line", (line) => {
      const found = /http:\/\/127\.0\.0\.1:\d+/.exec(line);
      if (found) resolve(found[0]);
    });
  });
  bed.repository = { ...bed.repository, location: `rest:${url}/volume-data/` };
  return stop;
}

for (const [name, harm] of Object.entries({
  deleted: rmSync,
  "cut short": (path: string) => truncateSync(path, 1000),
})) {
  test.serial(`a data file that is ${name} is found by the next backup, and the one after it heals all`, async (t) => {
    const { bed, id, data } = await backedUp(t);
    harm(data);
    const second = await run(bed, PREPARE, COPY, CHECK);
    t.like(second, { damaged: [id, second.id], remedy: "" });
    t.regex(second.cause, /volume-data is damaged: 1 data file is missing or cut short$/);
    await t.throwsAsync(restore(bed, id), {
      message: /^backup \w+ cannot be restored, .* is damaged: .*: choose another/,
    });
    t.like(await run(bed, PREPARE, COPY, VERIFY, PRUNE), { cause: "", warnings: [] });
    await assertWhole(t, bed, id);
  });
}

test.serial("a lost folder or index, or a corrupt index, does not fail the next backup", async (t) => {
  for (const harm of ["tree", "index", "corrupt index"]) {
    const { bed, tree, index } = await backedUp(t);
    if (harm === "corrupt index") flipBit(index);
    else rmSync(harm === "tree" ? tree : index);
    const next = await run(bed, PREPARE, COPY, VERIFY);
    t.false(next.damaged.includes(next.id), harm);
    t.is(next.remedy, "", harm);
    await assertWhole(t, bed, next.id);
  }
});

test.serial("a check alone repairs the index, and finds a lost folder that the run has in its cache", async (t) => {
  const { bed, id, tree, index } = await backedUp(t);
  flipBit(index);
  t.like(await run(bed, CHECK), { damaged: [], remedy: "" });
  shell(bed.repository.location, "rm index/*");
  t.like(await run(bed, CHECK), { damaged: [], remedy: "" });
  await assertWhole(t, bed, id);
  await bed.step("run", COPY);
  rmSync(tree);
  t.true((await bed.answer("run", CHECK)).damage?.snapshotIds.includes(id));
});

test.serial("a flipped bit is found by reading, and is repaired or its file is named", async (t) => {
  for (const kind of ["data", "tree"] as const) {
    const { bed, id, [kind]: pack } = await backedUp(t);
    flipBit(pack);
    await t.throwsAsync(restore(bed, id), { message: /cannot be restored, .* is damaged/ });
    const found = await run(bed, kind === "data" ? VERIFY : CHECK);
    t.deepEqual(found.damaged, [id]);
    t.regex(found.cause, /1 data file is corrupt/);
    // restic 0.17 and later repair it.
    if (found.remedy !== "") {
      t.regex(found.remedy, /^move data\/\S+ out of the repository, then back up again$/);
      await t.throwsAsync(run(bed, VERIFY, REMOVE_DAMAGED), {
        message: /no backup was removed, because the damaged backups may be repairable/,
      });
      shell(bed.repository.location, `rm ${found.remedy.split(" ")[1]}`);
      await run(bed, CHECK);
    }
    const next = await run(bed, COPY, VERIFY);
    t.like(next, { remedy: "" });
    await assertWhole(t, bed, next.id);
  }
});

test.serial(
  "a backup that stays damaged fails no other, displaces none, and goes when it expires or on request",
  async (t) => {
    const { bed, id: whole } = await backedUp(t);
    const { location } = bed.repository;
    const damagedBackup = async () => {
      shell(bed.data, "head -c 900K /dev/urandom >table");
      const { id } = await run(bed, COPY);
      shell(location, "find data -type f -size +800k -delete");
      shell(bed.data, FILL);
      return id;
    };
    const damaged = await damagedBackup();
    const third = await run(bed, COPY, CHECK, keep(2));
    t.like(third, { damaged: [damaged], remedy: "", warnings: [] });
    t.deepEqual(await listed(bed), [whole, damaged, third.id]);
    const fourth = await run(bed, COPY, CHECK, keep(2));
    t.deepEqual(await listed(bed), [third.id, fourth.id]);
    await damagedBackup();
    t.regex((await run(bed, CHECK, keep(1))).warnings.join(), /^no space is freed .* --remove-damaged"$/);
    await run(bed, CHECK, REMOVE_DAMAGED);
    t.deepEqual(await listed(bed), [fourth.id]);
    t.regex(bed.byHand("check", "--read-data"), /no errors were found/);
  },
);

test.serial("a corrupt snapshot file is named, and a damaged note of volumes is written again", async (t) => {
  const { bed, id, snapshot } = await backedUp(t);
  flipBit(snapshot);
  const found = await run(bed, COPY, CHECK);
  t.like(found, { damaged: [id], remedy: "" });
  t.true(found.cause.includes(`snapshots/${id}* is corrupt`));

  bed.volume = "";
  bed.repository = { ...bed.repository, location: join(bed.target, "state") };
  await run(bed, CREATE, { $case: "noteVolumes", value: { names: ["db"] } });
  shell(bed.repository.location, "find data -type f -delete");
  t.like(await run(bed, CHECK, PRUNE), { damaged: [], warnings: [] });
  t.like(await run(bed, VERIFY), { cause: "" });
  t.deepEqual(await bed.restic().volumes(NEVER), ["db"]);
});

test.serial("what a killed restic leaves is no damage, and a check neither minds a lock nor takes one", async (t) => {
  const { bed } = await backedUp(t);
  const packs = () => shell(bed.repository.location, "find data -type f ! -name '*tmp*'").split("\n").length;
  const before = packs();
  const other = spawn("restic", ["--no-cache", "backup", "--stdin"], { env: bed.environment });
  t.teardown(() => other.kill("SIGKILL"));
  other.stdin.on("error", () => undefined).write(nextContent(60 << 20));
  await until(() => packs() !== before);
  other.kill("SIGKILL");
  await once(other, "exit");
  const locks = readdirSync(join(bed.repository.location, "locks"));
  t.is(locks.length, 1);
  t.like(await run(bed, VERIFY), { cause: "" });
  t.deepEqual(readdirSync(join(bed.repository.location, "locks")), locks);
});

test.serial("a check that reads slowly reports progress, and does not count as a stall", async (t) => {
  const bed = await ResticBed.of(t, "head -c 12M /dev/urandom >table");
  await run(bed, CREATE, COPY);
  const reads: number[] = [];
  const args = ["check", "--read-data", "--limit-download=1024"];
  await bed.restic({ stallMs: 8000 }).inspect({ args, onRead: (bytes) => reads.push(bytes) }, NEVER);
  t.true(reads.length > 2 && reads.at(-1)! > 6 << 20, reads.join());
});

test.serial(
  "an append-only store warns only of a retention, hides a faulty backup, and says what repairs it",
  async (t) => {
    const { bed, id, data } = await backedUp(t);
    const local = bed.repository;
    const stop = await serveAppendOnly(t, bed);
    const second = await run(bed, PREPARE, COPY, CHECK, PRUNE);
    t.like(second, { cause: "", warnings: [] });
    const { warnings } = await run(bed, keep(1));
    t.regex(warnings.join("\n"), /^old backups are not removed, .* is append-only: .*; set keep=all, [^\n]*$/);
    const facts = { kind: "stopped", timeMs: Date.now(), bytes: 0, nodeName: "", labels: {} } as const;
    const verify = () => Promise.reject(new Error("a file has changed"));
    await t.throwsAsync(bed.restic().save({ data: bed.data, facts, parent: undefined, verify }, NEVER), {
      message: "a file has changed",
    });
    t.deepEqual(await listed(bed), [id, second.id]);
    t.deepEqual(readdirSync(join(local.location, "locks")), []);

    rmSync(data);
    const found = await run(bed, CHECK, keep(1));
    t.deepEqual(found.damaged, [id, second.id]);
    t.regex(found.remedy, /^run "restic rebuild-index" on the repository with credentials that may delete files/);
    execFileSync("restic", ["--no-cache", "rebuild-index"], {
      env: { ...bed.environment, RESTIC_REPOSITORY: local.location },
      stdio: "pipe",
    });
    t.like(await run(bed, COPY, VERIFY), { cause: "" });

    await stop();
    await t.throwsAsync(run(bed, CHECK), { message: /cannot reach repository .*connection refused/ });
  },
);

test.serial("restic is found in /usr/local/bin, also as a link to another folder", async (t) => {
  const bed = await ResticBed.of(t);
  const script = `cp /usr/bin/restic "$1/restic"; mount --bind /dev/null /usr/bin/restic
    cp "$2" "$1/node"; mount -t tmpfs local /usr/local/bin; ln -s "$1/restic" /usr/local/bin
    folder=$1; shift 2; exec "$folder/node" "$@"`;
  const { location, password } = bed.repository;
  const child = [process.execPath, CHILD, bed.nodeId, bed.stateDir, location, password, bed.volume];
  execFileSync("unshare", ["--mount", "sh", "-ec", script, "sh", bed.folder, ...child]);
  t.deepEqual(readdirSync(join(bed.stateDir, "restored")), ["table"]);
});
