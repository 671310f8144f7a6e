/** Tests what `tsctl upgrade --allow-downgrade` refuses, against a whole manager. */
import { spawnSync } from "node:child_process";
import test, { type ExecutionContext } from "ava";
import { featuresOf } from "../../src/cli/upgrade/releases.js";
import { packageVersion } from "../../src/host/installation.js";
import { FEATURES } from "../../src/model/labels/node-labels.js";
import { skipWithout } from "../skip-without.js";
import { PROJECT, sourceText } from "../sources.js";

const OWN = "0.8.0+20280101000000.aaaaaaaaaaaa";
const RELEASES = [
  ["0.1.0", "b1ce8b26"],
  ["0.2.0", "87e7ad40"],
  ["0.3.0", "2b5ef5b7"],
  ["0.4.0", "9a3bfbf0"],
  ["0.5.0", "088627d5"],
  ["0.6.0", "8e0b8e6f"],
] as const;

const git = (...args: readonly string[]) => spawnSync("git", ["-C", PROJECT, ...args], { encoding: "utf8" });

for (const [release, commit] of RELEASES) {
  const isCloned = git("cat-file", "-e", commit).status === 0;
  const declare = isCloned ? test : skipWithout(`the commit ${commit}`);
  declare(`the features of ${release} are those of its commit`, (t: ExecutionContext) => {
    t.like(JSON.parse(git("show", `${commit}:package.json`).stdout), { version: release });
    const source = git("show", `${commit}:src/model/labels/node-labels.ts`).stdout;
    const list = /export const FEATURES = \[([^\]]*)\]/.exec(source)?.[1] ?? "";
    const reported = [...list.matchAll(/"([^"]+)"/g)].map(([, name]) => name);
    t.deepEqual(featuresOf(release, OWN).sort(), reported.sort());
  });
}

test("each release of the changelog is compared with its commit, or is this tree", (t) => {
  const released = [...sourceText("CHANGELOG.md").matchAll(/^## ([\d.]+)$/gm)].map(([, release]) => release);
  const committed: readonly string[] = RELEASES.map(([release]) => release);
  const own = packageVersion();
  t.deepEqual(released.reverse(), [...new Set([...committed, own])]);
  if (!committed.includes(own)) t.deepEqual(featuresOf(own, OWN).sort(), [...FEATURES].sort());
});

test("an unknown version gets no feature that it may lack", (t) => {
  t.deepEqual(featuresOf("0.3.9", OWN), featuresOf("0.3.0", OWN));
  t.deepEqual(featuresOf("0.8.0+20270101000000.bbbbbbbbbbbb", OWN), featuresOf("0.7.0", OWN));
  for (const version of ["", "0.0.9", "0.4.0~rc1", "next"]) t.deepEqual(featuresOf(version, OWN), [], version);
  t.deepEqual(featuresOf(OWN, OWN), [...FEATURES]);
});

/** A manager host1 and a worker host2 that run a later build than any release. */
