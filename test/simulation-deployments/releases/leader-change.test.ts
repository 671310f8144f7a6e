/** A change of leader in the middle of a release changes neither its verdict nor what visitors get. */
import { BUILT, behindNginx, ONE_REPLICA } from "./files.js";
import { answering, SECOND, starting } from "./programs.js";
import { scenario } from "./shop.js";

const RELEASES = [
  ["a slow start", ONE_REPLICA, starting(502, 30 * SECOND), { status: 0, failedVisits: 0, runs: { web: "v2" } }],
  ["a 500", ONE_REPLICA, answering(500), { status: 1, failedVisits: 0, runs: { web: "v1" } }],
  ["a 500 behind a front", behindNginx(BUILT), answering(500), { status: 1, answer: 200, runs: { php: "v1" } }],
] as const;

/** When the change is due, and how many more writes the old leader commits. */
const MOMENTS = [
  [0, 4],
  [20, 0],
  [58, 2],
] as const;

for (const [title, file, program, expected] of RELEASES) {
  for (const [seconds, writes] of MOMENTS) {
    scenario(`${title} is judged alike with a new leader after ${seconds} s and ${writes} writes`, async (t, shop) => {
      await shop.given(file);
      shop.build("v2", program);
      const change = shop.site.sleep(seconds * SECOND + 10).then(() => shop.site.changeLeader(writes));
      t.like(await shop.up(file), expected);
      await change;
    });
  }
}
