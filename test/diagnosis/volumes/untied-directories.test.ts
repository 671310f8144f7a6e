/** Tests that `why` names a service that has written to a local directory, unless the service is tied to it. */

import test from "ava";
import { ListPinsResponse } from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { NOW_MS, node, service, task } from "../sample-cluster.js";

const web = service("web");

for (const [name, state, expected] of [
  ["tied", { isTied: true }, []],
  ["untied", {}, [["nothing keeps it with its files on node h1", "tsctl volume pin hostdir--srv--files --node h1"]]],
  ["left", { isLeft: true }, [["it runs without its files on node h1", "tsctl service ps web"]]],
] as const) {
  test(`a directory that is ${name}`, (t) => {
    const directories = [{ serviceId: web.id, path: "/srv/files", nodeName: "h1", ...state }];
    const snapshot = snapshotOf({ nodes: [node("h1")], services: [web], tasks: [task(web, { slot: 1, on: "h1" })] });
    const pins = ListPinsResponse.fromPartial({ derived: { directories } });
    const found = findProblems({ ...snapshot, pins }, NOW_MS).filter(({ kind }) => kind === "directory-untied");
    t.deepEqual(
      found.map(({ summary, command }) => [summary, command]),
      expected,
    );
  });
}
