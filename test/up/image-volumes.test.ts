/** Tests the plans for the VOLUMEs of images. image-volumes-engine.test.ts has real containers. */
import test from "ava";
import { type KeptRecord, planKept } from "../../src/agent/volumes/kept-plan.js";
import { Mount, Mount_Type as MountType } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { ListPinsResponse } from "../../src/api/generated/tswarm/v1/volume_pins.js";
import { displacedVolumeProblems, keptVolumeProblem } from "../../src/diagnosis/volumes/kept-volumes.js";
import { IMAGE_VOLUME_LABEL, KEPT_MS, lastingMounts } from "../../src/model/volumes/image-volumes.js";
import { pruneNeeds, volumeNeeds } from "../../src/model/volumes/volume-needs.js";
import { slotUser, volumeUses } from "../../src/model/volumes/volume-use.js";
import { mountsOf } from "../../src/model/workload.js";
import { snapshotOf } from "../../src/operations/snapshot/cluster-snapshot.js";
import { mountToBringBack } from "../../src/operations/volumes/bring-back.js";
import { type KeptCopy, NO_COPIES } from "../../src/operations/volumes/filled-copies.js";
import type { StackService } from "../../src/rollout/stack.js";
import { takesImageVolumes, withEarlierVolumes, withImageVolumes } from "../../src/stacks/project/replica-volumes.js";
import { NOW_MS, node, service, task } from "../diagnosis/sample-cluster.js";
import { checkoutWith, plan } from "./folder-plans.js";

const hex = (digit: string) => digit.repeat(64);
const volume = (source: string, labels = {}) =>
  Mount.fromPartial({ type: MountType.VOLUME, source, target: "/data", volumeOptions: { labels } });
const ofImage = (source: string) => volume(source, { [IMAGE_VOLUME_LABEL]: "" });
const sources = ({ spec }: StackService) => mountsOf(spec).flatMap(({ source }) => source || []);

interface Case {
  readonly volumes?: readonly string[];
  readonly keys?: object;
  readonly declared?: readonly string[];
  readonly earlier?: Mount;
  readonly renews?: true;
}

const OWN = "shop_db.1--data";
const [OLD, NEW] = [`${OWN}.renewed-20200101000000`, `${OWN}.renewed-20270115080000`];
const CASES: readonly (readonly [string, Case, readonly string[]])[] = [
  ["a VOLUME, however it is spelled", { declared: ["/data/", "data"] }, [OWN]],
  ["disposable paths", { declared: ["/tmp", "/run/x", "/var/log/app", "/var/cache", "/tmpl"] }, ["shop_db.1--tmpl"]],
  ["a mount at the path", { volumes: ["named:/data/"] }, ["shop_named"]],
  ["a mount above it", { volumes: ["named:/var"], declared: ["/var/db"] }, ["shop_named", "shop_db.1--var--db"]],
  ["a mount below it", { volumes: ["named:/data/in"] }, ["shop_named", OWN]],
  ["a tmpfs", { keys: { tmpfs: "/data" }, earlier: ofImage(OWN) }, []],
  ["read-only files of the project", { volumes: ["./conf:/data:ro"] }, []],
  ["several replicas", { keys: { deploy: { replicas: 2 } } }, []],
  ["a global service", { keys: { deploy: { mode: "global" } } }, []],
  ["a job", { keys: { deploy: { mode: "replicated-job" } } }, []],
  ["a cache", { keys: { deploy: { labels: { "tswarm.volume.scope": "per-node" } } } }, []],
  ["further replicas", { keys: { deploy: { replicas: 2 } }, earlier: ofImage(OWN) }, ["shop_db.{{.Task.Slot}}--data"]],
  ["an image that has lost its VOLUME", { declared: [], earlier: ofImage(OWN) }, []],
  ["-V", { earlier: ofImage(OLD), renews: true }, [NEW]],
  [
    "-V and several replicas",
    { keys: { deploy: { replicas: 2 } }, renews: true },
    [NEW.replace("1", "{{.Task.Slot}}")],
  ],
  ["-V and the file's volumes", { volumes: ["/data", "named:/n"], declared: [], renews: true }, [NEW, "shop_named"]],
  ["after -V", { earlier: ofImage(OLD) }, [OLD]],
  ["after -V, a path that the file now lists", { volumes: ["/data"], earlier: ofImage(OLD) }, [OLD]],
  ["after -V, a path that the file no longer lists", { earlier: volume(OLD) }, [OLD]],
  ["a volume that was brought back", { earlier: ofImage(hex("a")) }, [hex("a")]],
  ["the same, listed in the file", { volumes: ["/data"], declared: [], earlier: ofImage(hex("a")) }, [hex("a")]],
  ["the same, with -V", { earlier: ofImage(hex("a")), renews: true }, [NEW]],
];

