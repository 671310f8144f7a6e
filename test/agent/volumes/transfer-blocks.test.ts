/** Tests that later passes send only the changed blocks of large files, and still make an exact copy. */
import { spawnSync } from "node:child_process";
import { closeSync, openSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { BlockChannel, type BlockRequest } from "../../../src/agent/volumes/transfer/blocks/block-channel.js";
import { transfersFolder } from "../../../src/agent/volumes/transfer/transfer-context.js";
import { bundlePath } from "../../../src/host/installation.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { BedMove, BedNode, describeTree, shell } from "./transfer-bed.js";

test.beforeEach((t) => t.timeout(300_000));

/** `large` makes files just above the limit, which end within a block. `poke` changes a few bytes, and keeps the size and the time. */
const TOOLS = `
large() { for name; do head -c 4300001 /dev/urandom >"./$name"; done; }
poke() { time=$(stat -c %y "./$1"); head -c 9 /dev/urandom | dd of="./$1" bs=1 seek=\${2:-3000000} conv=notrunc status=none; touch -d "$time" "./$1"; }
`;
/** Far less than one large file. */
const FEW_BYTES = 500_000;

async function afterFirstPass(t: ExecutionContext, script: string): Promise<BedMove> {
  const move = await BedMove.of(new BedNode(t), new BedNode(t), TOOLS + script);
  await move.begin();
  await move.copy("live");
  return move;
}

/** Changes the volume and runs the final pass, after which the copy has to be exact. @returns the bytes sent */
async function finish(t: ExecutionContext, move: BedMove, script: string): Promise<number> {
  shell(move.data, TOOLS + script);
  const wanted = describeTree(move.data);
  const bytes = await move.copy("final");
  t.deepEqual(describeTree(await move.staging()), wanted);
  t.deepEqual(describeTree(move.data), wanted);
  await move.commit();
  return bytes;
}

test("only changed blocks are sent of files that are written, grow, shrink, are replaced or are renamed", async (t) => {
  const move = await afterFirstPass(
    t,
    String.raw`mkdir folder; large written $'odd\n\xff*' grows regrows replaced segment1 folder/file cold
    truncate -s 6M regrows; poke regrows 4400000; poke regrows 6000000; truncate -s 20M sparse; touch -d '2 days ago' cold
    chown 5:6 written; chmod 6755 written; setfattr -n security.capability -v 0x0100000200200000000000000000000000000000 written
    setfattr -n user.a -v 1 replaced; setfacl -m u:123:rw replaced; setfacl -d -m u:123:rwx .`,
  );
  const { ino } = statSync(join(await move.staging(), "written"));
  shell(move.data, `${TOOLS} poke written 0; echo more >>grows; truncate -s 4399500 regrows; mv segment1 segment2`);
  t.true((await move.copy("live")) < FEW_BYTES);
  const bytes = await finish(
    t,
    move,
    String.raw`poke written 8190; poke written 4299992; poke $'odd\n\xff*'; poke cold; poke sparse 9000000
    setfattr -n security.capability -v 0x0100000200200000000000000000000000000000 written
    head -c 20000 /dev/urandom >>grows; truncate -s 7M regrows; dd if=/dev/zero of=grows bs=8k count=2 conv=notrunc status=none
    cat replaced >new; setfacl -b new; poke new; mv new replaced; touch -d '1960-01-01 00:00:00.000000007' replaced
    mv segment2 segment3; mv folder renamed; poke renamed/file; truncate -s 30M holes; poke holes; setfacl -b holes`,
  );
  t.true(bytes < FEW_BYTES, `${bytes} bytes`);
  const arrived = (await move.target.volume(move.name))!.mountpoint;
  t.is(statSync(join(arrived, "written")).ino, ino);
  for (const name of ["sparse", "holes"]) t.true(statSync(join(arrived, name)).blocks * 512 < 1 << 20, name);
  t.deepEqual(move.source.logged, []);
});

test("large files arrive exactly when they are linked, separated, swapped or take the place of another type", async (t) => {
  const move = await afterFirstPass(
    t,
    `large pair1 single left right shrinks gone tampered; ln pair1 pair2; touch -r left right
    mkdir was-folder ../outside; echo x >was-folder/file; ln -s ../outside was-link; ln -s ../outside/file link; mkfifo fifo`,
  );
  // The source's checksums are no longer those of this copy.
  shell(await move.staging(), `${TOOLS} poke tampered 0; mkdir ../outside`);
  await finish(
    t,
    move,
    `cp -p pair1 copy; mv copy pair2; poke pair2; ln single second; poke single; mv left middle; mv right left; mv middle right
    truncate -s 100 shrinks; poke tampered; rm -r gone was-folder was-link link fifo; mkdir was-link; large was-folder was-link/file link fifo`,
  );
  t.deepEqual(move.source.logged, []);
});

test("the first pass fetches the checksums, and files are sent whole with a warning when a block run fails", async (t) => {
  const move = await afterFirstPass(t, "large first second");
  const folder = transfersFolder(move.source.stateDir);
  const blocks = join(folder, readdirSync(folder)[0]!, "blocks");
  t.is(readdirSync(blocks).filter((name) => name.endsWith(".sums")).length, 2);
  shell(blocks, `sums=$(echo *-${statSync(join(move.data, "second")).ino}.sums); rm $sums; mkdir $sums`);
  t.true((await finish(t, move, "poke first; poke second")) > 8_600_000);
  t.regex(
    move.source.logged.join(),
    /^the large files of volume \S+ are sent whole, which takes longer, .* failed: EISDIR/,
  );
});

/** Requests that name something outside of the volume. The receiver runs unconfined here, so only its own checks hold. */
const OUTSIDE: Readonly<Record<string, (outside: string) => Partial<BlockRequest>>> = {
  "a parent folder": () => ({ path: "./../outside/file" }),
  "an absolute path": (outside) => ({ path: `${outside}/file` }),
  "a link to a file": () => ({ path: "./to-file" }),
  "a link to a folder": () => ({ path: "./to-folder/new" }),
  "a hard link": () => ({ path: "./hard" }),
  "a copy behind a link": (outside) => {
    const { ino, size, mtimeNs, ctimeNs } = statSync(join(outside, "file"), { bigint: true });
    return { path: "./taken", known: { path: "./to-folder/file", stamp: `${ino} ${size} ${mtimeNs} ${ctimeNs}` } };
  },
};
for (const [what, requestOf] of Object.entries(OUTSIDE)) {
  test(`the receiver changes nothing outside of the volume through ${what}`, (t) => {
    const folder = temporaryDirectory(t);
    const outside = join(folder, "outside");
    const requests = join(folder, "requests");
    shell(
      folder,
      "mkdir volume outside; cd volume; echo x >../outside/file; ln -s ../outside to-folder; ln -s ../outside/file to-file; ln ../outside/file hard",
    );
    const before = describeTree(outside);
    writeFileSync(requests, "");
    const input = openSync(requests, "r");
    const output = openSync(requests, "w");
    new BlockChannel(input, output).send({ kind: "open", size: 0, ...requestOf(outside) } as BlockRequest);
    const program = [bundlePath("volume-blocks"), "receive", join(folder, "volume")];
    const ended = spawnSync(process.execPath, program, { stdio: ["ignore", "ignore", "pipe", input, "pipe"] });
    for (const file of [input, output]) closeSync(file);
    t.regex(`${ended.output[4]}${ended.stderr}`, /"refused"|"sums"|a path is not within the volume/);
    t.deepEqual(describeTree(outside), before);
  });
}
