// scripts/series/list.ts says which file runs where. TEST_SERIES names one of its series, or "any"; the default is that
// of `npm test`. TEST_FILES names compiled files to run instead of the whole series.
import { randomInt } from "node:crypto";
import { packagedNodePath } from "./build/scripts/fabric/packaged-node.js";
import { FIRST } from "./build/scripts/series/list.js";
import { isSeries, nameOf, pathOf, select, testNames } from "./build/scripts/series/select.js";

const series = process.env.TEST_SERIES || "test";

const seed = process.env.TEST_SEED || String(randomInt(2 ** 31));
if (!process.env.TEST_SEED) console.error(`TEST_SEED=${seed} repeats the random choices of this run`);

function files() {
  if (process.env.TEST_FILES) return process.env.TEST_FILES.split(/\s+/);
  // `npm run engines` names its files.
  if (series === "any") return testNames().map(pathOf);
  if (!isSeries(series)) throw new Error(`TEST_SERIES: no series "${series}"; see scripts/series/list.ts`);
  return select(series).names.map(pathOf);
}

function rank(path) {
  const at = FIRST.indexOf(nameOf(path));
  return at < 0 ? FIRST.length : at;
}

// Without any file, AVA would run every script below `test`.
const chosen = files();
if (chosen.length === 0) throw new Error(`TEST_SERIES: the series "${series}" has no files here`);

export default {
  files: chosen,
  sortTestFiles: (one, other) => rank(one) - rank(other) || (one < other ? -1 : 1),
  // One more than there are cores: whole clusters often wait for something.
  concurrency: 3,
  timeout: "30m",
  workerThreads: false,
  environmentVariables: {
    TEST_SEED: seed,
    // Some tests start AVA themselves.
    TEST_FILES: "",
    ...(process.env.TEST_COVERAGE && { NODE_V8_COVERAGE: process.env.TEST_COVERAGE, TEST_COVERAGE: "" }),
    ...((series === "promises" || series === "timed") && {
      // For the daemons. The tests themselves stay on the machine's Node, as tsctl does on a laptop.
      PATH: packagedNodePath(),
      TEST_ENGINE: process.env.TEST_ENGINE || "trixie",
      TEST_IMAGE_STORE: process.env.TEST_IMAGE_STORE || "containerd",
    }),
  },
  require: [
    ...(process.env.TEST_STALL_MS ? ["./build/scripts/stalls.js"] : []),
    ...(process.env.TEST_COVERAGE ? ["./build/scripts/coverage/own-process.js"] : []),
  ],
};
