/** What the real restic does on a node when repositories, locks, files and dump commands fail. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import test, { type ExecutionContext } from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { backupsFolder } from "../../src/agent/backups/node-backup.js";
import { DUMP_FILE } from "../../src/agent/backups/snapshots.js";
import type { ExecSession, ExecSpec, TaskController } from "../../src/agent/runtime/contract.js";
import { Mount_Type as MountType, TaskState, TaskStatus } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { Consistency } from "../../src/api/generated/tswarm/v1/restic.js";
import { pause } from "../../src/async/timeout.js";
import {
  COPY,
  COPY_LIVE,
  CREATE,
  END,
  LIST,
  NEVER,
  PREPARE,
  PRUNE,
  ResticBed,
  type Step,
} from "../agent/backups/restic-bed.js";
import { processTask } from "../agent/runtime/task-bed.js";
import { MAPPED_WRITER, shell } from "../agent/volumes/transfer-bed.js";

const CHILD = fileURLToPath(new URL("../agent/backups/restic-child.js", import.meta.url));
const KEEP_ONE: Step = { $case: "prune", value: { retention: { last: 1 } } };
const ENDLESS = "truncate -s 1T endless";

const locksOf = (bed: ResticBed) =>
  readdirSync(join(bed.repository.location, "locks")).filter((name) => /^\w{64}$/.test(name));

/** Runs a loop in the volume. @returns a function that ends it */
function churn(t: ExecutionContext, bed: ResticBed, body: string): () => Promise<void> {
  const child = spawn("bash", ["-c", `until read -t 0; do ${body}; done`], {
    cwd: bed.data,
    stdio: ["pipe", "ignore", "ignore"],
  });
  const exit = once(child, "exit");
  const stop = async () => {
    child.stdin.end();
    await exit;
  };
  t.teardown(stop);
  return stop;
}

test.serial("writes through a mapping are in the backup, also after the first pass of a run that failed", async (t) => {
  const bed = await ResticBed.of(t, "printf 0 >pages");
  await bed.run(CREATE);
  const writer = spawn("perl", ["-e", MAPPED_WRITER], { cwd: bed.data, stdio: ["pipe", "pipe", "inherit"] });
  t.teardown(() => writer.kill());
  const write = async (letter: string) => {
    writer.stdin.write(letter);
    await once(writer.stdout, "data");
  };
  /** The page is dirty when restic reads it, so the last write changes no time. */
  const prepareThenWrite = async (runId: string, letter: string) => {
    while (!(await Promise.race([bed.step(runId, PREPARE), pause(20)]))) await write("a");
    await write(letter);
  };
  await prepareThenWrite("first", "b");
  const [first] = await bed.step("first", COPY);
  t.is(readFileSync(join(await bed.restore(first!), "pages"), "utf8"), "b");
  await prepareThenWrite("failed", "c");
  const [second] = await bed.run(COPY);
  t.is(readFileSync(join(await bed.restore(second!), "pages"), "utf8"), "c");
});

test.serial("files may come and go during a live copy, but a final pass then leaves no backup", async (t) => {
  const bed = await ResticBed.of(t);
  const files = "mkdir d$n; head -c 200K /dev/urandom >d$n/f; : >f$n";
  const stop = churn(t, bed, `for n in {1..30}; do ${files}; done; rm -rf d* f*`);
  const live = await bed.run(CREATE, PREPARE, COPY_LIVE);
  t.like(live, [{ consistency: Consistency.CONSISTENCY_LIVE }]);
  await stop();
  churn(t, bed, "echo x >>table; sleep 0.01");
  await t.throwsAsync(bed.run(COPY), { message: /table changed while no task was running/ });
  const task = processTask("t1", ["true"], { mounts: [{ type: MountType.VOLUME, source: "data", target: "/data" }] });
  bed.tasks = [{ ...task, status: TaskStatus.fromPartial({ state: TaskState.RUNNING }) }];
  await t.throwsAsync(bed.run(COPY), { message: /is still used by web\.1\.t1$/ });
  t.deepEqual(await bed.run(LIST), live);
});

