/** Tests the warnings about keys that a commit or an image would take along. */
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { exposedKeyWarnings, isDockerIgnored } from "../../src/cli/exposed-key.js";
import { temporaryDirectory } from "../temporary-directory.js";

test("a key in a git tree or a build context is a warning until it is ignored", (t) => {
  const folder = temporaryDirectory(t);
  const env = { PATH: process.env.PATH };
  mkdirSync(join(folder, "keys"));
  const places = () =>
    exposedKeyWarnings(join(folder, "keys/ci.pem"), env).map((text) => /git tree|build context/.exec(text)?.[0]);
  t.deepEqual(places(), []);
  execFileSync("git", ["init", "-q", folder], { env });
  t.deepEqual(places(), ["git tree"]);
  writeFileSync(join(folder, "Dockerfile"), "");
  t.deepEqual(places(), ["git tree", "build context"]);
  writeFileSync(join(folder, ".gitignore"), "*.pem");
  t.deepEqual(places(), ["build context"]);
  writeFileSync(join(folder, ".dockerignore"), "keys");
  t.deepEqual(places(), []);
});

test("the patterns of .dockerignore mean what they mean to Docker", (t) => {
  for (const [path, text, isIgnored] of [
    ["ci.pem", "*.pem\r\n", true],
    ["keys/ci.pem", "*.pem", false],
    ["keys/ci.pem", "**/*.pem", true],
    ["ci.pem", "**/*.pem", true],
    ["keys/ci.pem", "/keys/", true],
    ["ci.pem", "./c[a-z].pe?", true],
    ["ci.pem", "*\n!src", true],
    ["ci.pem", "*\n!ci.pem", false],
    ["ci.pem", "# ci.pem\nci\n[", false],
    ["cixpem", "ci.pem", false],
  ] as const) {
    t.is(isDockerIgnored(path, text), isIgnored, `${path} by ${text}`);
  }
});
