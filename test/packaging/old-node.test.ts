/** Tests that each way to install or start tswarm stops on an old Node, which this one pretends to be. */
import { spawnSync } from "node:child_process";
import test from "ava";
import { PROJECT, sourceText } from "../sources.js";

const { scripts } = JSON.parse(sourceText("package.json")) as { readonly scripts: Readonly<Record<string, string>> };

function onNode(version: string, command: string) {
  const pretend = `Object.defineProperty(process.versions, "node", { value: "${version}" })`;
  const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(pretend)}`;
  const env = { ...process.env, NODE_OPTIONS, npm_lifecycle_event: "preinstall" };
  return spawnSync("sh", ["-c", command], { cwd: PROJECT, env, encoding: "utf8" });
}

for (const [title, command] of Object.entries({
  preinstall: scripts.preinstall!,
  prepare: scripts.prepare!,
  tsctl: "node build/src/cli/tsctl.cjs --help",
  tswarmd: "node build/src/daemon/main.js --help",
})) {
  test(`${title} says what to install on Node 18`, (t) => {
    const { status, stderr } = onNode("18.19.1", command);
    t.is(status, 1);
    t.regex(stderr, /^\w+: Node\.js 18\.19\.1 is too old\n.*26 or later.*\n.*nodejs\.org.*\n.*\n$/);
  });
}

test("only versions with all that tswarm uses pass", (t) => {
  const versions = ["20.19.0", "24.0.0", "25.9.0", "26.0.0", "100.0.0"];
  const passing = versions.filter((one) => onNode(one, "node scripts/setup/check-node.cjs").status === 0);
  t.deepEqual(passing, ["26.0.0", "100.0.0"]);
});
