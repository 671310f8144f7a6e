/** Tests contexts, which are in a file of the user that may contain anything. */

import { readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { oneLine } from "../../src/model/text/message-parts.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { execute, start } from "./run.js";

function person(t: ExecutionContext) {
  const folder = temporaryDirectory(t);
  const tsctl = async (args: readonly string[], env: Readonly<Record<string, string>> = {}) => {
    const { status, stdout, stderr } = await execute(args, { TSWARM_CONFIG: folder, ...env });
    return { status, text: stdout + stderr };
  };
  return { folder, file: join(folder, "contexts.json"), tsctl };
}

test("contexts are created, listed, used and removed, and an explicit target overrides them", async (t) => {
  const { folder, tsctl } = person(t);
  const socket = join(folder, "there.sock");
  t.regex((await tsctl(["context", "create", "there", "-s", socket])).text, /^there\n/);
  t.deepEqual(await tsctl(["context", "show"]), { status: 0, text: "default\n" });
  const away = (path: string) => ({
    status: 1,
    text: `tsctl: Cannot connect to the tswarm daemon at ${path}. Is tswarmd running?\n`,
  });
  t.deepEqual(await tsctl(["--context", "there", "node", "ls"]), away(socket));
  t.deepEqual(await tsctl(["node", "ls"], { TSWARM_CONTEXT: "there" }), away(socket));
  await tsctl(["context", "use", "there"]);
  t.regex((await tsctl(["context", "ls"])).text, /^there \* +\/.*there\.sock$/m);
  t.deepEqual(await tsctl(["node", "ls"]), away(socket));
  t.deepEqual(await tsctl(["node", "ls"], { TSWARM_HOST: "/nowhere/x" }), away("/nowhere/x"));
  t.deepEqual(await tsctl(["node", "ls", "-s", "/nowhere/y"]), away("/nowhere/y"));
  t.regex(
    (await tsctl(["context", "rm", "there"])).text,
    /context "there" was not removed, because it is the current context/,
  );
  t.deepEqual(await tsctl(["context", "rm", "--force", "there"]), { status: 0, text: "there\n" });
  t.deepEqual(await tsctl(["context", "show"]), { status: 0, text: "default\n" });
});

test("a context that an earlier release has saved with an invalid address can be removed", async (t) => {
  const { file, tsctl } = person(t);
  writeFileSync(file, JSON.stringify({ current: "old", contexts: { old: { socket: "https://a" } } }));
  t.regex((await tsctl(["node", "ls"])).text, /^tsctl: context old: https:\/\/ is not supported/);
  t.deepEqual(await tsctl(["context", "rm", "--force", "old"]), { status: 0, text: "old\n" });
});

test("eight commands at once lose no context", async (t) => {
  const { folder, file } = person(t);
  const names = [..."abcdefgh"];
  const runAll = async (words: (name: string) => readonly string[]) => {
    const outcomes = await Promise.all(names.map((name) => start(words(name), { TSWARM_CONFIG: folder }).outcome));
    for (const { status, stderr } of outcomes) t.is(status, 0, stderr);
    return Object.keys(JSON.parse(readFileSync(file, "utf8")).contexts).sort();
  };
  t.deepEqual(await runAll((name) => ["context", "create", name, "-s", join(folder, name)]), names);
  t.deepEqual(await runAll((name) => ["context", "rm", name]), []);
});

test("the lock of a command that was killed stops no other", async (t) => {
  const { folder, file, tsctl } = person(t);
  writeFileSync(`${file}.lock`, "");
  utimesSync(`${file}.lock`, 0, 0);
  t.is((await tsctl(["context", "create", "a", "-s", join(folder, "a")])).status, 0);
});

test("a command that changes something names the context when there are several", async (t) => {
  const { folder } = person(t);
  const firstLine = async (line: string, env = {}) => {
    const { stdout, stderr } = await execute(line.split(" "), { TSWARM_CONFIG: folder, ...env });
    t.notRegex(stdout, /using/);
    return stderr.split("\n")[0]!;
  };
  await firstLine(`context create staging -s ${folder}/staging`);
  await firstLine("context use staging");
  t.regex(await firstLine("service rm web"), /Cannot connect/);
  await firstLine(`context create production -s ${folder}/production`);
  for (const line of [
    "service rm web",
    "stack rm shop",
    "join-token --rotate worker",
    "cluster client-certificate --revoke ci",
  ])
    t.is(await firstLine(line), "tsctl: using context staging", line);
  t.is(await firstLine("network create a", { TSWARM_CONTEXT: "production" }), "tsctl: using context production");
  t.is(
    await firstLine("network create a", { TSWARM_HOST: `${folder}/x` }),
    `tsctl: using ${folder}/x from TSWARM_HOST`,
  );
  for (const line of [
    "service ls",
    "why",
    "join-token worker",
    "cluster client-certificate",
    `-s ${folder}/x service rm web`,
  ])
    t.regex(await firstLine(line), /Cannot connect/, line);
});

for (const [title, args, expected] of [
  ["a manager without a port", ["-s", "a:2377,b", "node", "ls"], /"b" is neither a socket path .* nor HOST:PORT/],
  [
    "two kinds of addresses",
    ["-s", "a:2377,ssh://b", "node", "ls"],
    /mixes ssh:\/\/ addresses with other addresses\W+[Uu]se ssh:\/\/ for all managers or for none/,
  ],
  ["no address", ["context", "create", "x"], /^tsctl: --socket is required/],
  [
    "no certificate",
    ["context", "create", "x", "-s", "192.0.2.1:2377"],
    /^tsctl: --certificate is required for a remote manager/,
  ],
  ["a taken name", ["context", "create", "default", "-s", "/x"], /invalid context name/],
  ["one that is not there", ["--context", "nope", "node", "ls"], /^tsctl: --context: context nope not found/],
  ["two places", ["--context", "nope", "-s", "/x", "node", "ls"], /--context cannot be combined with --socket/],
] as const) {
  test(`nothing is sent, and the line says what to do: ${title}`, async (t) => {
    const { status, text } = await person(t).tsctl(args);
    t.is(status, 2);
    t.regex(text, expected);
    t.is(oneLine(text).trim().split("\n").length, 1);
  });
}

test("an invalid contexts file is reported and left unchanged, and an invalid certificate is reported", async (t) => {
  const { folder, file, tsctl } = person(t);
  for (const text of ["", "{", "[]", '{"contexts":{"a":1}}']) {
    writeFileSync(file, text);
    for (const args of [
      ["node", "ls"],
      ["context", "create", "x", "-s", "/x"],
    ]) {
      t.deepEqual(await tsctl(args), {
        status: 2,
        text: `tsctl: ${file} is not a valid contexts file\n  Fix or remove the file.\n  If you remove the file, its contexts and certificates are lost.\n`,
      });
    }
    t.is(readFileSync(file, "utf8"), text);
  }
  rmSync(file);
  const key = join(folder, "key.pem");
  const pem = "-----BEGIN PRIVATE KEY-----\nc2VjcmV0\n-----END PRIVATE KEY-----\n";
  const using = (path: string) => tsctl(["-s", "192.0.2.1:2377", "--certificate", path, "node", "ls"]);
  for (const saved of [pem, pem.replaceAll("\n", "\r\n"), Buffer.from(`\uFEFF${pem}`, "utf16le")]) {
    writeFileSync(key, saved);
    const { status, text } = await using(key);
    t.is(status, 2);
    t.regex(text, /key\.pem: no certificate found/);
    t.notRegex(text, /c2VjcmV0/);
  }
  t.regex((await using("/dev/zero")).text, /^tsctl: --certificate: \/dev\/zero is not a PEM file\n$/);
});
