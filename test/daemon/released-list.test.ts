/** Checks that the archives of the releases stay as they were written. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import test from "ava";
import { projectFiles, sourceText } from "../sources.js";
import { ARCHIVES, archiveOf } from "./released-list.js";

const FOLDER = "test/data/released";

test("no archive of a release has changed", (t) => {
  for (const [commit, { sha256 }] of Object.entries(ARCHIVES)) {
    const found = createHash("sha256")
      .update(readFileSync(archiveOf(commit)))
      .digest("hex");
    t.is(found, sha256, `${commit}.tgz must never be written again: see ${FOLDER}/README.md`);
  }
});

test("every archive has a checksum and a description", (t) => {
  const names = Object.keys(ARCHIVES).map((commit) => `${commit}.tgz`);
  t.deepEqual(projectFiles(FOLDER), [...names, "README.md"].map((name) => `${FOLDER}/${name}`).sort());
  const readme = sourceText(`${FOLDER}/README.md`);
  t.deepEqual(
    names.filter((name) => !readme.includes(`\n### \`${name}\``)),
    [],
  );
});
