/** Tests transfers between two nodes that keep volumes in their own folders, with the real rsync and real TLS. */

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { connect } from "node:net";
import { basename, join } from "node:path";
import { status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { transfersFolder } from "../../../src/agent/volumes/transfer/transfer-context.js";
import {
  Mount,
  Mount_Type as MountType,
  TaskState,
  TaskStatus,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { makeRootCa } from "../../../src/security/pki/root-ca.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { processTask } from "../runtime/task-bed.js";
import { draft } from "./compliance.js";
import { BedMove, BedNode, describeTree, MAPPED_WRITER, shell, VARIED_FILES, workerIdentity } from "./transfer-bed.js";

test.beforeEach((t) => t.timeout(300_000));

const newMove = (t: ExecutionContext, script?: string) => BedMove.of(new BedNode(t), new BedNode(t), script);

/** Waits until what was written up to now is old enough for a pass to rely on its change times. */
async function settled(): Promise<void> {
  const second = Math.floor(Date.now() / 1000);
  await until(() => Date.now() >= (second + 3) * 1000 + 50);
}

/** Returns the processes that have a folder of this name, or one below it, mounted. */
function processesWith(folderName: string): readonly string[] {
  return readdirSync("/proc").filter((pid) => {
    try {
      return /^\d+$/.test(pid) && readFileSync(`/proc/${pid}/mountinfo`, "utf8").includes(`/${folderName}`);
    } catch {
      return false;
    }
  });
}

test.serial("a volume arrives with all of its metadata, and the old copy stays under another name", async (t) => {
  const move = await newMove(t, VARIED_FILES);
  const { source, target, name } = move;
  const before = describeTree(move.data);
  await move.begin();
  await move.copy("live");
  t.is(await target.volume(name), undefined, "a partial copy never has the real name");
  const arrived = await move.complete();
  t.deepEqual(describeTree(arrived), before);
  t.true(statSync(join(arrived, "sparse")).blocks * 512 < 1 << 20);
  t.deepEqual((await target.volume(name))!.labels, { tier: "db", "tswarm.volume.moved-in": move.id });
  await move.retire();
  await move.step(target, { $case: "finish", value: {} });
  t.deepEqual(await source.namesLike(name), [move.oldCopyName]);
  t.deepEqual(await target.namesLike(name), [name]);
  t.deepEqual(describeTree((await source.volume(move.oldCopyName))!.mountpoint), before);
  for (const { stateDir } of [source, target]) t.deepEqual(readdirSync(transfersFolder(stateDir)), []);
});

test.serial("the final pass finds changes that keep size and time, and sends nothing else", async (t) => {
  const move = await newMove(
    t,
    `${VARIED_FILES}
    head -c 8M /dev/urandom >large; mkdir left right was-folder; echo a >left/same; echo b >right/same; touch -r left/same right/same
    echo x >was-folder/file; echo x >was-file; echo x >gone; echo twin >twin1; cp -p twin1 twin2; echo pair >pair1; ln pair1 pair2`,
  );
  await settled();
  await move.begin();
  t.true((await move.copy("live")) > 8 << 20);
  shell(
    move.data,
    String.raw`
    rewrite() { time=$(stat -c %y "./$1"); printf "$2" | dd of="./$1" conv=notrunc status=none; touch -d "$time" "./$1"; }
    for name in $'new\nline' -dash '#hash' ';semi' $'\xff\xfe' ' blank ' '*' 'back\#012slash' link1 deep/er/table; do rewrite "$name" two; done
    mv left middle; mv right left; mv middle right
    rm -r gone was-folder was-file; echo y >was-folder; mkdir was-file; echo y >was-file/file
    ln -f twin1 twin2; cp -p pair1 pair; mv pair pair2
    setfattr -x user.a attributes; setfacl -b acl; chmod u-s setuid; chown 1:1 .`,
  );
  const wanted = describeTree(move.data);
  t.true((await move.copy("final")) < 100_000);
  await move.commit();
  t.deepEqual(describeTree((await move.target.volume(move.name))!.mountpoint), wanted);
});

test("a page that was dirty in a shared mapping before a pass is sent again when it is written after it", async (t) => {
  const move = await newMove(t, "printf 0 >pages");
  const writer = spawn("perl", ["-e", MAPPED_WRITER], { cwd: move.data, stdio: ["pipe", "pipe", "inherit"] });
  t.teardown(() => writer.kill());
  const write = async (letter: string) => {
    writer.stdin.write(letter);
    await once(writer.stdout, "data");
  };
  await write("a");
  await settled();
  await move.begin();
  await move.copy("live");
  await write("b");
  t.is(readFileSync(join(await move.complete(), "pages"), "utf8"), "b");
});

test.serial("live passes tolerate files that come, go and change their type, and the result is exact", async (t) => {
  const move = await newMove(t);
  const churn = `while :; do for n in 1 2 3 4 5 6 7 8; do
    mkdir -p d$n/e; head -c 300K /dev/urandom >d$n/e/f; ln -f d$n/e/f h$n; rm -rf t$n; mv d$n t$n; : >h$n
    m=$((RANDOM % 8 + 1)); rm -rf t$m; case $((RANDOM % 3)) in 0) echo x >t$m ;; 1) ln -s t$n t$m ;; esac
  done; done`;
  const writer = spawn("bash", ["--norc", "-c", churn], {
    cwd: move.data,
    detached: true,
    stdio: ["ignore", "pipe", "ignore"],
  });
  const closed = once(writer.stdout.resume(), "close");
  try {
    await move.begin();
    for (let pass = 0; pass < 4; pass++) await move.copy("live");
  } finally {
    process.kill(-writer.pid!, "SIGKILL");
    await closed;
  }
  t.deepEqual(describeTree(await move.complete()), describeTree(move.data));
});

test("links on the target do not lead the receiver out of the volume", async (t) => {
  const source = new BedNode(t);
  const target = new BedNode(t);
  const outside = join(target.stateDir, "outside");
  mkdirSync(outside);
  const move = await BedMove.of(source, target, "ln -s ../../../outside folder; ln -s ../../../outside/file file");
  await settled();
  await move.begin();
  await move.copy("live");
  t.true(existsSync(join(await move.staging(), "folder")), "the link leads somewhere on the target");
  shell(move.data, "rm folder file; mkdir folder; echo x >folder/inner; echo x >file");
  t.deepEqual(describeTree(await move.complete()), describeTree(move.data));
  t.deepEqual(readdirSync(outside), []);
});

const IMPOSTORS = {
  "another node": () => workerIdentity("other"),
  "another cluster": (id: string) => workerIdentity(id, { clusterId: "other" }),
  "another root": (id: string) => workerIdentity(id, { ca: makeRootCa(Date.now() - 3_600_000) }),
};
for (const [what, identityOf] of Object.entries(IMPOSTORS)) {
  for (const side of ["source", "target"] as const) {
    test(`nothing is copied when the ${side} has the certificate of ${what}`, async (t) => {
      const move = await newMove(t);
      await move[side].restart({ identity: identityOf(move[side].id) });
      await move.begin();
      await t.throwsAsync(move.copy("live"), { message: /^cannot (connect to the target|copy volume)/ });
      t.deepEqual(readdirSync(await move.staging()), []);
    });
  }
}

test("idle connections are limited, and do not keep the source out", async (t) => {
  const move = await newMove(t);
  await move.begin();
  const idle = Array.from({ length: 40 }, () =>
    connect(move.address.port, "127.0.0.1")
      .on("error", () => {})
      .resume(),
  );
  await until(() => idle.filter(({ destroyed }) => !destroyed).length === 16);
  t.is(readFileSync(join(await move.complete(), "table"), "utf8"), "rows\n");
  await until(() => idle.every(({ destroyed }) => destroyed));
});

test("a step that is asked for again gives its result without running again", async (t) => {
  const move = await newMove(t);
  await move.begin();
  const { address } = move;
  await move.copy("live");
  await move.begin();
  t.deepEqual(move.address, address);
  t.deepEqual(readdirSync(await move.staging()), ["table"]);
  await move.complete();
  await move.commit();
  await move.source.restart();
  await move.retire();
  await move.retire();
  await move.source.restart();
  await move.source.volumes.create(draft(move.name));
  await move.retire();
  t.deepEqual(await move.source.namesLike(move.name), [move.name, move.oldCopyName], "a new volume is left alone");
});

test("a restarted source sends everything again, and a restarted target commits nothing", async (t) => {
  const move = await newMove(t);
  await move.begin();
  await move.copy("live");
  await move.source.restart();
  await t.throwsAsync(move.copy("live"), { message: /agent was restarted/ });
  shell(move.data, "cp -p table before; echo ROWS >table; touch -r before table");
  await move.begin();
  await move.copy("final");
  t.is(readFileSync(join(await move.staging(), "table"), "utf8"), "ROWS\n");
  await move.target.restart();
  await t.throwsAsync(move.commit(), { message: /agent was restarted/ });
  await move.begin();
  await move.copy("live");
  await t.throwsAsync(move.commit(), { message: /has not received the last changes/ });
});

test("discard ends a running copy, and leaves nothing of the move", async (t) => {
  const move = await newMove(t, "truncate -s 1T endless");
  await move.begin();
  const staging = await move.staging();
  const copy = t.throwsAsync(move.copy("live"));
  await until(() => readdirSync(staging).length > 0);
  t.notDeepEqual(processesWith(move.name), []);
  await move.discard();
  await copy;
  t.deepEqual(processesWith(move.name), []);
  t.deepEqual(await move.target.namesLike(move.name), []);
  t.deepEqual(readdirSync(move.data), ["endless"]);
  await t.throwsAsync(move.begin(), { message: /has already finished or was cancelled on this node/ });
});

test("no rsync outlives an agent that is killed", async (t) => {
  const folder = temporaryDirectory(t);
  const program = `import { BedMove, BedNode } from ${JSON.stringify(import.meta.resolve("./transfer-bed.js"))};
    const node = () => new BedNode({ log() {}, teardown() {} });
    const move = await BedMove.of(node(), node(), "truncate -s 1T endless");
    await move.begin();
    await move.copy("live");`;
  const env = { ...process.env, TMPDIR: folder };
  const agent = spawn(process.execPath, ["--input-type=module", "--eval", program], { env, stdio: "ignore" });
  t.teardown(() => agent.kill("SIGKILL"));
  await until(() => shell(folder, "find . -name '.endless*' 2>/dev/null || :") !== "");
  t.notDeepEqual(processesWith(basename(folder)), []);
  agent.kill("SIGKILL");
  await t.notThrowsAsync(until(() => processesWith(basename(folder)).length === 0));
});

test("discard removes a committed copy, also after a restart, and never a volume that the move did not create", async (t) => {
  const move = await newMove(t);
  const { target, name } = move;
  await move.begin();
  await move.complete();
  await target.restart();
  await move.discard();
  t.deepEqual(await target.namesLike(name), []);

  const other = await BedMove.of(move.source, target);
  await other.begin();
  await other.copy("final");
  await target.volumes.create(draft(other.name));
  await t.throwsAsync(other.commit(), { message: /already exists on this node/ });
  await other.discard();
  t.deepEqual(await target.namesLike(other.name), [other.name]);
});

test("the old copy does not take the place of a volume that has its name", async (t) => {
  const move = await newMove(t);
  await move.begin();
  await move.complete();
  const { mountpoint } = await move.source.volumes.create(draft(move.oldCopyName));
  shell(mountpoint, "echo other >table");
  await t.throwsAsync(move.retire(), { code: status.FAILED_PRECONDITION, message: /\.moved already exists/ });
  t.deepEqual(
    [move.data, mountpoint].map((folder) => shell(folder, "cat table")),
    ["rows\n", "other\n"],
  );
});

test("a node with --no-host-access neither sends nor receives a volume, but cleans up after an earlier move", async (t) => {
  const move = await newMove(t);
  const { source, target, name } = move;
  await move.begin();
  const refusal = { code: status.FAILED_PRECONDITION, message: /--no-host-access/ };
  await target.restart({ noHostAccess: true });
  await t.throwsAsync(move.begin(), refusal);
  await source.restart({ noHostAccess: true });
  await t.throwsAsync(move.step(source, { $case: "inspect", value: {} }), refusal);
  await move.discard();
  t.deepEqual([await source.namesLike(name), await target.namesLike(name)], [[name], []]);
});

test("finish removes a copy that is only staged, and leaves the volume that the target has got meanwhile", async (t) => {
  const move = await newMove(t);
  const { target, name } = move;
  await move.begin();
  await move.copy("live");
  await target.volumes.create(draft(name));
  await move.step(target, { $case: "finish", value: {} });
  t.deepEqual(await target.namesLike(name), [name]);
});

for (const since of ["has finished", "has given the volume to a task"] as const) {
  test(`a manager from a backup cannot discard or retire a volume when the node ${since}`, async (t) => {
    const move = await newMove(t);
    const { source, target, name } = move;
    await move.begin();
    await move.complete();
    if (since === "has finished") {
      await move.retire();
      await move.step(target, { $case: "finish", value: {} });
      await source.volumes.remove(move.oldCopyName);
      await source.volumes.create(draft(name));
    } else {
      const user = { taskId: "t1", name: "db.1" };
      await source.volumes.hold(user, [draft(name)]);
      await target.volumes.containerMounts(user, [Mount.fromPartial({ type: MountType.VOLUME, source: name })]);
      for (const { volumes } of [source, target]) await volumes.release(user.taskId);
    }
    for (const node of [source, target]) await node.restart();
    await move.retire();
    await move.discard();
    for (const node of [source, target]) t.deepEqual(await node.namesLike(name), [name]);
  });
}

/** Puts the volumes of a node on a file system of their own. */
function mountVolumes(t: ExecutionContext, node: BedNode, ...how: readonly string[]): void {
  const folder = join(node.stateDir, "volumes");
  mkdirSync(folder);
  execFileSync("mount", [...how, "test", folder]);
  t.teardown(() => execFileSync("umount", ["--lazy", folder]));
}

test("too little space is refused with both figures, and a disk that fills up fails a live pass", async (t) => {
  const target = new BedNode(t);
  mountVolumes(t, target, "-t", "tmpfs", "-o", "size=130m");
  const large = await BedMove.of(new BedNode(t), target, "head -c 4M /dev/urandom >file");
  await t.throwsAsync(large.begin(), {
    message: /^not enough space .*: 130\.0 MiB are free, and 132\.4 MiB are needed/,
  });
  const growing = await BedMove.of(large.source, target);
  await growing.begin();
  execFileSync("mount", ["-o", "remount,size=1m", join(target.stateDir, "volumes")]);
  shell(growing.data, "head -c 20M /dev/urandom >file");
  await t.throwsAsync(growing.copy("live"), { message: /^cannot copy volume .*No space left on device/ });
});

test("attributes that the target cannot store fail a live pass", async (t) => {
  const target = new BedNode(t);
  mountVolumes(t, target, "-t", "ramfs");
  const move = await BedMove.of(new BedNode(t), target, "echo x >file; setfattr -n user.a -v 1 file");
  await move.begin();
  await t.throwsAsync(move.copy("live"), { message: /^cannot copy volume .*not supported/ });
});

test("a missing volume, a mount in the volume and a name that the target has are refused", async (t) => {
  const taken = await newMove(t);
  await taken.target.volumes.create(draft(taken.name));
  await t.throwsAsync(taken.begin(), { message: /^volume data-\w+ already exists on this node; choose another node/ });
  const missing = await newMove(t);
  await missing.source.volumes.remove(missing.name);
  await t.throwsAsync(missing.begin(), { message: /^volume data-\w+ is missing on this node$/ });
  const mounted = await newMove(t, "mkdir inner; mount -t tmpfs test inner");
  t.teardown(() => shell(mounted.data, "umount --lazy inner"));
  await t.throwsAsync(mounted.begin(), { message: /cannot be moved: a file system is mounted in it, at .*inner"$/ });
});

test("the final pass is refused while a task may write, and fails when anything else does", async (t) => {
  const move = await newMove(t);
  const task = processTask("t1", ["true"], {
    mounts: [{ type: MountType.VOLUME, source: move.name, target: "/data" }],
  });
  move.source.tasks = [{ ...task, status: TaskStatus.fromPartial({ state: TaskState.READY }) }];
  await move.begin();
  await move.copy("live");
  await t.throwsAsync(move.copy("final"), { message: /is still used by web\.1\.t1$/ });
  move.source.tasks = [{ ...task, status: TaskStatus.fromPartial({ state: TaskState.SHUTDOWN }) }];
  await move.copy("final");
  // The node asks for its network when the files have been listed, and are about to be sent.
  await move.source.restart({
    network: () => {
      shell(move.data, "echo late >table");
      return { hostAddress: "127.0.0.1", publishedPorts: [] };
    },
  });
  await move.begin();
  await t.throwsAsync(move.copy("final"), { message: /exactly: \.\/table changed while no task was running$/ });
});
