/** Tests `tsctl config` in a project, beside the real `docker compose config`. */
import { execFileSync } from "node:child_process";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { BUILD } from "../../scripts/fabric/programs.js";
import { execute } from "../cli/run.js";
import { temporaryDirectory } from "../temporary-directory.js";

const FILE = `
name: shop
services:
  web: { image: "nginx:\${TAG}", depends_on: [db], secrets: [token], environment: { A: "a$$b\\e[2J" } }
  db: { image: postgres, volumes: [data:/data], networks: [back] }
  mail: { image: mail, environment: { PASSWORD: "\${OF_MAIL}" } }
  tool: { image: tool, profiles: [admin], configs: [login], environment: { PASSWORD: "\${OF_TOOL}" } }
volumes: { data: , unused: }
networks: { back: }
secrets: { token: { environment: TOKEN } }
configs: { login: { content: "\${OF_CONFIG}" } }
`;
const HIDDEN = ["OF_MAIL", "OF_TOOL", "OF_CONFIG", "TOKEN", "UNUSED"];

function project(t: ExecutionContext) {
  const folder = temporaryDirectory(t);
  const file = join(folder, "compose.yaml");
  writeFileSync(file, FILE);
  writeFileSync(join(folder, ".env"), ["TAG=1", ...HIDDEN.map((name) => `${name}=value-${name}`)].join("\n"));
  const wordsOf = (line: string) => ["-f", file, ...line.split(" ")];
  return {
    folder,
    theirs: (line: string) => execFileSync(join(BUILD, "compose/docker-compose"), wordsOf(line), { encoding: "utf8" }),
    async ours(line: string, expected = 0) {
      const { status, stdout, stderr } = await execute(wordsOf(line));
      t.is(status, expected, stderr);
      return stdout + stderr;
    },
  };
}

test("config lists what Compose lists", async (t) => {
  const { ours, theirs } = project(t);
  const sorted = (text: string) => text.split("\n").sort();
  for (const flags of ["--services", "--images", "--volumes", "--profiles", "--images web", "-q"])
    t.deepEqual(sorted(await ours(`config ${flags}`)), sorted(theirs(`config ${flags}`)), flags);
  t.is(await ours("config --networks web"), "default\nback\n");
  t.regex(await ours("config wbe", 2), /has no service wbe/);
});

test("config prints no value that Compose keeps back, and no control character", async (t) => {
  const { ours, theirs } = project(t);
  const shown = (text: string) => HIDDEN.filter((name) => text.includes(`value-${name}`));
  for (const line of ["config", "config web", "config --format json", "--profile admin config --format yaml"]) {
    const [text, allowed] = [await ours(line), shown(theirs(line))];
    t.deepEqual(
      shown(text).filter((name) => !allowed.includes(name)),
      [],
      line,
    );
    t.true(text.includes("nginx:1") && text.includes("a$$b") && !text.includes("\x1b"), text);
  }
  t.deepEqual(shown(await ours("config")), ["OF_MAIL"]);
});

test("config -o writes a private file that is the same project", async (t) => {
  const { ours, folder } = project(t);
  const output = join(folder, "whole.yaml");
  t.is(await ours(`config -o ${output}`), "");
  t.is(statSync(output).mode & 0o777, 0o600);
  t.is((await execute(["config", "-f", output])).stdout, readFileSync(output, "utf8"));
});

test("config prints the variables that up deploys, as Compose does", async (t) => {
  const { ours, theirs, folder } = project(t);
  const services = ["{ V: 1.10, O: 010, Q: '1.10', TAG: , NONE: }", "[TAG, V=1.10]"].map(
    (environment, at) => `  s${at}: { image: x, environment: ${environment} }`,
  );
  writeFileSync(join(folder, "compose.yaml"), ["services:", ...services].join("\n"));
  const environments = (text: string) => ["s0", "s1"].map((name) => JSON.parse(text).services[name].environment);
  t.deepEqual(environments(await ours("-p a config --format json")), environments(theirs("-p a config --format json")));
});

test("config -q fails for what up refuses, and names a mistyped policy and a missing profile", async (t) => {
  const { ours, folder } = project(t);
  for (const [keys, other, status, message] of [
    ["ports: ['80:80']", "ports: ['80:80']", 2, /port 80/],
    ["depends_on: [b]", "depends_on: [a]", 2, /cycle: a → b → a/],
    ["pull_policy: allways", "tty: true", 0, /"allways" is unknown/],
    ["depends_on: [b]", "profiles: [admin]", 0, /add --profile admin/],
  ] as const) {
    writeFileSync(join(folder, "compose.yaml"), `services: { a: { image: x, ${keys} }, b: { image: x, ${other} } }`);
    t.regex(await ours("-p a config -q", status), message);
  }
});