test.serial("a file that cannot be read fails a backup of either kind, and none is listed", async (t) => {
  // Not even root can open a path that is longer than PATH_MAX.
  const bed = await ResticBed.of(t, "name=$(printf %0250d 0); for _ in {1..17}; do mkdir $name; cd $name; done");
  t.teardown(() => void shell(bed.data, "rm -rf 0*"));
  await bed.run(CREATE);
  for (const step of [COPY_LIVE, COPY]) {
    await t.throwsAsync(bed.run(step), { message: /cannot read ".*" in volume data: .*name too long/ });
  }
  t.deepEqual(await bed.run(LIST), []);
});

test.serial("a full repository and a wrong password are named, and the earlier backup stays intact", async (t) => {
  const bed = await ResticBed.of(t);
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=4m", "full", bed.target]);
  t.teardown(() => void execFileSync("umount", [bed.target]));
  bed.markTarget();
  const earlier = await bed.run(CREATE, COPY);
  shell(bed.data, "head -c 30M /dev/urandom >large");
  const full = { message: /repository .*volume-data is full; .*free space there/ };
  await t.throwsAsync(bed.run(COPY), full);
  shell(bed.target, "cat /dev/zero >filler 2>/dev/null || :");
  await t.throwsAsync(bed.run(COPY), full);
  t.deepEqual(await bed.run(LIST), earlier);
  t.deepEqual(readdirSync(await bed.restore(earlier[0]!)), ["table"]);
  shell(bed.target, "rm filler");

  const { repository } = bed;
  bed.repository = { ...repository, password: "another" };
  await t.throwsAsync(bed.run(CREATE), { message: /wrong password for repository .*; use the recovery key/ });
  bed.repository = repository;
  t.regex(bed.byHand("check", "--read-data"), /no errors were found/);
});

test.serial("snapshots that cannot be listed are an error, and not an empty list", async (t) => {
  const bed = await ResticBed.of(t);
  await bed.run(CREATE);
  shell(bed.repository.location, "rmdir snapshots; ln -s snapshots snapshots");
  // restic tries for about 45 s before it gives up.
  const listed = bed.restic({ stallMs: 300_000 }).backups(NEVER);
  await t.throwsAsync(listed, { message: /volume-data.*too many levels of symbolic links/ });
});

test.serial("a server that is silent or gone is named without its password", async (t) => {
  const bed = await ResticBed.of(t);
  const server = createServer((socket) => socket.on("error", () => socket.destroy()).resume());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  bed.repository = { ...bed.repository, location: `rest:http://me:hidden-word@${address}/data/` };
  const silent = await t.throwsAsync(bed.restic({ stallMs: 3000 }).backups(NEVER));
  t.regex(silent.message, /^repository rest:http:\/\/me:\*\*\*@.* does not respond; check/);
  await once(server.close(), "close");
  const gone = await t.throwsAsync(bed.run(CREATE));
  t.regex(gone.message, /cannot reach repository .*: connection refused; check that the server runs/);
  t.notRegex(gone.message, /hidden-word/);
});

