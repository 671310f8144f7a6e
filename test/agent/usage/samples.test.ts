/** Tests the pure parts of the sampler. */
import test from "ava";
import { cgroupFolders } from "../../../src/agent/usage/cgroup-folders.js";
import { EpisodeTracker, EVENT, STATE } from "../../../src/agent/usage/episode.js";
import { forgetEnded, History, Series } from "../../../src/agent/usage/history.js";
import { isOutOfMemory } from "../../../src/agent/usage/host-meter.js";

const V2 = "30 24 0:26 / /cg rw shared:4 - cgroup2 cgroup2 rw,nsdelegate";
const V1 =
  "37 36 0:33 / /cg/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct\n40 36 0:36 / /cg/memory rw - cgroup cgroup rw,memory";

for (const [name, mounts, cgroups, folders] of [
  ["the systemd driver", V2, "0::/system.slice/docker-ID.scope", ["/cg/system.slice/docker-ID.scope"]],
  ["systemd in the container", V2, "0::/docker/ID/init.scope", ["/cg/docker/ID"]],
  [
    "a process in a unit",
    V2,
    "0::/tswarm.slice/tswarm-n-ID.service/task",
    ["/cg/tswarm.slice/tswarm-n-ID.service/task"],
  ],
  [
    "version 1",
    V1,
    "4:memory:/d/ID\n3:pids:/d/ID\n2:cpu,cpuacct:/d/ID\n0::/",
    ["/cg/memory/d/ID", "/cg/cpu,cpuacct/d/ID"],
  ],
  ["a host that is a container", V2.replace(" / ", " /lxc/a "), "0::/lxc/a/docker/ID", ["/cg/docker/ID"]],
  ["a process id that was used again", V2, "0::/system.slice/ssh.service", []],
] as const) {
  test(`a task's cgroups, with ${name}`, (t) => {
    t.deepEqual(cgroupFolders(mounts, cgroups, "ID"), [...folders]);
  });
}

for (const [name, rule, seen, lasting] of [
  ["short peaks are no episode", STATE, "xx.xx.x", "......."],
  ["a state outlasts a short pause", STATE, "xxx..x...x", "..xxxxxx.."],
  ["an event counts for five minutes", EVENT, `.x${".".repeat(30)}`, `.${"x".repeat(30)}.`],
] as const) {
  test(name, (t) => {
    const tracker = new EpisodeTracker(rule);
    for (const [at, mark] of [...seen].entries()) {
      tracker.add(mark === "x", at);
      t.deepEqual(
        tracker.episode(at),
        lasting[at] === "x" ? { ageMs: at - seen.indexOf("x"), isPast: mark !== "x" } : undefined,
      );
    }
  });
}

test("a series keeps one hour, and has gaps where the node took no samples", (t) => {
  const series = new Series();
  for (let tick = 0; tick < 720; tick++) series.add(tick, tick < 540 ? 1 : 3);
  t.deepEqual(series.averages(2, series), [1, 3]);
  series.add(899, 7);
  t.deepEqual(series.averages(4, series), [3, 3, Number.NaN, 7]);
  series.add(1e9, 5);
  t.deepEqual(series.averages(2, series), [Number.NaN, 5]);
});

test("tasks add up, and count only for the time in which they ran", (t) => {
  const host = new Series();
  const service = new Series();
  for (let tick = 0; tick < 450; tick++) host.add(tick, 0);
  for (let tick = 0; tick < 180; tick++) for (const value of [3, 5]) service.add(tick, value);
  t.deepEqual(service.averages(2, host), [4, Number.NaN]);
});

test("the histories of ended tasks are limited in number and in age", (t) => {
  const histories = new Map(Array.from({ length: 300 }, (_, tick) => [String(tick), new History()]));
  for (const [tick, history] of histories) history.add(Number(tick), { cpuPercent: 1, memoryBytes: 1 });
  forgetEnded(histories, 299);
  t.deepEqual([histories.size, histories.has("48"), histories.has("49")], [251, false, true]);
  forgetEnded(histories, 658);
  t.deepEqual([...histories.keys()], ["299"]);
});

for (const [name, total, available, swap, stalledPercent, isOut] of [
  ["a small host with a tenth available", 1000, 100, 0, 0, false],
  ["a small host with nearly nothing", 1000, 30, 0, 0, true],
  ["a host that has swap left", 1000, 30, 900, 1, false],
  ["a host that swaps all the time", 1000, 30, 900, 40, true],
  ["a large database host", 256_000, 4000, 0, 0, false],
] as const) {
  test(`${name} is ${isOut ? "" : "not "}out of memory`, (t) => {
    const memory = { totalMemoryBytes: total * 1e6, availableBytes: available * 1e6, freeSwapBytes: swap * 1e6 };
    t.is(isOutOfMemory({ cpus: 1, busyTicks: 0, allTicks: 0, ...memory, stalledPercent }), isOut);
  });
}
