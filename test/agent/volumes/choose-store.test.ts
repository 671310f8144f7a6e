/** Tests which store has a volume, and how a container mounts one that its engine does not have. */
import test from "ava";
import { chooseVolumeStore } from "../../../src/agent/volumes/choose-store.js";
import { VolumeError } from "../../../src/agent/volumes/contract.js";
import { withOwnVolumes } from "../../../src/agent/volumes/mounted-volume.js";
import { Mount, Mount_Type as MountType } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { draft } from "./compliance.js";

const NFS = { options: { type: "nfs", device: ":/data" } };

const TABLE: readonly (readonly [
  what: string,
  volume: ReturnType<typeof draft>,
  place: "folder" | "engine" | RegExp,
  facts?: { readonly engine?: false; readonly isForTask?: true },
])[] = [
  ["a new one", draft("new"), "engine"],
  ["a new one without an engine", draft("new"), "folder", { engine: false }],
  ["one that is there", draft("old"), "folder"],
  ["one that is there, whatever options it is asked for with", draft("old", NFS), "folder"],
  [
    "another driver's of a name that is taken",
    draft("old", { driver: "ceph" }),
    /^create old: the node already has a volume/,
  ],
  ["one of another driver", draft("new", { driver: "ceph" }), "engine"],
  ["a driver without an engine", draft("new", { driver: "ceph" }), /the volume driver ceph needs/, { engine: false }],
  ["options", draft("new", NFS), "engine"],
  ["options without an engine", draft("new", NFS), /volume options \(type, device\) need a/, { engine: false }],
  ["a new one without a name", draft(""), "engine"],
  ["a task's own", draft(""), "folder", { isForTask: true }],
  ["a task's own with options", draft("", NFS), "engine", { isForTask: true }],
  ["a task's named one", draft("new"), "engine", { isForTask: true }],
];
for (const [what, volume, place, { engine = true, isForTask = false } = {}] of TABLE) {
  test(`place of ${what}`, (t) => {
    const find = () =>
      chooseVolumeStore(volume, { hasEngine: engine, isInFolder: (name) => name === "old" }, isForTask);
    if (place instanceof RegExp) t.throws(find, { instanceOf: VolumeError, message: place });
    else t.is(find(), place);
  });
}

test("a volume in the node's own folder becomes a bind mount of the container, and other mounts are unchanged", (t) => {
  const { VOLUME, BIND, TMPFS } = MountType;
  const own = new Map([["data", "/state/volumes/data/_data"]]);
  const others = [
    Mount.fromPartial({ type: VOLUME, source: "other", target: "/b" }),
    Mount.fromPartial({ type: VOLUME, target: "/c" }),
    Mount.fromPartial({ type: TMPFS, target: "/d" }),
    Mount.fromPartial({ type: BIND, source: "data", target: "/e" }),
    Mount.fromPartial({
      type: VOLUME,
      source: "data",
      target: "/f",
      volumeOptions: { driverConfig: { name: "com.tswarm.image" } },
    }),
  ];
  const data = Mount.fromPartial({ type: VOLUME, source: "data", target: "/a", readonly: true, volumeOptions: {} });
  const bind = Mount.fromPartial({ type: BIND, source: own.get("data")!, target: "/a", readonly: true });
  t.deepEqual(withOwnVolumes([data, ...others], own), [bind, ...others]);
  const part = { ...data, volumeOptions: { ...data.volumeOptions!, subpath: "a" } };
  t.throws(() => withOwnVolumes([part], own), {
    message: /volume data is in the node's state directory.*not the subpath a/,
  });
});
