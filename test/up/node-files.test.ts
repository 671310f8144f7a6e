/** Archives of a project's files, and what becomes of them in a real folder. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import test, { type ExecutionContext } from "ava";
import { compareFiles, recordFiles } from "../../src/agent/project-files/in-place.js";
import { JOBS } from "../../src/agent/project-files/jobs.js";
import { replaceFiles } from "../../src/agent/project-files/replace.js";
import { SafeFolder } from "../../src/agent/project-files/safe-folder.js";
import { checkFiles, deliverFiles, type FilesDelivery } from "../../src/agent/project-files/volume-files.js";
import { attempt } from "../../src/async/attempt.js";
import { fileDigest, packFiles, unpackFiles } from "../../src/model/stacks/project-files-archive.js";
import { directoryVolumeName } from "../../src/model/volumes/volume-directories.js";
import { filesOf, type Tree } from "./node-files.js";

function deliveryOf(tree: Tree, more: Partial<FilesDelivery> = {}): FilesDelivery {
  return { subpath: "", sender: "web", version: JSON.stringify(tree), follow: filesOf(tree), ...more };
}

function newVolume(t: ExecutionContext) {
  const home = realpathSync(mkdtempSync(join(tmpdir(), "tswarm-files-")));
  for (const name of ["volume", "outside"]) mkdirSync(join(home, name));
  const folder = new SafeFolder(join(home, "volume"));
  t.teardown(() => {
    folder[Symbol.dispose]();
    rmSync(home, { recursive: true });
  });
  const sh = (script: string): string =>
    execFileSync("sh", ["-ec", script], { cwd: folder.path, encoding: "utf8" }).trim();
  return {
    folder,
    sh,
    deliver: (tree: Tree, more?: Partial<FilesDelivery>) => deliverFiles(folder, deliveryOf(tree, more)),
    content: (): string => sh("grep -r --exclude=.tswarm-files --exclude-dir=.tswarm-replaced '' | sort | xargs"),
    copies: (): string => sh("cd .tswarm-replaced; grep -r '' */ | cut -d/ -f2- | sort | xargs"),
  };
}

test("parts fit into secrets, an edit changes one, and none may be missing", (t) => {
  const tree = { big: "1234567".repeat(200_000), "a/run": "#!", "a/link": "->run", none: "", empty: "/" };
  const pack = (files: Tree): Uint8Array[] => packFiles(filesOf(files)).map(({ data }) => data);
  const parts = pack(tree);
  t.true(parts.length > 2 && parts.every(({ length }) => length < 500 * 1024));
  t.true(isDeepStrictEqual(unpackFiles(parts.toReversed()), filesOf(tree)));
  t.is(pack({ ...tree, none: "x" }).filter((part, at) => Buffer.compare(part, parts[at]!) !== 0).length, 1);
  t.throws(() => unpackFiles(parts.slice(1)), { message: "are incomplete" });
});

test("an archive stays within its folder and its limits", (t) => {
  for (const [text, message] of [
    ['["../x","file",0,0,0]\n', /cannot have the path/],
    ['["/x","file",0,0,0]\n', /cannot have the path/],
    ['["a","link",0,1,0]\n/["a/x","file",0,0,0]\n', /cannot have the path "a\/x"/],
    ['["","link",0,1,0]\n/', /cannot have the path/],
    ['["x","file",0,1e10,1e10]\n', /larger than 32 MiB/],
    ['["x","file",0,-1,0]\n', /damaged/],
    ['["x","device",0,0,0]\n', /damaged/],
    ['["x","file",0,0,0]', /damaged/],
  ] as const) {
    t.throws(() => unpackFiles([Buffer.from(`\0${text}`)]), { message });
  }
});

