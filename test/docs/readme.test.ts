/** Checks README's examples. test/systems/npm-repository.test.ts types its first command in a clone of the whole project. */
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { sourceText } from "../sources.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { codeBlock, firstCommand } from "./markdown.js";

test("the first command, as it is written, installs the clone in which it is typed", (t) => {
  t.timeout(180_000);
  const home = temporaryDirectory(t);
  const clone = join(home, "my clone");
  // Building tswarm takes minutes, so this clone has a program of one line.
  mkdirSync(clone);
  writeFileSync(join(clone, "package.json"), JSON.stringify({ name: "tsctl", version: "1.0.0", bin: "tsctl" }));
  writeFileSync(join(clone, "tsctl"), "#!/bin/sh\necho installed\n");
  const commit = "git init -q; git add .; git -c user.name=test -c user.email=test@example.com commit -qm all";
  const env = {
    PATH: process.env.PATH,
    HOME: home,
    npm_config_prefix: home,
    npm_config_offline: "true",
    npm_config_update_notifier: "false",
  };
  execFileSync("sh", ["-ec", `${commit}; ${firstCommand()}; rm tsctl`], { cwd: clone, env, stdio: "pipe" });
  t.is(execFileSync(join(home, "bin/tsctl"), { encoding: "utf8" }), "installed\n");
});

test("the Compose file is that of the first guide, which tests deploy", (t) => {
  t.is(codeBlock(sourceText("README.md"), "yaml"), codeBlock(sourceText("docs/first-cluster.md"), "yaml"));
});
