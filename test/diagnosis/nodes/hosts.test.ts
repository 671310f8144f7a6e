/** Tests the problems of disks and clocks. */
import test from "ava";
import { HealthReport } from "../../../src/api/generated/tswarm/v1/node_reports.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { DISK_FAULTS_LABEL, DISK_PRESSURE_LABEL } from "../../../src/model/labels/node-labels.js";
import { splitWords } from "../../../src/model/text/split-words.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { idOf, NOW_MS, node, restarting, service } from "../sample-cluster.js";

type Host = Parameters<typeof HealthReport.fromPartial>[0]["host"];

function reply(host: Host, callMs = 0) {
  return { report: HealthReport.fromPartial({ host }), askedMs: NOW_MS, answeredMs: NOW_MS + callMs };
}

/** The seconds by which the nodes are ahead of the caller, who is blamed, and how long the calls take. */
const CLOCKS: Record<string, readonly [readonly number[], readonly string[], number?]> = {
  "small differences": [[0, 20, -9], []],
  "one of three": [[0, -90, 1], ["h1"]],
  "one of two": [[300, 0], ["h0"]],
  "the caller's": [[3600, 3601, 3599], ["cluster"]],
  "that of the node on which the caller runs": [[0, 600, 600], ["h0"]],
  "the caller's and a node's": [
    [600, 600, 900],
    ["cluster", "h2"],
  ],
  "a caller that was suspended during the call": [[0, 0, 100], [], 100_000],
};

for (const [title, [offsets, blamed, callMs]] of Object.entries(CLOCKS)) {
  test(`wrong clocks: ${title}`, (t) => {
    const nodes = offsets.map((_, at) => node(`h${at}`));
    const reports = new Map(nodes.map(({ id }, at) => [id, reply({ clockMs: NOW_MS + offsets[at]! * 1000 }, callMs)]));
    const names = findProblems(snapshotOf({ nodes, reports }), NOW_MS).map(({ subject }) => subject.name);
    t.deepEqual(names, blamed);
  });
}

const full = (path: string) => ({ [DISK_FAULTS_LABEL]: JSON.stringify([{ path, fault: "no-space" }]) });

test("a full disk explains the failures of the services with volumes on it, and of no others", (t) => {
  const mounts = [{ type: 1, source: "data", target: "/data" }];
  const services = [service("db", { runtime: { $case: "container", value: { image: "db", mounts } } }), service("web")];
  const largest = [{ path: "/srv/data", volume: "data", amount: 3 * 2 ** 30 }];
  const sizes = { totalBytes: 2 ** 32, usedBytes: 2 ** 32 };
  const fileSystems = [{ path: "/srv", fault: "no-space", holds: ["state"], volumes: ["data"], largest, ...sizes }];
  const nodes = [node("h1", {}, { ...full("/srv"), [DISK_PRESSURE_LABEL]: "less than 64 MiB free" })];
  const tasks = services.flatMap((one) => restarting(one, "task: non-zero exit (1)"));
  const reports = new Map([[idOf("h1"), reply({ fileSystems })]]);
  const [disk, ...others] = findProblems(snapshotOf({ nodes, services, tasks, reports }), NOW_MS);
  t.regex(
    disk!.cause,
    /0 bytes of 4 GiB free; the space is used by volume data \(3 GiB\), other files \(1 GiB\); service db: /,
  );
  t.deepEqual(
    others.map(({ subject }) => subject.name),
    ["web"],
  );
  t.is(findProblems(snapshotOf({ nodes }), NOW_MS)[0]?.key, disk!.key, "the problem lasts without a report");
});

test("a path stays one word in both shells, and a malformed label is ignored", (t) => {
  const problemsWith = (labels: Record<string, string>) =>
    findProblems(snapshotOf({ nodes: [node("h1", {}, labels)] }), NOW_MS);
  const path = "/mnt/Bob's disk; $HOME";
  const [, , ...remote] = splitWords(problemsWith(full(path))[0]!.command)!;
  t.true(splitWords(remote.join(" "))!.includes(path));
  for (const label of ["{", "[null,1]", '[{"path":"/","fault":"toString"}]', '[{"path":"-x","fault":"no-space"}]'])
    t.deepEqual(problemsWith({ [DISK_FAULTS_LABEL]: label }), []);
});
