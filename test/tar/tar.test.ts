/** Tests the reader and the writer against each other, and each against GNU tar. */
import { execFileSync } from "node:child_process";
import { mkdirSync, truncateSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import test from "ava";
import * as fc from "fast-check";
import { listEntries, pack } from "../../src/cli/task/copy/pack.js";
import { padding, TAR_TYPE, type TarHeader } from "../../src/tar/format.js";
import { readTarFile, readTarStream, type TarEntry } from "../../src/tar/read.js";
import { tarEnd, tarHeader } from "../../src/tar/write.js";
import "../seed.js";
import { temporaryDirectory } from "../temporary-directory.js";

type Member = TarHeader & { readonly text: string };

const failure = (fault: string): Error => new Error(`it ${fault}`);
const FILE: TarHeader = { path: "a", type: TAR_TYPE.file, mode: 0o644, size: 0, modifiedSeconds: 1, linkTarget: "" };

function member(text: string, fields: Partial<TarHeader> = {}): Member {
  return { ...FILE, size: text.length, text, ...fields };
}

function archiveOf(...members: readonly Member[]): Buffer {
  const parts = members.flatMap((one) => [tarHeader(one), Buffer.from(one.text, "latin1"), padding(one.text.length)]);
  return Buffer.concat([...parts, tarEnd()]);
}

async function membersOf(entries: AsyncIterable<TarEntry>): Promise<readonly Member[]> {
  const members: Member[] = [];
  for await (const { start: _, content, ...header } of entries) {
    let text = "";
    for await (const part of content) text += part.toString("latin1");
    members.push({ ...header, text });
  }
  return members;
}

function read(archive: Buffer, chunkBytes: number = archive.length): Promise<readonly Member[]> {
  const starts = Array.from({ length: Math.ceil(archive.length / chunkBytes) }, (_, at) => at * chunkBytes);
  const chunks = starts.map((start) => archive.subarray(start, start + chunkBytes));
  return membersOf(readTarStream(chunks, failure));
}

const bytes = (min: number, maxLength: number): fc.Arbitrary<string> =>
  fc.uint8Array({ min, maxLength, size: "max" }).map((all) => Buffer.from(all).toString("latin1"));

test("what is written is read, in chunks of any size", async (t) => {
  const fields = fc.record({
    path: bytes(1, 200),
    linkTarget: bytes(1, 200),
    mode: fc.nat(0o777),
    modifiedSeconds: fc.nat(),
  });
  const members = fc.array(fc.tuple(bytes(0, 1100), fields), { maxLength: 4 });
  await fc.assert(
    fc.property(members, fc.integer({ min: 50, max: 3000 }), async (all, chunkBytes) => {
      const written = all.map((one) => member(...one));
      t.deepEqual(await read(archiveOf(...written), chunkBytes), written);
    }),
  );
});

const LONG = "0".repeat(120);
const TREE = `mkdir -p top/${LONG}; seq 1000 >"top/${LONG}/$(printf 'a\\n9 path=\\377')"; ln -s /${LONG} top/link
  chmod -R u=rwX,go=rX top; find top -exec touch -h -d @1000000 {} +`;

for (const format of ["gnu", "pax"]) {
  test(`GNU tar's format ${format} is read, with long names that are not UTF-8`, async (t) => {
    const script = `${TREE}; tar -cf- --sort=name --format=${format} top`;
    const members = await read(execFileSync("sh", ["-ec", script], { cwd: temporaryDirectory(t) }));
    t.like(members, [
      { path: "top/", type: TAR_TYPE.folder, mode: 0o755, modifiedSeconds: 1_000_000 },
      { path: `top/${LONG}/` },
      { path: `top/${LONG}/a\n9 path=\xff`, type: TAR_TYPE.file, text: String(execFileSync("seq", ["1000"])) },
      { path: "top/link", type: TAR_TYPE.symbolicLink, linkTarget: `/${LONG}` },
    ]);
  });
}

test("a name with a prefix is read", async (t) => {
  const path = `${"a".repeat(90)}/${"b".repeat(90)}`;
  const script = `: >f; tar -cf- --format=ustar --transform s,f,${path}, f`;
  t.like(await read(execFileSync("sh", ["-ec", script], { cwd: temporaryDirectory(t) })), [{ path }]);
});

test("GNU tar unpacks what tsctl cp sends", async (t) => {
  const cwd = temporaryDirectory(t);
  execFileSync("sh", ["-ec", TREE], { cwd });
  const parts: Buffer[] = [];
  for await (const part of pack(await listEntries(join(cwd, "top"), "top"))) parts.push(part);
  mkdirSync(join(cwd, "out"));
  execFileSync("tar", ["-xpf-", "-C", "out"], { cwd, input: Buffer.concat(parts) });
  const list = (folder: string): Buffer =>
    execFileSync("sh", ["-ec", "find top -printf '%p %M %T@ %l\\0' | sort -z"], { cwd: join(cwd, folder) });
  t.deepEqual(list("out"), list("."));
  t.notThrows(() => execFileSync("diff", ["-r", "--no-dereference", "top", "out/top"], { cwd }));
});

test("a file of 9 GiB is skipped without being read, and GNU tar agrees on its size", async (t) => {
  const path = join(temporaryDirectory(t), "sparse.tar");
  const size = 9 * 2 ** 30;
  writeFileSync(path, tarHeader({ ...FILE, size }));
  truncateSync(path, 512 + size);
  writeFileSync(path, archiveOf(member("after", { path: "b" })), { flag: "a" });
  t.regex(String(execFileSync("tar", ["-tvf", path])), / 9663676416 .* a\n.* 5 .* b\n$/);
  const file = await open(path);
  t.teardown(() => file.close());
  const found: string[] = [];
  for await (const entry of readTarFile(file, failure)) found.push(`${entry.path} ${entry.start} ${entry.size}`);
  t.deepEqual(found, [`a 512 ${size}`, `b ${size + 1024} 5`]);
});

const pax = (text: string): Member => member(text, { type: TAR_TYPE.pax });

test("a pax header holds for one entry", async (t) => {
  const archive = archiveOf(pax("10 size=3\n"), member("one", { size: 0 }), member("other"));
  t.like(await read(archive), [{ text: "one" }, { text: "other" }]);
});

for (const [what, archive, message] of [
  ["text", Buffer.alloc(2048, "no archive "), "it is damaged"],
  ["a changed name", archiveOf(member("x")).fill("b", 0, 1), "it is damaged"],
  ["a negative size", archiveOf(pax("13 size=-512\n"), member("")), "it is damaged"],
  ["a size that is no number", archiveOf(pax("10 size=x\n"), member("")), "it is damaged"],
  ["a record without a length", archiveOf(pax("0 path=a\n"), member("")), "it is damaged"],
  ["a name of 1 GiB", archiveOf(member("", { type: TAR_TYPE.longName, size: 2 ** 30 })), "it is damaged"],
  ["half a file", archiveOf(member("content")).subarray(0, 515), "it is cut short"],
  ["no end", archiveOf(member("content")).subarray(0, 1024), "it is cut short"],
] as const) {
  test(`an archive with ${what} is refused`, async (t) => {
    await t.throwsAsync(read(archive), { message });
  });
}