for (const [what, { volumes = [], keys = {}, declared = ["/data"], earlier, renews }, expected] of CASES) {
  test(`${what}: ${expected.join(", ").slice(0, 60) || "no volume"}`, (t) => {
    const top = { volumes: { named: null } };
    const { stack } = plan(checkoutWith(t, "conf/a"), { db: volumes }, { keys: { db: keys }, top });
    const factsWith = (mounts: readonly Mount[], renewed: readonly string[]) =>
      ({ stack, earlier: new Map([["shop_db", mounts]]), renewed, nowMs: NOW_MS }) as const;
    const facts = factsWith(earlier ? [earlier] : [], renews ? ["db"] : []);
    const wanted = withEarlierVolumes(stack.services[0]!, facts);
    const takes = takesImageVolumes({ wanted, name: "shop_db", live: undefined, action: "create", changes: [] }, facts);
    const deployed = takes ? withImageVolumes(wanted, declared, facts).service : wanted;
    t.deepEqual(sources(deployed), expected);
    const again = withEarlierVolumes(stack.services[0]!, factsWith(lastingMounts(deployed.spec), []));
    t.deepEqual(mountsOf(again.spec), mountsOf(deployed.spec), "an unchanged up changes no mount");
  });
}

function kept(digit: string, endedMs: number, sizeBytes: number | undefined, more: object = {}): KeptRecord & KeptCopy {
  const place = { service: "db", replica: "1", target: "/data", taskId: digit, nodeId: "h1", node: "h1" };
  return { ...place, name: hex(digit), endedMs, sizeBytes, ...more };
}

const RUNNING = { untilMs: NOW_MS + 1 };
const THREE = [kept("a", 1, 900, RUNNING), kept("b", 2, 5, RUNNING), kept("c", 3, 5, RUNNING)];
for (const [what, records, facts, expected] of [
  ["neither the last nor the largest", THREE, {}, ["delete b"]],
  ["the oldest of equals", THREE.map((one) => ({ ...one, sizeBytes: 5 })), {}, ["delete b"]],
  ["one without a size", [THREE[0]!, kept("b", 2, undefined, RUNNING), THREE[2]!], {}, ["delete a"]],
  ["another replica's", [THREE[0]!, { ...THREE[1]!, replica: "2" }, THREE[2]!], {}, []],
  ["one that a container holds", THREE, { held: new Set([hex("b")]) }, []],
  ["one whose container is gone", [kept("a", 1, 5)], {}, [`write a ${NOW_MS + KEPT_MS}`]],
  ["one after its week", [kept("a", 1, 900, { untilMs: NOW_MS }), ...THREE.slice(1)], {}, ["delete a"]],
  ["one that a task names", THREE, { sources: [`{{if x}}${hex("b")}{{end}}`] }, ["write b taken"]],
  ["one that was taken", [kept("a", 1, 5, { untilMs: 0, isTaken: true })], {}, []],
  ["one that somebody has removed", THREE, { existing: new Set([hex("b"), hex("c")]) }, ["forget a"]],
] as const) {
  test(`a node's kept volume, ${what}: ${expected.join() || "nothing"}`, (t) => {
    const usual = { existing: new Set(records.map(({ name }) => name)), held: new Set<string>(), sources: [] };
    const steps = planKept(records, { ...usual, nowMs: NOW_MS, ...facts }).map((step) =>
      step.action === "write"
        ? `write ${step.record.name[0]} ${step.record.isTaken ? "taken" : step.record.untilMs}`
        : `${step.action} ${step.name[0]}`,
    );
    t.deepEqual(steps, [...expected]);
  });
}

