/** Tests the warnings about keys that a commit or an image would take along. */
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { DockerIgnore } from "../../src/cli/dockerignore.js";
import { defaultKeyFile, exposedKeyWarnings } from "../../src/cli/exposed-key.js";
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

test("a key's default place is in no repository, build context or project", (t) => {
  for (const sign of ["", ".git", "Dockerfile", "compose.yaml"]) {
    const [project, HOME] = [temporaryDirectory(t), temporaryDirectory(t)];
    const env = { PATH: process.env.PATH, HOME };
    const directory = join(project, "public");
    mkdirSync(directory);
    if (sign === "") {
      t.is(defaultKeyFile("ci.pem", directory, env), join(directory, "ci.pem"));
      continue;
    }
    writeFileSync(join(project, sign), "");
    t.is(defaultKeyFile("ci.pem", directory, env), join(HOME, ".config/tswarm/certificates/ci.pem"), sign);
    t.throws(() => defaultKeyFile("ci.pem", directory, { PATH: env.PATH }), { message: /with --output$/ });
    execFileSync("git", ["init", "-q", HOME], { env });
    t.throws(() => defaultKeyFile("ci.pem", directory, env), { message: /with --output$/ });
  }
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
    ["keys/ci.pem", "**.pem", true],
    ["keys/ci.pem", "keys/**", true],
    ["keys/ci.pem", "keys/**.pem", false],
    ["keys/ci.pem", "\uFEFFkeys//../keys/./ci\\.pem", true],
    ["cixpem", "ci.pem", false],
  ] as const) {
    t.is(new DockerIgnore(text).ignores(path), isIgnored, `${path} by ${text}`);
  }
});