test.serial("the lock of a killed agent is removed, and that of a restic that runs is reported", async (t) => {
  const bed = await ResticBed.of(t);
  await bed.run(CREATE, COPY);
  shell(bed.data, ENDLESS);
  const { location, password } = bed.repository;
  const agent = spawn(process.execPath, [CHILD, bed.nodeId, bed.stateDir, location, password, bed.volume]);
  t.teardown(() => agent.kill("SIGKILL"));
  await until(() => locksOf(bed).length > 0);
  // The kernel may kill restic a moment after the end of its input has told it to remove the lock.
  shell(location, "cp -a locks ../locks");
  agent.kill("SIGKILL");
  await once(agent, "exit");
  await until(() => shell("/", `grep -ls ${bed.nodeId.replace(/.$/, "[$&]")} /proc/[0-9]*/cmdline || :`) === "");
  shell(location, "cp -an ../locks .");
  shell(bed.data, "rm endless");
  await bed.restart();
  t.false(existsSync(backupsFolder(bed.stateDir)));
  const kept = await bed.run(COPY, KEEP_ONE);
  t.deepEqual(await bed.run(LIST), kept);
  t.deepEqual(locksOf(bed), []);

  const other = spawn("restic", ["--no-cache", "backup", "--stdin"], { env: bed.environment });
  t.teardown(() => other.kill("SIGKILL"));
  await until(() => locksOf(bed).length > 0);
  await t.throwsAsync(bed.run(COPY, KEEP_ONE), {
    message: new RegExp(`is locked by PID ${other.pid} on .*; try again`),
  });
  t.is(locksOf(bed).length, 1);
  other.stdin.end("by hand");
  await once(other, "exit");
  await bed.run(KEEP_ONE);
  t.is(JSON.parse(bed.byHand("snapshots", "--json")).length, 2, "a snapshot of somebody else stays");
  t.regex(bed.byHand("check", "--read-data"), /no errors were found/);
});

test.serial("a run that is ended leaves no lock, and its secrets were on no command line and no disk", async (t) => {
  const bed = await ResticBed.of(t, ENDLESS);
  const secret = `secret-${bed.nodeId}`;
  const files = { "rclone-config": Buffer.from(secret) };
  bed.repository = { ...bed.repository, password: secret, environment: { KEY: secret }, files };
  await bed.step("run", CREATE);
  while (!(await bed.steps.step(bed.request("run", PREPARE))).progress?.bytes);
  const search = `grep -rlsD skip 'secret[-]${bed.nodeId}' /proc/[0-9]*/cmdline . --exclude=endless || :`;
  t.is(shell(bed.folder, search), "");
  await bed.step("run", END);
  t.deepEqual(locksOf(bed), []);
  t.deepEqual(await bed.run(LIST), []);
});

test.serial("a dump is listed only if its command has succeeded", async (t) => {
  const bed = await ResticBed.of(t);
  const exec = async ({ command: [program, ...args] }: ExecSpec): Promise<Partial<ExecSession>> => {
    const child = spawn(program!, args);
    const { stdout, stderr } = child;
    return { stdout, stderr, exit: once(child, "close").then(([status]) => status), close: () => child.kill() };
  };
  await bed.restart({ controller: () => ({ exec }) as unknown as TaskController });
  const dump = (script: string): Step => ({ $case: "dump", value: { taskId: "t1", command: ["sh", "-c", script] } });
  const made = await bed.run(CREATE, dump("echo rows"), PRUNE);
  t.like(made, [{ consistency: Consistency.CONSISTENCY_DUMP, bytes: 5 }]);
  await t.throwsAsync(bed.run(dump("echo half; echo first >&2; echo no such table >&2; exit 3")), {
    message: /the dump command exited with status 3: first; no such table$/,
  });
  await t.throwsAsync(bed.run(dump(":")), { message: /wrote nothing/ });
  const folder = backupsFolder(bed.stateDir);
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=280m", "small", folder]);
  t.teardown(() => void execFileSync("umount", [folder]));
  await t.throwsAsync(bed.run(dump("exec cat /dev/zero")), { message: /too little space for the dump/ });
  t.deepEqual(readdirSync(folder), []);

  t.deepEqual(await bed.run(LIST), made);
  t.deepEqual(readdirSync(await bed.restore(made[0]!)), [DUMP_FILE]);
  const output = new PassThrough();
  const [content] = await Promise.all([text(output), bed.restic().read(made[0]!.id, DUMP_FILE, output, NEVER)]);
  t.is(content, "rows\n");
});