for (const [what, mounts, taskFacts, isNamed] of [
  ["a replica without a mount", [], {}, true],
  ["one that has got the volume of its image", [ofImage("db.1--data")], {}, true],
  ["one that has its files back", [ofImage(hex("a"))], {}, false],
  ["one with a volume of the file", [volume("data")], {}, false],
  ["another replica", [], { slot: 2 }, false],
  ["one that has run for a week", [], { created: KEPT_MS / 1000 + 1 }, false],
] as const) {
  test(`why ${isNamed ? "names" : "does not name"} the kept volumes of ${what}`, (t) => {
    const db = service("db", { runtime: { $case: "container", value: { image: "db", mounts: [...mounts] } } });
    const objects = snapshotOf({ nodes: [node("h1")], services: [db], tasks: [task(db, taskFacts)] });
    const snapshot = { ...objects, filledCopies: { ...NO_COPIES, kept: THREE } };
    const problem = keptVolumeProblem({ snapshot, service: db, nowMs: NOW_MS });
    t.deepEqual(problem?.cause.match(/\w{64}/g), isNamed ? [hex("a"), hex("c")] : undefined);
    if (problem) t.regex(problem.cause, /hides what the new task has written/);
    if (problem) t.regex(JSON.stringify(problem.command), /"--mount-add","source=a{64},target=\/data,/);
  });
}

for (const [what, mounts, endedMs, expected] of [
  ["one that was brought back", [ofImage(hex("a"))], NOW_MS - 1, [hex("b")]],
  ["one that was brought back for some replicas", [ofImage(`{{if x}}${hex("a")}{{end}}`)], NOW_MS - 1, [hex("b")]],
  ["one that was brought back a week ago", [ofImage(hex("a"))], NOW_MS - KEPT_MS - 1, []],
  ["a new anonymous one", [], NOW_MS - 1, []],
] as const) {
  test(`why ${expected.length > 0 ? "names" : "does not name"} a volume that is displaced by ${what}`, (t) => {
    const db = service("db", { runtime: { $case: "container", value: { image: "db", mounts: [...mounts] } } });
    const objects = snapshotOf({ nodes: [node("h1")], services: [db], tasks: [task(db)] });
    const filledCopies = { ...NO_COPIES, kept: [kept("a", endedMs - 1, 900), kept("b", endedMs, 5)] };
    const problems = displacedVolumeProblems({ ...objects, filledCopies }, NOW_MS);
    t.deepEqual(
      problems.map(({ subject }) => subject.name),
      [...expected],
    );
    t.true(problems.every(({ affected }) => affected?.[0]?.id === db.id));
  });
}

for (const [what, name, hasData, isSpared] of [
  ["a replica's own volume", hex("a"), true, true],
  ["an anonymous volume without data", hex("a"), false, false],
  ["a named volume", "data", true, false],
] as const) {
  test(`once its service is gone, a prune ${isSpared ? "spares" : "may delete"} ${what}`, (t) => {
    const pins = ListPinsResponse.fromPartial({ pins: [{ name, nodeId: "h1", hasData }] });
    t.is(pruneNeeds(pins)(name, "h1") !== undefined, isSpared);
    t.is(volumeNeeds(pins)(name, "h1"), undefined, "it can be removed by name");
  });
}

test("no two replicas get the same volume back", (t) => {
  const mode = { $case: "replicated", value: { replicas: 3 } } as const;
  const copies = [kept("a", 1, 5), kept("b", 1, 5, { replica: "3" })];
  const [, source = ""] = /^source=([^,]*)/.exec(
    mountToBringBack(service("db", {}, { spec: { mode } }), "/data", copies),
  )!;
  const { spec } = service("db", { runtime: { $case: "container", value: { mounts: [volume(source)] } } });
  const names = [1, 2, 3].map((slot) => volumeUses(slotUser("id", spec, slot))[0]?.name);
  t.deepEqual(names, [hex("a"), "db.2--data", hex("b")]);
});
