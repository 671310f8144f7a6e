/** Tests tsctl for a user whose home folder or contexts cannot be read. Needs root, to become that user. */
import { chmodSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { temporaryDirectory } from "../temporary-directory.js";
import { start } from "./run.js";

const asRoot = process.getuid?.() === 0 ? test : test.skip;
const asNobody = (line: string, env: Record<string, string>) =>
  start(line.split(" "), env, { uid: 65_534, cwd: "/" }).outcome;

asRoot("the home folder of another user is like none", async (t) => {
  const HOME = temporaryDirectory(t);
  chmodSync(HOME, 0o700);
  const environments: readonly Record<string, string>[] = [{ HOME }, { XDG_CONFIG_HOME: HOME }, {}];
  for (const env of environments) {
    t.like(await asNobody("context show", env), { status: 0, stdout: "default\n" });
    // Setup fails before it logs in, and not after it has changed hosts.
    t.regex(
      (await asNobody("setup a", { ...env, PATH: HOME })).stderr,
      /^tsctl: cannot .* contexts file.*TSWARM_CONFIG/s,
    );
  }
});

asRoot("unreadable contexts stop only the commands that need a cluster", async (t) => {
  const env = { TSWARM_CONFIG: temporaryDirectory(t) };
  writeFileSync(join(env.TSWARM_CONFIG, "contexts.json"), "{}", { mode: 0o600 });
  const version = await asNobody("--version", env);
  t.is(version.status, 0);
  t.regex(version.stdout, /Version: +\d/);
  t.is((await asNobody("completion bash", env)).status, 0);
  for (const line of ["node ls", "service rm web", "docker-context"])
    t.regex((await asNobody(line, env)).stderr, /^tsctl: cannot read the contexts file .*\(EACCES\)/, line);
});

test("a setup that is refused leaves nothing in the home folder", async (t) => {
  const HOME = temporaryDirectory(t);
  const { status, stderr } = await start(["setup", "a"], { HOME, PATH: HOME }).outcome;
  t.regex(stderr, /\bssh\b/);
  t.is(status, 1);
  t.deepEqual(readdirSync(HOME), []);
});
