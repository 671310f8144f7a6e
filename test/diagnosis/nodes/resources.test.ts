/** Tests which reports of CPU and memory are problems. */
import test from "ava";
import type { Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { Mount_Type as MountType, TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { HealthReport } from "../../../src/api/generated/tswarm/v1/node_reports.js";
import type { HostResources, TaskResources } from "../../../src/api/generated/tswarm/v1/resource_report.js";
import { describe } from "../../../src/diagnosis/explain/describe.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { type ClusterSnapshot, snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { idOf, NOW_MS, node, restarting, service, type TaskFacts, task } from "../sample-cluster.js";

const NOW = { ageMs: 40_000, isPast: false };
const LIMITS = { resources: { limits: { memoryBytes: 2 ** 26, nanoCpus: 25e7 } } };
const web = service("web", { ...LIMITS, runtime: { $case: "container", value: { image: "web", pidsLimit: 20 } } });
const job = service("job", LIMITS, {
  spec: { mode: { $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1 } } },
  jobStatus: { jobIteration: { index: 1 } },
});
const hog = service("hog");
const large = service("large", { resources: { limits: { nanoCpus: 1e9 } } });
const reserved = service("db", { resources: { reservations: { nanoCpus: 15e8 } } });

type Measured = readonly [Service, Partial<TaskResources>, TaskFacts?];

function cluster(
  host: Partial<HostResources>,
  measured: readonly Measured[],
  failing: readonly Task[] = [],
): ClusterSnapshot {
  const tasks = measured.map(([of, , facts], at) => task(of, { slot: at + 1, ...facts }));
  const report = HealthReport.fromPartial({
    resources: {
      host: { cpus: 2, totalMemoryBytes: 2 ** 30, memoryBytes: 1e9, ...host },
      tasks: measured.map(([, one], at) => ({ ...one, taskId: tasks[at]!.id })),
    },
  });
  const services = [...measured.map(([of]) => of), ...(failing.length > 0 ? [hog] : [])];
  const reports = new Map([[idOf("h1"), { report, askedMs: NOW_MS, answeredMs: NOW_MS }]]);
  return snapshotOf({ nodes: [node("h1"), node("h2")], services, tasks: [...tasks, ...failing], reports });
}

const SATURATED = { cpuSaturated: NOW };
const BUSY = { cpuPercent: 180 };
const WAITS: Measured = [web, { starved: NOW }];
const KILLED = { oomKills: 19, killed: NOW };
const LOW = { memoryLow: NOW };
const HUGE = { memoryBytes: 9e8 };
const FULL_SHM = { shmFull: NOW, shm: { usedBytes: 2 ** 26, sizeBytes: 2 ** 26 } };
const ORPHANS = { unreaped: NOW, zombies: { count: 60, ofFirstProcess: 60 } };
const cache = service("cache", { resources: { reservations: { memoryBytes: 95e7 } } });
const withShm = (tmpfsOptions: { mode?: number; options?: string }) =>
  service("app", {
    runtime: { $case: "container", value: { mounts: [{ type: MountType.TMPFS, target: "/dev/shm", tmpfsOptions }] } },
  });

const CASES: readonly (readonly [string, Partial<HostResources>, readonly Measured[], command?: string])[] = [
  [
    "killed children",
    {},
    [
      [web, KILLED],
      [web, KILLED],
    ],
    "tsctl service update --limit-memory 128M web",
  ],
  ["killed children of a job", {}, [[job, KILLED]], "tsctl top --type service job"],
  ["old kills", {}, [[web, { oomKills: 19 }]]],
  [
    "kills in a task that was replaced",
    {},
    [
      [web, {}],
      [web, KILLED, { slot: 1, state: TaskState.SHUTDOWN }],
    ],
  ],
  ["kills in a task of another node", {}, [[web, KILLED, { on: "h2" }]]],
  ["refused forks", {}, [[web, { forksRefused: NOW }]], "tsctl service update --limit-pids 40 web"],
  ["a throttled server", {}, [[web, { throttled: NOW }]], "tsctl service update --limit-cpu 0.5 web"],
  ["a throttled server with half of the host", {}, [[large, { throttled: NOW }]], "tsctl top --type service large"],
  ["a throttled job", {}, [[job, { throttled: NOW }]]],
  ["a noisy neighbour", SATURATED, [[hog, BUSY], WAITS], "tsctl service update --limit-cpu 1 hog"],
  [
    "two noisy replicas",
    SATURATED,
    [[hog, { cpuPercent: 90 }], [hog, { cpuPercent: 90 }], WAITS],
    "tsctl service update --limit-cpu 0.5 hog",
  ],
  [
    "a busy task that harms nobody",
    SATURATED,
    [
      [hog, { ...BUSY, starved: NOW }],
      [web, {}],
    ],
  ],
  [
    "a busy task that slows a job down",
    SATURATED,
    [
      [hog, BUSY],
      [job, { starved: NOW }],
    ],
  ],
  ["a busy job at its limit", SATURATED, [[job, { ...BUSY, throttledPercent: 90 }], WAITS]],
  ["a busy task with a reservation", SATURATED, [[reserved, BUSY], WAITS]],
  ["a busy host that is shared evenly", SATURATED, [[hog, { cpuPercent: 100 }], WAITS]],
  [
    "a host that a task fills",
    { memoryExhausted: NOW },
    [[hog, { memoryBytes: 9e8 }]],
    "tsctl service update --limit-memory 512M hog",
  ],
  [
    "a host that several services fill",
    { memoryExhausted: NOW },
    [
      [hog, { memoryBytes: 4e8 }],
      [large, { memoryBytes: 4e8 }],
    ],
    "tsctl top --sort memory --type node h1",
  ],
  ["a host that a job fills", { memoryExhausted: NOW }, [[job, HUGE]], "tsctl top --sort memory --type node h1"],
  [
    "a host that two replicas are filling",
    LOW,
    [
      [hog, { memoryBytes: 4e8 }],
      [hog, { memoryBytes: 4e8 }],
    ],
    "tsctl service update --limit-memory 256M hog",
  ],
  ["a host that is full of a task with a reservation", LOW, [[cache, HUGE]]],
  ["a host that is full of other programs", LOW, [[hog, { memoryBytes: 1e6 }]]],
  ["a large task on a host with room", {}, [[hog, HUGE]]],
  [
    "a kill that has freed the host",
    { killing: NOW, memoryBytes: 1e8 },
    [[hog, { oomKills: 1 }]],
    "tsctl service update --limit-memory 512M hog",
  ],
  [
    "a kill beside the task that fills the host",
    { killing: NOW },
    [
      [large, { oomKills: 1 }],
      [hog, HUGE],
    ],
    "tsctl service update --limit-memory 512M hog",
  ],
  [
    "a kill that has freed little",
    { killing: NOW },
    [[hog, { oomKills: 1 }]],
    "tsctl top --sort memory --type node h1",
  ],
  [
    "a full /dev/shm",
    {},
    [[web, FULL_SHM]],
    "tsctl service update --mount-add type=tmpfs,dst=/dev/shm,tmpfs-size=128M web",
  ],
  [
    "a full /dev/shm with a mode",
    {},
    [[withShm({ mode: 0o700 }), FULL_SHM]],
    "tsctl service update --mount-add type=tmpfs,dst=/dev/shm,tmpfs-size=128M,tmpfs-mode=700 app",
  ],
  [
    "a full /dev/shm with an owner",
    {},
    [[withShm({ options: '[["uid","7"]]' }), FULL_SHM]],
    "tsctl top --type service app",
  ],
  ["orphans that nobody reaps", {}, [[web, ORPHANS]], "tsctl service update --init web"],
  [
    "zombies that fill the limit on processes",
    {},
    [[web, { ...ORPHANS, forksRefused: NOW }]],
    "tsctl service update --init web",
  ],
  [
    "a host that another program fills",
    { memoryExhausted: NOW },
    [[hog, { memoryBytes: 1e6 }]],
    "ssh 192.0.2.1 ps -eo rss,pid,comm --sort=rss",
  ],
];

for (const [name, host, measured, command] of CASES) {
  test(`${name}: ${command ?? "no problem"}`, (t) => {
    const found = findProblems(cluster(host, measured), NOW_MS).map((problem) => [problem.command, problem.sinceMs]);
    t.deepEqual(found, command ? [[command, NOW_MS - NOW.ageMs]] : []);
  });
}

for (const [name, host, measured, cause] of [
  ["the task that fills a host", LOW, [hog, HUGE], /858\S* MiB are taken by hog\.1, with no memory limit$/],
  [
    "the task that had filled a host",
    { killing: NOW, memoryBytes: 1e8 },
    [hog, { oomKills: 1 }],
    /was taken by hog\.1/,
  ],
  ["the size of /dev/shm", {}, [web, FULL_SHM], /web\.1 .* 64 MiB of 64 MiB were used; shm_size, or a tmpfs mount/],
] as const) {
  test(`the cause names ${name}`, (t) => t.regex(findProblems(cluster(host, [measured]), NOW_MS)[0]!.cause, cause));
}

for (const [name, measured] of [
  ["of another parent", [web, { ...ORPHANS, zombies: { count: 60, ofFirstProcess: 2 } }]],
  ["under an init", [service("app", { runtime: { $case: "container", value: { init: true } } }), ORPHANS]],
] as const) {
  test(`no init is advised for zombies ${name}`, (t) => {
    const [problem] = findProblems(cluster({}, [measured]), NOW_MS);
    t.regex(
      `${problem?.cause} | ${problem?.command}`,
      /their parent process has to reap them with wait\(\) \| tsctl task top \w+$/,
    );
  });
}

test("a task that a host without memory kills is no problem of its own", (t) => {
  const snapshot = cluster(
    { memoryExhausted: NOW },
    [],
    restarting(hog, "task: non-zero exit (137): out of memory: killed"),
  );
  t.deepEqual(
    findProblems(snapshot, NOW_MS).map(({ summary }) => summary),
    ["the host has run out of memory"],
  );
});

test("a task without a limit whose kill has freed the host is advised one", (t) => {
  const snapshot = cluster({}, [], restarting(hog, "task: non-zero exit (137): out of memory: killed"));
  t.like(findProblems(snapshot, NOW_MS), [{ command: "tsctl service update --limit-memory 512M hog" }]);
});

test("a crash by SIGBUS names the size of /dev/shm", (t) => {
  const snapshot = cluster({}, [], restarting(hog, "task: non-zero exit (135)"));
  t.regex(findProblems(snapshot, NOW_MS)[0]!.cause, /SIGBUS, as when \/dev\/shm is full, .* shm_size/);
});

test("the page of a service shows kills and throttling that are no problem", (t) => {
  const { findings } = describe(
    cluster({}, [[web, { oomKills: 19, throttledPercent: 31 }]]),
    { kind: "service", id: web.id },
    NOW_MS,
  );
  t.deepEqual(
    findings.flatMap(({ source, text }) => (source === "agent" ? text : [])),
    [
      "web.1: the kernel has killed 19 of its processes for lack of memory; its limit is 64 MiB",
      "web.1: it is throttled 31% of the time at its limit of 0.25 CPUs",
    ],
  );
});
