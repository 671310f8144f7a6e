/** `left-out.js SERIES…` prints a line for each test file of the series that cannot run in this clone. */
import { isSeries, select } from "./select.js";

for (const series of process.argv.slice(2)) {
  if (!isSeries(series)) throw new Error(`no series "${series}": see scripts/series/list.ts`);
  for (const { names, reason } of select(series).leftOut) {
    for (const name of names) console.log(`  - left out test/${name}.test.ts: ${reason}`);
  }
}
