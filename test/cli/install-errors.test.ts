/** Tests which lines of a package manager's output explain a failed installation. test/packaging/setup.test.ts lets the real apt fail. */
import { execFileSync } from "node:child_process";
import test from "ava";
import { FIRST_ERROR } from "../../src/cli/hosts/scripts/install.js";

const CASES: Readonly<Record<string, readonly [output: string, reason: string]>> = {
  "apt lacks dependencies": [
    `The following packages have unmet dependencies:
 docker.io : Depends: runc (>= 1.0) but it is not installable
             Depends: tini but it is not installable
E: Unable to correct problems, you have held broken packages.`,
    "unmet dependencies: docker.io : Depends: runc (>= 1.0) but it is not installable Depends: tini but it is not installable",
  ],
  "apt would remove a package": [
    `The following additional packages will be installed:
  containerd
The following packages will be REMOVED:
  containerd.io
The following NEW packages will be installed:
  containerd docker.io
E: Packages need to be removed but remove is disabled.`,
    "apt would have to remove containerd.io",
  ],
  "dpkg cannot unpack": [
    `dpkg: error processing archive /tmp/0-runc.deb (--unpack):
 trying to overwrite '/usr/bin/runc', which is also in package other 1.0
Errors were encountered while processing:
 /tmp/0-runc.deb
E: Sub-process /usr/bin/dpkg returned an error code (1)`,
    "dpkg: error processing archive /tmp/0-runc.deb (--unpack): trying to overwrite '/usr/bin/runc', which is also in package other 1.0",
  ],
  "the installed package refuses a downgrade": [
    "tswarm: cannot install 0.7.0, because of the level.\n  The way back.\ndpkg: error processing archive tswarm.deb (--unpack):",
    "tswarm: cannot install 0.7.0, because of the level. The way back.",
  ],
  "dnf lacks a dependency": [
    "Error: \n Problem: conflicting requests\n  - nothing provides libx needed by haproxy\n(try to add '--skip-broken')",
    "Error: Problem: conflicting requests - nothing provides libx needed by haproxy",
  ],
  "many lines follow": ["E: first\n a\n b\n c\n d", "E: first a b c"],
  "no line is known": ["Killed", ""],
};

for (const [title, [output, reason]] of Object.entries(CASES)) {
  test(`a failed installation: ${title}`, (t) => {
    const input = `Reading package lists...\n${output}\n`;
    t.is(execFileSync("awk", [FIRST_ERROR], { input, encoding: "utf8" }), `${reason}\n`);
  });
}
