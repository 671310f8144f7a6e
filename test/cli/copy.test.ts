/** Tests where `tsctl cp` puts a copy, and what it makes of the archives that a task sends. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import test, { type ExecutionContext } from "ava";
import { TaskPath_Kind as Kind } from "../../src/api/generated/tswarm/v1/access.js";
import { extract } from "../../src/cli/task/copy/extract.js";
import { planCopy } from "../../src/cli/task/copy/plan.js";
import { parsePlaces } from "../../src/cli/task/copy.js";

const { FILE, FOLDER, MISSING, SPECIAL } = Kind;

/** Makes an archive of what a script has made, and a folder "out" with a file "kept" beside the destination. @param members arguments of GNU tar */
function bed(t: ExecutionContext, script: string, members: string) {
  const root = mkdtempSync(join(tmpdir(), "tswarm-cp-"));
  t.teardown(() => rmSync(root, { recursive: true }));
  for (const name of ["made", "out"]) mkdirSync(join(root, name));
  writeFileSync(join(root, "out/kept"), "kept");
  const line = `mkdir top; ${script}; tar -cPf- --format=pax --no-recursion ${members}`;
  return { root, archive: execFileSync("sh", ["-ec", line], { cwd: join(root, "made") }) };
}

test("exactly one argument names a task", (t) => {
  t.deepEqual(parsePlaces("web.1:/a:b", "./c:d"), [{ task: "web.1", path: "/a:b" }, { path: "./c:d" }]);
  t.deepEqual(parsePlaces("a/b:c", "web:tmp"), [{ path: "a/b:c" }, { task: "web", path: "tmp" }]);
  for (const [source, destination, message] of [
    ["a", "b", /^no task specified/],
    ["web:a", "db:b", /^cannot copy from one task to another/],
    ["web:", "b", /^no path in "web:"/],
    ["web:a", "-", /standard input or output/],
  ] as const) {
    t.throws(() => parsePlaces(source, destination), { message });
  }
});

test("a copy goes where docker cp puts it", (t) => {
  const side = (path: string, kind: Kind) => ({ path, kind, shown: path, realPath: "/real" });
  for (const [source, from, destination, to, wanted] of [
    ["a/f", FILE, "b/g", MISSING, ["b", "g"]],
    ["a/f", FILE, "b/g", FILE, ["b", "g"]],
    ["a/f", FILE, "b", FOLDER, ["/real", "f"]],
    ["a/f", FILE, "b/", MISSING, /^no such folder: b\/$/],
    ["a/", FOLDER, "b/", MISSING, [".", "b"]],
    ["a/", FOLDER, "b", FOLDER, ["/real", "a"]],
    ["a/.", FOLDER, "b", FOLDER, ["/real", ""]],
    ["a/..", FOLDER, "b", FOLDER, ["/real", ""]],
    ["a", FOLDER, "b/..", MISSING, /^no such folder/],
    ["a", FOLDER, "b", FILE, /^cannot copy the folder a to the file b$/],
    ["a", MISSING, "b", FOLDER, /^no such file or folder: a$/],
    ["a", FILE, "b", SPECIAL, /^b is neither a file nor a folder$/],
  ] as const) {
    const plan = () => planCopy(side(source, from), side(destination, to));
    if (wanted instanceof RegExp) t.throws(plan, { message: wanted });
    else t.deepEqual(plan(), { folder: wanted[0], name: wanted[1] });
  }
});

for (const [what, script, members] of [
  ["a parent folder", "echo x >f", "top f --transform s,^f,top/../out/kept,"],
  ["the name ..", "mkdir d", "top d --transform s,^d,top/..,"],
  ["an absolute path", "echo x >f", 'top f --transform "s,^f,$PWD/../out/kept,"'],
  ["a second top folder", "mkdir out; echo x >out/kept", "top out out/kept"],
  ["a file below a link", "ln -s ../out top/l; echo x >f", "top top/l f --transform s,^f,top/l/kept,"],
  [
    "a folder in place of a link",
    "ln -s ../out top/l; mkdir d; echo x >d/kept",
    "top top/l d d/kept --transform s,^d,top/l,",
  ],
  [
    "a hard link to another file",
    "echo x >top/a; ln top/a top/b",
    "top top/a top/b --transform s,top/a,../out/kept,RS",
  ],
  ["a link in place of the folder", "ln -s out l", "l"],
] as const) {
  test(`an archive with ${what} is refused`, async (t) => {
    const { root, archive } = bed(t, script, members);
    await t.throwsAsync(extract({ folder: root, name: "copy" }, true, Readable.from([archive])), {
      message: /outside|link|changed/,
    });
    t.deepEqual(readdirSync(join(root, "out")), ["kept"]);
    t.is(readFileSync(join(root, "out/kept"), "utf8"), "kept");
    t.is(statSync(join(root, "out/kept")).nlink, 1);
  });
}

test("a file replaces a link of the same archive, and is not written through it", async (t) => {
  const { root, archive } = bed(t, "ln -s ../out/kept top/l; echo x >f", "top top/l f --transform s,^f,top/l,");
  await extract({ folder: root, name: "copy" }, true, Readable.from([archive]));
  t.deepEqual(
    ["copy/l", "out/kept"].map((name) => readFileSync(join(root, name), "utf8")),
    ["x\n", "kept"],
  );
});

test("a file that is cut short leaves the old one", async (t) => {
  const { root, archive } = bed(t, "seq 10000 >f", "f");
  const plan = { folder: join(root, "out"), name: "kept" };
  await t.throwsAsync(extract(plan, false, Readable.from([archive.subarray(0, 9000)])), { message: /cut short/ });
  t.deepEqual(readdirSync(plan.folder), ["kept"]);
  t.is(readFileSync(join(plan.folder, "kept"), "utf8"), "kept");
});
