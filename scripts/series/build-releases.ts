/** Builds the previous release if the given series need it, so that the setup does it while it waits for downloads. */
import { releasedBuild } from "../../test/cluster/released-build.js";
import { NEED_COMMIT } from "./list.js";
import { isSeries, matches, select } from "./select.js";

const names = process.argv.slice(2).flatMap((series) => {
  if (!isSeries(series)) throw new Error(`no series "${series}"; see scripts/series/list.ts`);
  return select(series).names;
});
if (names.some((name) => matches(NEED_COMMIT, name))) releasedBuild();
