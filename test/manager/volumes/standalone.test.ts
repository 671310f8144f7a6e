/** Tests what the leader concludes when node b has a container that is no task. */
import test from "ava";
import { StandaloneContainer } from "../../../src/api/generated/tswarm/v1/volumes.js";
import { claimsOf, findingsOf } from "../../../src/manager/features/storage/standalone/findings.js";
import { programDigest } from "../../../src/model/volumes/standalone-containers.js";
import { on, type SpecDraft, specOf, VolumeWorld } from "./volume-world.js";

const CONTAINER = StandaloneContainer.fromPartial({
  name: "old",
  isRunning: true,
  mounts: [{ volume: "data2", subpath: "one", programs: [programDigest("PostgreSQL")], isDatabase: true }],
});
const server = (mount = {}): SpecDraft => ({
  image: "postgres:15",
  volumes: [{ source: "data2", target: "/var/lib/postgresql/data", ...mount }],
});
const PER_SLOT = server({ source: "data{{.Task.Slot}}" });
const REMOTE = server({ volumeOptions: { driverConfig: { options: { type: "nfs" } } } });
const REFUSED = /^refused: container old on node b already runs PostgreSQL on volume data2/;
const SHARED =
  /^container old on node b does not belong to a service, and can also write to volume data2; stop the container unless it is meant to share the data$/;
const NOTHING = /^$/;

const CASES: readonly (readonly [string, SpecDraft, RegExp, before?: SpecDraft])[] = [
  ["a new server", server(), REFUSED],
  ["a server for another node", { ...server(), task: on("a") }, NOTHING],
  ["a server for another node, on remote storage", { ...REMOTE, task: on("a") }, REFUSED],
  ["a server in another subpath", server({ volumeOptions: { subpath: "two" } }), SHARED],
  ["a second slot", { ...PER_SLOT, replicas: 2 }, REFUSED],
  ["scaling", { ...PER_SLOT, replicas: 2 }, NOTHING, PER_SLOT],
  ["a service that becomes a server there", server(), REFUSED, { volumes: ["data2"], task: on("b") }],
  ["a server on the pinned copy of another node", server(), NOTHING, { volumes: ["data2"], task: on("a") }],
  ["another writer", { volumes: ["data2"] }, SHARED],
  ["a reader", server({ readonly: true }), NOTHING],
];

for (const [title, draft, expected, before] of CASES) {
  test(title, async (t) => {
    const world = await VolumeWorld.of(t);
    if (before) await world.deploy("db", before);
    const [found] = world.store.view((read) => {
      const hosts = [{ node: read.get("node", "b")!, containers: [CONTAINER], listeners: "" }];
      const change = { spec: specOf("db", draft), before: before && specOf("db", before) };
      return claimsOf([change], read).map((claim) => findingsOf(claim, hosts, read, { changes: [change] }));
    });
    t.regex(found?.refusal ? `refused: ${found.refusal}` : (found?.warnings.join() ?? ""), expected);
  });
}
