/** Tests the command that tells docker where tswarm listens. */

import { chmodSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { oneLine } from "../../src/model/text/message-parts.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { execute } from "./run.js";

test("docker-context prints a line for the shell, or has docker make a context", async (t) => {
  const folder = temporaryDirectory(t);
  const tsctl = async (...args: readonly string[]) => {
    const env = { TSWARM_CONFIG: folder, PATH: join(folder, "bin") };
    const { status, stdout, stderr } = await execute(["-s", join(folder, "manager", "s.sock"), ...args], env);
    return { status, text: stdout + stderr };
  };
  const socket = join(folder, "docker.sock");
  t.regex(
    oneLine((await tsctl("docker-context")).text),
    /^tsctl: cannot connect to .*docker\.sock; .*--no-docker-api$/m,
  );
  writeFileSync(socket, "");
  t.deepEqual(await tsctl("docker-context"), { status: 0, text: `export DOCKER_HOST=unix://${socket}\n` });
  t.regex((await tsctl("docker-context", "shop")).text, /docker command not found/);
  mkdirSync(join(folder, "bin"));
  const docker = join(folder, "bin", "docker");
  writeFileSync(docker, `#!/bin/sh\necho "$@" >${join(folder, "asked")}\n`);
  chmodSync(docker, 0o755);
  t.regex((await tsctl("docker-context", "shop")).text, /^shop\nRun "docker context use shop"/);
  t.regex(
    readFileSync(join(folder, "asked"), "utf8"),
    new RegExp(`^context create shop .*--docker host=unix://${socket}\n`),
  );
  t.regex((await tsctl("docker-context", "--socket", "192.0.2.1:2377")).text, /is not a unix socket/);
});
