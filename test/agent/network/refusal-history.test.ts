/** Tests what a node remembers of the connections that its allow lists have refused. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { HistoryFile } from "../../../src/agent/network/allow-lists/history-file.js";
import { recordChanges } from "../../../src/agent/network/allow-lists/record-changes.js";
import {
  MAX_REMEMBERED,
  RefusalHistory,
  type Refused,
} from "../../../src/agent/network/allow-lists/refusal-history.js";
import { temporaryDirectory } from "../../temporary-directory.js";

const MINUTE_MS = 60_000;
const CALL: Refused = {
  ...{ serviceId: "web", label: "tswarm.allow-to", taskId: "t1", peer: "192.0.2.7", protocol: "tcp", port: 25 },
  ...{ count: 1, lastMs: 0 },
};
const CLIENT: Refused = { ...CALL, label: "tswarm.allow-from" };

const all = (history: RefusalHistory, nowMs: number) => history.report(() => true, 2 * MAX_REMEMBERED, nowMs);

test("the calls of all tasks to one destination are one entry, which counts the last hour", (t) => {
  const history = new RefusalHistory();
  for (let minute = 0; minute < 180; minute++) {
    history.add({ ...CALL, taskId: `t${minute}`, count: 3, lastMs: minute * MINUTE_MS });
  }
  const lastMs = 179 * MINUTE_MS;
  t.deepEqual(all(history, lastMs).entries, [
    { ...CALL, taskId: "t179", count: 180, firstMs: 120 * MINUTE_MS, lastMs },
  ]);
  t.like(all(history, lastMs + 59 * MINUTE_MS).entries, [{ lastMs }]);
  t.deepEqual(all(history, lastMs + 60 * MINUTE_MS).entries, []);
});

test("a flood of strangers pushes out neither a destination nor the clients of another service", (t) => {
  const history = new RefusalHistory();
  history.add(CALL);
  history.add({ ...CLIENT, serviceId: "db" });
  for (let port = 1; port <= 10_000; port++) history.add({ ...CLIENT, port, lastMs: port });
  const { entries, hasOmittedClients, hasOmittedDestinations } = all(history, 10_000);
  t.is(entries.length, MAX_REMEMBERED + 1);
  t.like(entries[0], { port: 10_000 });
  t.deepEqual(
    entries.slice(-2).map(({ serviceId, label }) => `${serviceId} ${label}`),
    ["db tswarm.allow-from", "web tswarm.allow-to"],
  );
  t.deepEqual([hasOmittedClients, hasOmittedDestinations], [true, false]);
  t.false(all(history, 10_000 + 60 * MINUTE_MS).hasOmittedClients);
});

test("a report has its limit for each list, and says that there is more", (t) => {
  const history = new RefusalHistory();
  for (const lastMs of [1, 2, 3]) history.add({ ...CLIENT, port: lastMs, lastMs });
  history.add(CALL);
  const { entries, hasOmittedClients } = history.report(() => true, 2, 3);
  t.deepEqual([entries.map(({ port }) => port), hasOmittedClients], [[3, 2, 25], true]);
});

test("a history is read back from its file, and a damaged file is given up", (t) => {
  const stateDir = temporaryDirectory(t);
  mkdirSync(join(stateDir, "network"));
  const reopened = () => {
    const history = new RefusalHistory();
    return { history, file: new HistoryFile(stateDir, history) };
  };
  const { history, file } = reopened();
  for (const minute of [0, 1, 7, 9]) history.add({ ...CALL, count: 2, lastMs: minute * MINUTE_MS });
  history.noteOmitted("tswarm.allow-from", MINUTE_MS);
  file.save();
  for (const nowMs of [10 * MINUTE_MS, 62 * MINUTE_MS])
    t.deepEqual(all(reopened().history, nowMs), all(history, nowMs));
  writeFileSync(join(stateDir, "network", "refusals.json"), '{"entries":[{');
  t.deepEqual(all(reopened().history, 0).entries, []);
});

for (const [title, before, now, added] of [
  ["is new", undefined, [2, 5000], [2]],
  ["has grown", [2, 5000], [5, 9000], [3]],
  ["is unchanged, though its time was read differently", [2, 5000], [2, 5004], []],
  ["has begun again with a lower count", [2, 5000], [1, 38_000], [1]],
  ["has begun again with the same count", [1, 5000], [1, 38_000], [1]],
] as const) {
  test(`a record that ${title} adds ${added[0] ?? "nothing"}`, (t) => {
    const reading = ([count, lastMs]: readonly [number, number]) => new Map([["id", { ...CALL, count, lastMs }]]);
    t.deepEqual(
      recordChanges(before && reading(before), reading(now)).map(({ count }) => count),
      [...added],
    );
  });
}
