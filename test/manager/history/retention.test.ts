import test from "ava";
import { TaskState, TaskStatus } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { HistoryEvent, HistoryPage } from "../../../src/api/generated/tswarm/v1/history.js";
import { updated } from "../../../src/manager/control/service-revision.js";
import { Compactor, NEW_PAGES } from "../../../src/manager/features/monitoring/history/compactor.js";
import { EventLog } from "../../../src/manager/features/monitoring/history/event-log.js";
import { type LaneLimits, TASKS } from "../../../src/manager/features/monitoring/history/lanes.js";
import { eventBytes, planCompaction } from "../../../src/manager/features/monitoring/history/retention.js";
import { ControlLoop } from "../../../src/manager/loop/control-loop.js";
import { ALICE, change, RecordedStore, TASK_ID, webSpec } from "./recorded-store.js";

/** Reads "aF" as a task of the service a that has failed, "aU" as somebody's update of it, and "|" as midnight. Each event has a page of its own. */
function pagesOf(text: string): readonly HistoryPage[] {
  let day = 0;
  return text.split(" ").flatMap((word, sequence) => {
    if (word === "|") {
      day++;
      return [];
    }
    const time = { seconds: day * 86_400 + sequence };
    const event = {
      sequence,
      time,
      type: "task",
      serviceId: word[0]!,
      action: word[1]!,
      author: word[1] === "U" ? {} : undefined,
    };
    return HistoryPage.fromPartial({ start: sequence, events: [event] });
  });
}

/** Returns limits in events like the given one. */
function limits(all: number, recent: number, folded: number, like = "aF"): LaneLimits {
  const size = eventBytes(pagesOf(like)[0]!.events[0]!);
  return { bytes: all * size, recentBytes: recent * size, foldedBytes: folded * size };
}

const CASES: readonly (readonly [string, LaneLimits, events: string, kept: string, droppedUntil?: number])[] = [
  ["all is kept within the limits", limits(9, 9, 9), "aF bF aR", "aF0 bF1 aR2"],
  ["the oldest events leave a full lane", limits(2, 9, 9), "aF bF cF dF", "cF2 dF3", 1],
  ["repetitions are folded into the first", limits(5, 2, 2), "bF aF aR aF aR aF aR", "bF0 aF1*2 aR2*2 aF5 aR6"],
  ["each day has its own repetitions", limits(9, 1, 9), "aF aF | aF aF aF", "aF0*2 aF3*2 aF5"],
  ["a subject's oldest repetitions are dropped", limits(9, 1, 1), "bF aF aF aR aR aX", "bF0 aR3*2 aX5", 2],
  ["changes are dropped, and not folded", limits(9, 2, 1, "aU"), "bU aU aU aU aU aU", "bU0 aU3 aU4 aU5", 2],
  ["busy subjects share half of a lane", limits(6, 3, 1), "cF aR bR aR bR aR bR aR bR", "cF0 aR1*3 bR2*2 bR6 aR7 bR8"],
  ["so do those of changes", limits(6, 3, 1, "aU"), "cU aU bU aU bU aU bU aU bU", "cU0 bU4 aU5 bU6 aU7 bU8", 3],
];

for (const [title, lane, events, kept, droppedUntil] of CASES) {
  test(`retention: ${title}`, (t) => {
    const pages = pagesOf(events);
    const { write, remove } = planCompaction(pages, lane);
    t.deepEqual(remove, pages.slice(1));
    const words = write[0]!.events.map(
      (one) => `${one.serviceId}${one.action}${one.sequence}${one.count ? `*${one.count}` : ""}`,
    );
    t.is(words.join(" "), kept);
    t.is(write[0]!.droppedUntil?.seconds, droppedUntil);
    t.deepEqual(planCompaction(write, lane), { write: [], remove: [] });
  });
}

test("the size of an event is never underestimated", (t) => {
  const text = "ü".repeat(400);
  const event = HistoryEvent.fromPartial({
    sequence: 2 ** 52,
    time: { seconds: 2 ** 32, nanos: 999_999_999 },
    count: 2 ** 32 - 1,
    warning: true,
    type: text,
    id: text,
    action: text,
    message: text,
    serviceId: text,
    nodeId: text,
    attributes: { [text]: text },
    author: { name: text, kind: text, node: text },
    changes: [{ field: text, before: text, after: text, hidden: true }],
  });
  t.true(
    eventBytes(event) >= HistoryPage.encode({ start: 0, events: [event], droppedUntil: undefined }).finish().length,
  );
});

test("a crash loop pushes out nothing else, keeps its beginning, and floods neither the store nor the log", async (t) => {
  const world = await RecordedStore.start(t);
  const { store, clock } = world;
  const loop = new ControlLoop(store, clock, [new Compactor(store)], (line) => t.fail(line));
  loop.start();
  const lines: string[] = [];
  const log = new EventLog(store, store.version, (line) => lines.push(line));
  await world.write((tx) => change(tx, "service", "s1", (one) => updated(one, webSpec({ image: "web:2" }))), ALICE);
  const crashes = 1500;
  for (let at = 0; at < crashes; at++) {
    for (const state of [TaskState.FAILED, TaskState.RUNNING]) {
      await store.update((tx) => change(tx, "task", TASK_ID, { status: TaskStatus.fromPartial({ state }) }));
    }
    if (at % 100 < 99) continue;
    clock.advance(2000);
    await loop.idle();
  }
  await loop.stop();
  log.stop();
  const [update, firstFailure, ...rest] = world.events;
  t.is(update?.author, ALICE);
  t.like(firstFailure, { action: "failed", sequence: update!.sequence + 1000 });
  t.is(
    [firstFailure!, ...rest].reduce((sum, { count }) => sum + (count || 1), 0),
    2 * crashes,
  );
  t.true(world.stored.length < NEW_PAGES);
  t.true(world.stored.join("").length < TASKS.recentBytes + TASKS.foldedBytes);
  t.is(lines[0], "event: service web updated: image web:1 → web:2 (by alice on h1)");
  t.true(lines.length <= 42, `${lines.length} lines`);
  t.regex(lines.at(-1)!, /^event: \d+ more events were left out/);
});
