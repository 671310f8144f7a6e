/** Tests the names of pinned directories, and the rules of their label. */
import test from "ava";
import { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { checkPinLabel } from "../../../src/manager/features/storage/volumes/directory-checks.js";
import { directoryOf, directoryVolumeName, PIN_LABEL } from "../../../src/model/volumes/volume-directories.js";
import { volumeNameProblem } from "../../../src/model/volumes/volume-name.js";
import { slotUser, volumeUses } from "../../../src/model/volumes/volume-use.js";

test("a name spells its path", (t) => {
  t.is(directoryVolumeName("/srv//my-app/./pg_data/"), "hostdir--srv--my-app--pg_data");
  t.is(directoryOf("hostdir--srv--db.before-restore-1"), "/srv/db.before-restore-1");
  const parts = ["", "/", "-", "--", "2d", "a", " ", "ü", "😀", "'", "\n"];
  for (const path of parts.flatMap((a) => parts.flatMap((b) => parts.map((c) => `/x${a}${b}${c}y`)))) {
    const name = directoryVolumeName(path);
    t.deepEqual([directoryOf(name), volumeNameProblem(name)], [path.replace(/\/+/g, "/"), undefined]);
  }
  for (const name of [
    "data",
    "hostdir",
    "hostdir--srv--..--etc",
    "hostdir--srv--",
    "hostdir--a---00",
    "hostdir---61",
  ]) {
    t.is(directoryOf(name), undefined, name);
  }
});

const bind = (source: string, target = "/data") => ({ type: MountType.BIND, source, target });
const bound = (device: string) => ({
  type: MountType.VOLUME,
  source: "data",
  target: "/data",
  volumeOptions: { driverConfig: { options: { type: "none", o: "rw,bind", device } } },
});

function specOf(mounts: readonly object[], label = "/data", more: object = {}): ServiceSpec {
  return ServiceSpec.fromPartial({
    annotations: { name: "db", labels: { [PIN_LABEL]: label } },
    task: { runtime: { $case: "container", value: { mounts } } },
    mode: { $case: "replicated", value: { replicas: 1 } },
    ...more,
  });
}

test("the listed mounts are plain volumes", (t) => {
  for (const [mounts, name] of [
    [[bind("/srv/db", "/data/"), bind("/srv/other", "/other")], "hostdir--srv--db"],
    [[bound("/srv/db/")], "hostdir--srv--db"],
    [[bind("/srv/db{{.Task.Slot}}")], "hostdir--srv--db2"],
  ] as const) {
    const spec = specOf(mounts);
    const uses = volumeUses(slotUser("id", spec, 2));
    t.deepEqual(
      uses.map((use) => [use.name, use.kind, use.options]),
      [[name, "local", {}]],
    );
    t.notThrows(() => checkPinLabel({ spec, stored: undefined }));
  }
});

test("a label that cannot be followed is refused, unless the service has it already", (t) => {
  const system = ["/", "/etc/ssh", "/var", "/var/lib/docker/volumes", "/home", "/home/a/.ssh", "/srv/../usr"];
  for (const [spec, message] of [
    [specOf([bind("/srv/db")], "true"), /"true" is not the target of a bind mount.*choose from \/data$/],
    [specOf([{ type: MountType.VOLUME, source: "data", target: "/data" }]), /named volumes are pinned without it/],
    [specOf([bind("/srv/{{.Node.ID}}")]), /a different directory for each node or task/],
    [specOf([bound("db")]), /db is not an absolute path/],
    [specOf([bind(`/${"x".repeat(230)}`)]), /too long/],
    [specOf([bind("/srv/db")], "/data", { mode: { $case: "global", value: {} } }), /a global service/],
    [specOf([bind("/srv/db"), bind("/srv/db/log", "/log")], "/data, /log"), /\/srv\/db\/log lies inside \/srv\/db/],
    [
      specOf([{ type: MountType.VOLUME, source: "hostdir--srv", target: "/data" }]),
      /is reserved for the directory \/srv/,
    ],
    ...system.map((path) => [specOf([bind(path)]), /is a system directory/] as const),
  ] as const) {
    t.throws(() => checkPinLabel({ spec, stored: undefined }), { message });
    t.notThrows(() => checkPinLabel({ spec, stored: { spec } as never }));
  }
});
