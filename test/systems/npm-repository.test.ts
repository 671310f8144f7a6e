import { execFileSync } from "node:child_process";
import { join } from "node:path";
import test from "ava";
import { PROJECT } from "../sources.js";
import { temporaryDirectory } from "../temporary-directory.js";

test("npm installs both programs from the repository, also where they are already", (t) => {
  t.timeout(900_000);
  const prefix = temporaryDirectory(t);
  for (const what of ["first", "again"]) {
    execFileSync("npm", ["install", "--global", `--prefix=${prefix}`, "--loglevel=error", `git+file://${PROJECT}`], {
      cwd: prefix,
      stdio: ["ignore", "ignore", "inherit"],
    });
    for (const program of ["tsctl", "tswarmd"]) {
      t.regex(execFileSync(join(prefix, "bin", program), ["--help"], { encoding: "utf8" }), /^Usage: /m, what);
    }
  }
});
