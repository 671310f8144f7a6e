/** Tests the pure parts of the sampler. */
import test from "ava";
import { cgroupFolders } from "../../../src/agent/usage/cgroup-folders.js";
import { EpisodeTracker, EVENT, STATE } from "../../../src/agent/usage/episode.js";
import { forgetEnded, History, Series } from "../../../src/agent/usage/history.js";
import { isLowOnMemory, isOutOfMemory } from "../../../src/agent/usage/host-meter.js";
import { SharedMemoryGauge } from "../../../src/agent/usage/shared-memory.js";
import { TaskSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";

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

for (const [total, available, isLow] of [
  [1000, 101, false],
  [1000, 99, true],
  [256_000, 4000, false],
  [256_000, 900, true],
] as const) {
  test(`${available} MB of ${total} are ${isLow ? "" : "not "}little`, (t) => {
    const rest = { cpus: 1, busyTicks: 0, allTicks: 0, freeSwapBytes: 0, stalledPercent: 0 };
    t.is(isLowOnMemory({ ...rest, totalMemoryBytes: total * 1e6, availableBytes: available * 1e6 }), isLow);
  });
}

const MIB = 2 ** 20;

// Each step has the MiB in a /dev/shm of 64, and those that the cgroup counts besides. "m" is a measurement, and a capital or "F" means full.
// biome-ignore format: a table
for (const [name, steps, expected] of [
  ["a task with little shared memory is never measured", [[0, 0], [20, 5], [50, 0]], "..."],
  ["a full /dev/shm is measured once, and once more when it has room", [[10, 0], [64, 0], [64, 0], [5, 0], [5, 0]], ".MFm."],
  ["a database's buffers are measured only while they grow", [[1, 70], [1, 100], [1, 128], [1, 128], [1, 128]], "m.m.."],
  ["a /dev/shm that fills beside buffers is found", [[1, 128], [30, 128], [62, 128]], "m.M"],
  ["buffers that were freed hide nothing", [[1, 128], [1, 0], [62, 0]], "m.M"],
  ["a full /dev/shm that is swapped out stays full", [[64, 0], [64, -40], [64, -40]], "MMF"],
] as const) {
  test(name, (t) => {
    const gauge = new SharedMemoryGauge(undefined);
    const marks = steps.map(([used, other], minute) => {
      gauge.count((used + other) * MIB);
      if (!gauge.isDue(minute * 60_000)) return gauge.full ? "F" : ".";
      gauge.record({ usedBytes: used * MIB, sizeBytes: 64 * MIB }, minute * 60_000);
      return gauge.full ? "M" : "m";
    });
    t.is(marks.join(""), expected);
  });
}

test("a measurement that has failed is named while it is needed, and repeated after ten minutes", (t) => {
  const gauge = new SharedMemoryGauge(undefined);
  gauge.count(64 * MIB);
  gauge.record(new Error("no stat"), 0);
  t.deepEqual(
    [gauge.error, gauge.full, gauge.isDue(599_000), gauge.isDue(600_000)],
    ["no stat", undefined, false, true],
  );
  gauge.count(0);
  t.is(gauge.error, undefined);
});

test("the host's /dev/shm is not measured for a task", (t) => {
  const mounts = [{ source: "/dev/shm", target: "/dev/shm/" }];
  const gauge = new SharedMemoryGauge(TaskSpec.fromPartial({ runtime: { $case: "container", value: { mounts } } }));
  gauge.count(64 * MIB);
  t.false(gauge.isDue(0));
});
