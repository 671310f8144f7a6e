/** Unpacks archives that GNU tar has written, also some whose names and links lead out of the folder. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { BackupContent } from "../../src/api/generated/tswarm/v1/backup_files.js";
import { unpack } from "../../src/cli/backup/unpack.js";
import { temporaryDirectory } from "../temporary-directory.js";

const TAR = "tar --create --format=posix --absolute-names --no-recursion";

/** @param script runs in a folder that has "volume/docs" and "outside", and writes an archive */
function bed(t: ExecutionContext, script: string) {
  const folder = temporaryDirectory(t);
  for (const name of ["volume/docs", "outside"]) mkdirSync(join(folder, name), { recursive: true });
  const archive = execFileSync("sh", ["-ec", script], { cwd: folder });
  const run = (count: number, length = archive.length) => {
    async function* parts(): AsyncGenerator<Buffer> {
      for (let at = 0; at < length; at += 333) yield archive.subarray(at, Math.min(at + 333, length));
    }
    const content = BackupContent.fromPartial({ entry: { path: "docs", type: "dir", mode: 0o755 }, count });
    return unpack(join(folder, "out"), content, parts());
  };
  return { folder, run };
}

test("long and odd names, links and times arrive, and setuid bits do not", async (t) => {
  const { folder, run } = bed(
    t,
    `(cd volume/docs; long=$(printf %0150d 1); mkdir -p $long/$long; seq 1000 >"$long/$long/$(printf 'a\\n9 path=\\377')"
      ln -s "/$long" link; : >empty; echo x >tool; chmod 6755 tool; chmod 555 $long; touch -d @1000000 tool $long)
    find volume/docs -mindepth 1 -print0 | ${TAR} --null --files-from -; chmod -R u+w volume`,
  );
  await run(6);
  t.notThrows(() => execFileSync("diff", ["-r", "--no-dereference", "volume/docs", "out"], { cwd: folder }));
  t.is(statSync(join(folder, "out/tool")).mode & 0o7100, 0o100);
  for (const name of ["tool", "1".padStart(150, "0")]) t.is(statSync(join(folder, "out", name)).mtimeMs, 1e9);
});

const named = (name: string) => `: >file; ${TAR} --transform 's,^file$,${name},' $first file`;
const LINK = "first=volume/docs/link; ln -s ../outside";

for (const [what, script, message] of [
  ["a name with ..", named("volume/docs/../outside/file"), /outside of the destination folder/],
  ["the name ..", named("volume/docs/.."), /outside of the destination folder/],
  ["a name in another folder", named("volume/file"), /outside of the destination folder/],
  ["an absolute name", named("'$PWD'/outside/file"), /outside of the destination folder/],
  ["a file below a link", `${LINK} $first; ${named("volume/docs/link/file")}`, /outside of the destination folder/],
  ["a file in place of a link", `${LINK}/file $first; ${named("volume/docs/link")}`, /EEXIST/],
] as const) {
  test(`${what} is refused`, async (t) => {
    const { folder, run } = bed(t, script);
    await t.throwsAsync(run(2), { message });
    t.deepEqual(readdirSync(join(folder, "outside")), []);
  });
}

for (const [what, count, length, message] of [
  ["ends in a file", 1, 2000, /cut short/],
  ["lacks its end", 1, 1536 + 4096, /cut short/],
  ["lacks an entry", 2, undefined, /only 1 of its 2 entries/],
] as const) {
  test(`an archive that ${what} fails`, async (t) => {
    const { run } = bed(t, `seq 1000 >volume/docs/file; ${TAR} volume/docs/file`);
    await t.throwsAsync(run(count, length), { message });
  });
}
