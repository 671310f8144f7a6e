/** Tests the blobs of a holder on a real file system. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { gunzipSync, gzipSync } from "node:zlib";
import { status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { BlobStore } from "../../../src/agent/images/cluster/blob-store.js";
import { seededContent } from "../../chance.js";

const nextContent = seededContent();
const MEBIBYTE = 1 << 20;
const CONTENT = nextContent(MEBIBYTE);
const PACKED = gzipSync(CONTENT);
const BLOB = blobOf(CONTENT);

function blobOf(content: Buffer) {
  return { digest: `sha256:${createHash("sha256").update(content).digest("hex")}`, sizeBytes: content.length };
}

/** Creates a store on a disk of its own. @param roomMiB the room beside the reserve of 256 MiB */
function storeOn(t: ExecutionContext, roomMiB = 100) {
  const disk = mkdtempSync(join(tmpdir(), "tswarm-blobs-"));
  execFileSync("mount", ["-t", "tmpfs", "-o", `size=${256 + roomMiB}m`, "tmpfs", disk]);
  t.teardown(() => {
    execFileSync("umount", ["--lazy", disk]);
    rmSync(disk, { recursive: true });
  });
  const folder = join(disk, "blobs");
  const files = () => readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) => name !== "partial");
  return { store: new BlobStore(folder, t.log), folder, files };
}

async function* piecesOf(...pieces: readonly (Buffer | Error)[]): AsyncGenerator<Buffer> {
  for (const piece of pieces) {
    if (piece instanceof Error) throw piece;
    yield piece;
  }
}

async function* endless(first: Buffer, repeated: Buffer): AsyncGenerator<Buffer> {
  yield first;
  for (;;) yield repeated;
}

test("blobs are kept for root alone, also when they are written twice at once, until they are removed", async (t) => {
  const { store, folder, files } = storeOn(t);
  t.deepEqual([await store.list(), await store.freeBytes()], [[], 100 * MEBIBYTE]);
  const write = () => store.write(BLOB, piecesOf(PACKED.subarray(0, 5), Buffer.alloc(0), PACKED.subarray(5)));
  await Promise.all([write(), write()]);
  t.deepEqual(
    [folder, join(folder, files()[0]!)].map((path) => statSync(path).mode & 0o777),
    [0o700, 0o600],
  );
  const restarted = new BlobStore(folder, t.log);
  t.deepEqual(await restarted.list(), [BLOB.digest]);
  t.true(gunzipSync(await buffer(restarted.read(BLOB))).equals(CONTENT));
  await restarted.remove([BLOB.digest, BLOB.digest]);
  t.deepEqual(files(), []);
  await t.throwsAsync(buffer(restarted.read(BLOB)), { code: status.NOT_FOUND });
  await t.throwsAsync(store.remove(["sha256:../../x"]), { code: status.INVALID_ARGUMENT });
});

const EMPTY = gzipSync("");
const WRONG: readonly (readonly [string, () => AsyncIterable<Buffer>, RegExp])[] = [
  ["other content", () => piecesOf(gzipSync(nextContent(MEBIBYTE))), /does not match its digest/],
  ["too little content", () => piecesOf(gzipSync("abc")), /has 3 bytes instead of 1048576/],
  ["no data", () => piecesOf(), /cannot be decompressed/],
  ["half of the data", () => piecesOf(PACKED.subarray(0, 5000)), /cannot be decompressed/],
  ["uncompressed data", () => piecesOf(Buffer.from("plain text")), /cannot be decompressed/],
  ["content without an end", () => endless(EMPTY, gzipSync(Buffer.alloc(8 * MEBIBYTE))), /has more than 1048576 bytes/],
  ["data without content or end", () => endless(EMPTY, Buffer.concat(Array(5000).fill(EMPTY))), /is longer than/],
  ["zeros after its end", () => piecesOf(PACKED, Buffer.alloc(100)), /other data follows its end/],
  ["endless zeros after its end", () => endless(PACKED, Buffer.alloc(50_000)), /is damaged/],
];

for (const [name, pieces, message] of WRONG) {
  test(`a blob with ${name} is refused and leaves nothing`, async (t) => {
    const { store, files } = storeOn(t);
    await t.throwsAsync(store.write(BLOB, pieces()), { code: status.DATA_LOSS, message });
    t.deepEqual(files(), []);
  });
}

test("an interrupted write leaves nothing, and what a killed agent has left is removed", async (t) => {
  const { store, folder, files } = storeOn(t);
  const broken = new Error("the connection broke");
  await t.throwsAsync(store.write(BLOB, piecesOf(PACKED, broken)), { is: broken });
  t.deepEqual(files(), []);
  writeFileSync(join(folder, "partial", "left"), PACKED);
  t.deepEqual(await new BlobStore(folder, t.log).list(), []);
  t.deepEqual(files(), []);
});

test("a damaged blob is removed before its first byte is read, but not a good one for a wrong request", async (t) => {
  const { store, folder, files } = storeOn(t);
  await store.write(BLOB, piecesOf(PACKED));
  await t.throwsAsync(store.read({ ...BLOB, sizeBytes: 7 }).next(), { code: status.INVALID_ARGUMENT });
  await buffer(store.read(BLOB));
  const path = join(folder, files()[0]!);
  writeFileSync(path, readFileSync(path).fill(0, 900_000, 900_100));
  await t.throwsAsync(store.read(BLOB).next(), { code: status.DATA_LOSS });
  t.deepEqual(files(), []);
});

test("a write stops at the reserve of the disk, and frees what it has taken", async (t) => {
  const { store, files } = storeOn(t, 4);
  const large = { ...BLOB, sizeBytes: 1000 * MEBIBYTE };
  const message = /^the disk of \S+ is too full \(256 ?MiB must stay free\); free some space there$/;
  await t.throwsAsync(store.write(large, endless(PACKED, PACKED)), { code: status.RESOURCE_EXHAUSTED, message });
  t.deepEqual([files(), await store.freeBytes()], [[], 4 * MEBIBYTE]);
});
