/** Rewrites the generated blocks of the manual from the programs' help and the registry of labels: `npm run docs`. */

import { readFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { labelRegistry } from "../../src/manager/control/validation/service-labels.js";
import { FEATURES } from "../../src/manager/features.js";
import { LABEL_NAMES_FILE, labelBlocks, labelNamesSource } from "./label-reference.js";
import { fillBlocks } from "./markdown.js";
import { tsctlBlocks } from "./tsctl-reference.js";
import { tswarmdBlocks } from "./tswarmd-page.js";

const LABELS = labelRegistry(FEATURES);

/** The pages that have generated blocks. */
export const REFERENCE_PAGES: Readonly<Record<string, () => ReadonlyMap<string, string>>> = {
  "docs/labels.md": () => labelBlocks(LABELS),
  "docs/tsctl.md": tsctlBlocks,
  "docs/tswarmd.md": tswarmdBlocks,
};

if (process.argv[1] === import.meta.filename) {
  writeFileSync(resolve(import.meta.dirname, "../../..", LABEL_NAMES_FILE), labelNamesSource(LABELS));
  for (const [page, blocks] of Object.entries(REFERENCE_PAGES)) {
    const file = resolve(import.meta.dirname, "../../..", page);
    writeFileSync(file, fillBlocks(readFileSync(file, "utf8"), blocks()));
  }
}
