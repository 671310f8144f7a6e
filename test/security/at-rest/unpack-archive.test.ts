/** Tests that a backup of the state is unpacked only as it was written, and only into its folder. */
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { ArchiveError, ArchiveWriter } from "../../../src/security/at-rest/sealed-archive.js";
import { unpackArchive } from "../../../src/security/at-rest/unpack-archive.js";
import { temporaryDirectory } from "../../temporary-directory.js";

const SECRET = Buffer.alloc(32, 1);

/** Writes an archive with one file. @param pathIn returns the file's path in the archive */
async function archiveOf(t: ExecutionContext, pathIn: (folder: string) => string) {
  const folder = temporaryDirectory(t);
  const [archive, content] = [join(folder, "archive"), join(folder, "content")];
  writeFileSync(content, "rows");
  const [target, source] = [await open(archive, "w"), await open(content)];
  const writer = await ArchiveWriter.begin(target, SECRET);
  await writer.add({ path: pathIn(folder), mode: 0o600 }, source);
  await writer.end();
  await Promise.all([target.close(), source.close()]);
  return { folder, archive, unpack: (secret = SECRET) => unpackArchive(archive, secret, join(folder, "state")) };
}

test("a file gets its content and its mode back", async (t) => {
  const { folder, unpack } = await archiveOf(t, () => "raft/log");
  t.is(await unpack(), 1);
  const file = join(folder, "state/raft/log");
  t.deepEqual([readFileSync(file, "utf8"), statSync(file).mode & 0o777], ["rows", 0o600]);
});

test("no path leaves the folder", async (t) => {
  for (const pathIn of [() => "../beside", () => "raft/../../beside", (folder: string) => join(folder, "beside")]) {
    const { folder, unpack } = await archiveOf(t, pathIn);
    await t.throwsAsync(unpack(), { message: /outside the target directory/ });
    t.deepEqual(readdirSync(folder).sort(), ["archive", "content"]);
  }
});

test("another key, a changed byte and an added byte are refused", async (t) => {
  const other = await archiveOf(t, () => "log");
  await t.throwsAsync(other.unpack(Buffer.alloc(32, 2)), { message: /^the key is wrong/ });
  const flipLast = (bytes: Buffer) => Buffer.concat([bytes.subarray(0, -1), Buffer.of(bytes.at(-1)! ^ 1)]);
  for (const change of [flipLast, (bytes: Buffer) => Buffer.concat([bytes, Buffer.of(0)])]) {
    const { archive, unpack } = await archiveOf(t, () => "log");
    writeFileSync(archive, change(readFileSync(archive)));
    await t.throwsAsync(unpack(), { message: "it was modified" });
  }
});

test("an archive that is cut short anywhere is refused", async (t) => {
  const { folder, archive } = await archiveOf(t, () => "log");
  const whole = readFileSync(archive);
  for (let length = 0; length < whole.length; length++) {
    writeFileSync(archive, whole.subarray(0, length));
    const unpacked = unpackArchive(archive, SECRET, join(folder, `state-${length}`));
    await t.throwsAsync(unpacked, { instanceOf: ArchiveError, message: /truncated|not a backup/ }, `${length} bytes`);
  }
});

test("a file that exists is not overwritten", async (t) => {
  const { folder, unpack } = await archiveOf(t, () => "log");
  await unpack();
  writeFileSync(join(folder, "state/log"), "newer");
  await t.throwsAsync(unpack(), { code: "EEXIST" });
  t.is(readFileSync(join(folder, "state/log"), "utf8"), "newer");
});