type Case = readonly [title: string, first: Tree, application: string, next: Tree, result: string, conflicts?: string];
const CASES: readonly Case[] = [
  ["edits, additions and removals", { a: "1", "d/b": "1" }, "", { a: "2", c: "2" }, "a:2 c:2"],
  ["only the application changes", { a: "1", b: "1" }, "echo x >a; rm b", { a: "1", b: "1", c: "2" }, "a:x c:2"],
  ["both change", { a: "1", b: "1" }, "echo x >a", { a: "2", b: "2" }, "a:x b:2", "a"],
  ["both change alike", { a: "1" }, "printf 2 >a", { a: "2" }, "a:2"],
  ["both add", {}, "echo x >a", { a: "2" }, "a:x", "a"],
  ["a removal spares what was written", { a: "1", "d/b": "1" }, "echo x | tee a d/c", {}, "a:x d/c:x"],
  ["an edit of what was removed", { "d/a": "1" }, "rm -r d", { "d/a": "2" }, "d/a:2"],
  ["files and folders swap", { a: "1", "d/b": "1" }, "", { "a/b": "2", d: "2" }, "a/b:2 d:2"],
  ["a folder in use stays", { "d/b": "1" }, "echo x >d/c", { d: "2" }, "d/c:x", "d"],
  ["a link replaces a folder", { "d/a": "1" }, "rm -r d; ln -s ../outside d", { "d/a": "2" }, "", "d/a"],
  ["a link replaces a file", { a: "1" }, "ln -sf ../outside/a a", { a: "2" }, "", "a"],
  ["a pipe replaces a file", { a: "1" }, "rm a; mkfifo a", { a: "2" }, "", "a"],
  ["links have the agent's names", {}, "for n in new files; do ln -s ../outside/a .tswarm-$n; done", { a: "2" }, "a:2"],
  [
    "the record is damaged",
    { a: "1" },
    `echo '{"files":[["..",{"digest":1}],1]}' >.tswarm-files`,
    { a: "2" },
    "a:1",
    "a",
  ],
];
for (const [title, first, application, next, result, conflicts = ""] of CASES) {
  test(`followed files: ${title}`, (t) => {
    const { folder, sh, deliver, content } = newVolume(t);
    deliver(first);
    sh(application);
    const files = filesOf(next).map((file) => ({ path: file.path, digest: fileDigest(file) }));
    t.is(checkFiles(folder, { subpath: "", files }).conflicts.join(), conflicts);
    t.is(deliver(next).join(), conflicts);
    t.is(deliver(next).join(), conflicts, "after a restart");
    t.is(content(), result);
    t.is(sh("ls -A ../outside"), "");
  });
}

test("an entrypoint's owners and modes stay, unless the project changes the mode", (t) => {
  const { sh, deliver } = newVolume(t);
  deliver({ a: "1", b: "1" });
  sh("chown -R 70 .; chmod 600 a b");
  t.deepEqual(deliver({ a: "2", b: "#!", c: "2" }), []);
  t.is(sh("stat -c %u:%a a b c | xargs"), "70:600 70:700 70:644");
});

test("a restart of an old task keeps newer files, and a rollback or a restore does not", (t) => {
  const { sh, deliver, content } = newVolume(t);
  const part = { sender: "proxy", subpath: "d" };
  deliver({ "d/a": "1", b: "1" });
  deliver({ a: "1" }, part);
  deliver({ "d/a": "2", b: "2" });
  deliver({ a: "1" }, part);
  deliver({ "d/a": "1", b: "1" }, { isOutdated: true });
  t.is(content(), "b:2 d/a:2");
  for (const script of ["cp -a . ../backup", "cp -a ../backup/. ."]) {
    sh(script);
    t.deepEqual(deliver({ "d/a": "1", b: "1" }), []);
    t.is(content(), "b:1 d/a:1");
  }
});

test("content that the project has taken from the application is never replaced or removed", (t) => {
  const { sh, deliver, content } = newVolume(t);
  deliver({ a: "1" });
  sh("printf x | tee a b");
  t.deepEqual(deliver({ a: "x", b: "x" }), []);
  t.deepEqual(deliver({ a: "1" }), ["a"], "a rollback");
  t.deepEqual(deliver({ a: "2", b: "2" }), ["a", "b"]);
  t.is(content(), "a:x b:x");
});

test("a file that was replaced on request is kept, and follows again", (t) => {
  const { folder, sh, deliver, content, copies } = newVolume(t);
  deliver({ "d/a": "1" });
  sh("printf x >d/a; chmod 600 d/a; ln d/a ../outside/mounted");
  replaceFiles(folder, { subpath: "d", files: filesOf({ a: "2", b: "2" }), isInPlace: false });
  sh("printf y >>../outside/mounted");
  t.is(copies(), "d/a:xy", "with what a running task has written since");
  t.is(sh("stat -c %a d/a .tswarm-replaced | xargs"), "600 700");
  t.deepEqual(deliver({ "d/a": "3" }), []);
  t.is(content(), "d/a:3");
  t.is(copies(), "d/a:xy");
});

test("no copy leaves its volume through a link, and no file is replaced without one", (t) => {
  const { folder, sh, content } = newVolume(t);
  sh("printf x >a; ln -s ../outside .tswarm-replaced");
  t.throws(() => replaceFiles(folder, { subpath: "", files: filesOf({ a: "2" }), isInPlace: true }), {
    code: "ENOTDIR",
  });
  t.is(content(), "a:x");
  t.is(sh("ls -A ../outside"), "");
});

const AS_RELEASED = `sed -i -E 's/,"isOwn":(true|false)//g' .tswarm-files`;

test("what a record of 0.5.0 lets the project replace or remove is kept once", (t) => {
  const { sh, deliver, content, copies } = newVolume(t);
  deliver({ a: "1", b: "1", c: "1" });
  sh(AS_RELEASED);
  for (const a of ["2", "3"]) t.deepEqual(deliver({ a, c: "1" }), []);
  t.is(content(), "a:3 c:1");
  t.is(copies(), "a:1 b:1");
});

