/** Runs a leader whose sentences about nodes, routes, images and moves are nonsense. The real readers need none. */
import { status } from "@grpc/grpc-js";
import test from "ava";
import { ClusterImage } from "../../src/api/generated/tswarm/v1/cluster_images.js";
import { imageProblems } from "../../src/diagnosis/cluster/image-problems.js";
import { findProblems } from "../../src/diagnosis/find-problems.js";
import { FEATURES } from "../../src/manager/features.js";
import { ENGINE_PROBLEM_LABEL } from "../../src/model/labels/node-labels.js";
import { readNodeNotes } from "../../src/model/status/node-notes.js";
import { engineProblemKind, wasCanceled } from "../../src/model/status/sentence-facts.js";
import { snapshotOf } from "../../src/operations/snapshot/cluster-snapshot.js";
import { NOW_MS, node as sampleNode } from "../diagnosis/sample-cluster.js";
import { enabled, proxyWorld, putSettings, routedService } from "../manager/ingress/proxy-world.js";
import { garbled } from "./garbled.js";

const code = await garbled<
  typeof import("../../src/manager/features/images/cluster-images/copy-plan.js") &
    typeof import("../../src/manager/features/ingress/route-table.js") &
    typeof import("../manager/volumes/volume-world.js") &
    typeof import("../../src/manager/dispatcher/node-liveness.js") &
    typeof import("../../src/manager/dispatcher/registrar.js") &
    typeof import("../../src/model/status/node-notes.js")
>([
  "src/manager/dispatcher/node-liveness.ts",
  "src/manager/dispatcher/registrar.ts",
  "src/model/status/node-notes.ts",
  "src/manager/features/images/cluster-images/copy-plan.ts",
  "src/manager/features/ingress/route-table.ts",
  "test/manager/volumes/volume-world.ts",
]);

test("a closed route and a missing fallback are told apart", async (t) => {
  const { store } = await proxyWorld();
  await store.update((tx) => {
    putSettings(tx, enabled());
    tx.create("service", routedService("a", { "tswarm.http.host": "a.test", "tswarm.http.policy": "sso" }));
    tx.create("service", routedService("b", { "tswarm.http.host": "b.test", "tswarm.http.fallback": "gone" }));
  });
  const { unmet } = store.view(code.routeTable);
  t.like(unmet[1], { closure: undefined, hasRemedy: true });
  t.regex(unmet[0]?.closure?.command ?? "", / sso /);
});

test("a clone, a broken path and a restart are told apart in a node's status", async (t) => {
  const { store, clock } = await proxyWorld();
  const registrar = new code.Registrar({ features: FEATURES, store, clock, managerNodeId: "m", log: () => {} });
  const link = registrar.open("m", () => {});
  const arrive = (address: string) => link.arrive({ nodeId: "n", description: undefined, address, instance: address });
  await arrive("10.0.0.1");
  registrar.setBrokenPaths(new Map([["n", [{ text: code.pathNote("n", ["m"], "ESP"), packets: "ESP" }]]]));
  await t.throwsAsync(arrive("10.0.0.2"), { code: status.FAILED_PRECONDITION });
  await new Promise(setImmediate);
  const nodes = [store.view((read) => read.get("node", "n")!)];
  t.like(findProblems(snapshotOf({ nodes }), NOW_MS), [{ kind: "node-path" }, { kind: "node-clone" }]);
  t.is(readNodeNotes(code.RESTARTING).kind, "restarting");
});

test("the problem of an engine is known by its kind, and by its words only without one", (t) => {
  const kindOf = (text: string, problemKind?: string) =>
    engineProblemKind(
      sampleNode("h1", { description: { engine: { problemKind, labels: { [ENGINE_PROBLEM_LABEL]: text } } } }),
    );
  const kinds = [kindOf("xq zv", "hangs"), kindOf("has not responded", "other"), kindOf("has not responded", "newer")];
  t.deepEqual(kinds, ["hangs", "other", "hangs"]);
});

test("an image that lacks a copy depends on the node that is down", (t) => {
  const place = { id: "n1", name: "h1", isManager: true, isDrained: false, state: "down" as const };
  const blobs = [{ digest: "x", sizeBytes: 1 }];
  const facts = { places: [{ ...place, inventory: undefined }], holders: ["n1"], blobs };
  const images = [ClusterImage.fromPartial({ ...code.describeCopies(facts, () => undefined), services: ["web"] })];
  t.like(imageProblems(snapshotOf({ images })), [{ dependsOn: ["n1"] }]);
});

test("a canceled move is known as such", async (t) => {
  const world = await code.VolumeWorld.of(t);
  await world.deploy("db");
  await world.volumes.pins.startMove({ name: "data", toNodeId: "" });
  t.true(wasCanceled((await world.volumes.pins.cancelMove({ name: "data" })).move!));
});
