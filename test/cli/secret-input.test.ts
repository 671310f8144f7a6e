import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { temporaryDirectory } from "../temporary-directory.js";

/** Prints the terminal's settings in place of the prompt. */
const PROGRAM = `
import { execFileSync } from "node:child_process";
import { readSecret } from "${new URL("../../src/cli/secret-input.js", import.meta.url)}";
const write = () => {
  execFileSync("stty", ["-a"], { stdio: "inherit" });
  process.exit(0);
};
await readSecret(process.stdin, { write }, "password: ");
`;

test("the terminal stops its echo before the prompt appears, so that a password manager's answer stays hidden", (t) => {
  const program = join(temporaryDirectory(t), "ask.mjs");
  writeFileSync(program, PROGRAM);
  const settings = execFileSync("script", ["-qec", `${process.execPath} ${program}`, "/dev/null"], {
    encoding: "utf8",
  });
  t.regex(settings, /\s-echo\s/);
});