test("no task writes to a path in place, whatever its archive has", (t) => {
  const { sh, deliver } = newVolume(t);
  deliver({ a: "1", b: "1", c: "1" });
  sh(`${AS_RELEASED}; rm c`);
  const state = (): string => sh("find . -printf '%p %i %m %T@\\n'");
  const before = state();
  t.deepEqual(deliver({ a: "2", d: "2" }, { isInPlace: true }), []);
  t.deepEqual(deliver({ "": "2" }, { isInPlace: true, subpath: "c" }), []);
  t.is(state(), before);
});

type Compared = readonly [title: string, deployed: Tree | undefined, live: Tree, checkout: Tree, expected: object];
const COMPARED: readonly Compared[] = [
  ["only the application has written", { a: "1" }, { a: "x" }, { a: "1" }, {}],
  ["an edit in place", { a: "1", b: "1" }, { a: "2", c: "2" }, { a: "2", c: "2" }, { edited: ["a", "c", "b"] }],
  ["an older copy", { a: "x" }, { a: "x" }, { a: "1" }, { conflicts: ["a"] }],
  ["a new file", {}, {}, { "d/a": "1" }, { conflicts: ["d/a"] }],
  ["a removal elsewhere", { a: "1" }, { a: "1" }, {}, { removed: ["a"] }],
  ["nothing was deployed", undefined, { a: "1", b: "x" }, { a: "1", b: "1" }, { conflicts: ["b"] }],
];
for (const [title, deployed, live, checkout, expected] of COMPARED) {
  for (const isReleased of [false, true]) {
    test(`a path in place${isReleased ? " of 0.5.0" : ""}: ${title}`, (t) => {
      const { folder, sh, deliver } = newVolume(t);
      const records = join(folder.path, "../outside");
      const request = (tree: Tree) => ({
        stack: "shop",
        volume: "dir",
        subpath: "s",
        files: filesOf(tree).map((file) => ({ path: file.path, digest: fileDigest(file) })),
      });
      if (deployed && isReleased) deliver(deployed, { subpath: "s" });
      else if (deployed) recordFiles(folder, records, request(deployed));
      sh(
        `rm -rf s; mkdir s; ${Object.entries(live)
          .map(([path, text]) => `printf ${text} >s/${path};`)
          .join("")}`,
      );
      const none = { edited: [], conflicts: [], removed: [] };
      t.deepEqual(compareFiles(folder, records, request(checkout)), { ...none, ...expected });
      recordFiles(folder, records, request(checkout));
      t.deepEqual(compareFiles(folder, records, request(checkout)), none);
    });
  }
}

test("a file in place has changed when an equal one takes its place, and is deployed once it is replaced", (t) => {
  const { folder, sh } = newVolume(t);
  const records = join(folder.path, "../outside");
  const place = { stack: "shop", volume: directoryVolumeName(folder.path), subpath: "a" };
  const request = (text: string) => ({
    ...place,
    files: [{ path: "", digest: fileDigest(filesOf({ "": text })[0]!) }],
  });
  sh("printf 1 >a");
  recordFiles(folder, records, request("1"));
  sh("cp a b; mv b a");
  t.like(compareFiles(folder, records, request("1")), { edited: [""] });
  const parts = packFiles(filesOf({ "": "2" })).map(({ data }) => data);
  JOBS.replace(folder.path, records, place, parts);
  t.like(compareFiles(folder, records, request("1")), { conflicts: [""] });
});

test("a volume without files stays empty, and a copy is made once", (t) => {
  const { folder, sh, deliver, content } = newVolume(t);
  const hasData = (): boolean => checkFiles(folder, { subpath: "", files: [] }).hasData;
  deliver({}, { once: filesOf({}) });
  t.deepEqual(readdirSync(folder.path), []);
  t.false(hasData());
  sh("echo x >a");
  deliver({}, { once: filesOf({ a: "1", b: "1", c: "1" }) });
  sh("rm b");
  deliver({}, { once: filesOf({ a: "2", b: "2", c: "2" }) });
  t.is(content(), "a:x c:1");
  t.true(hasData());
});

test("after a crash at any write, the update or its rollback completes", (t) => {
  const [old, next] = [
    { a: "1", b: "1", c: "1" },
    { a: "2", "b/d": "2" },
  ];
  for (const [tree, result] of [
    [old, "a:1 b:1 c:1"],
    [next, "a:2 b/d:2"],
  ] as const) {
    for (let limit = 0, isDone = false; !isDone; limit++) {
      const { folder, deliver, content } = newVolume(t);
      deliver(old);
      const write = folder.write.bind(folder);
      let writes = 0;
      folder.write = (...args) => {
        if (writes++ === limit) throw new RangeError("crash");
        return write(...args);
      };
      isDone = attempt(() => deliver(next), RangeError) !== undefined;
      folder.write = write;
      t.deepEqual(deliver(tree), []);
      t.is(content(), result, `after ${limit} writes`);
    }
  }
});
