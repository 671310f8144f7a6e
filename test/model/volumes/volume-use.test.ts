/** Tests which volumes a task names, and which of them pin it. */
import test from "ava";
import { slotUser, volumeBinding, volumeKind, volumeUses } from "../../../src/model/volumes/volume-use.js";
import { specOf } from "../../manager/volumes/volume-world.js";

for (const [source, expected] of [
  ["data", "data: shared"],
  ["{{.Service.Name}}-data", "db-data: shared"],
  ["data{{.Task.Slot}}", "data7: pinned"],
  ['{{printf "%s-%s" .Service.Name .Task.Slot}}', "db-7: pinned"],
  ["data-{{.Node.Hostname}}", ""],
  ["data-{{.Node.ID}}-{{.Task.Slot}}", ""],
  ["{{.Task.ID}}", ""],
  ["{{.Task.Name}}", ""],
  ["{{.Nothing", ""],
  ["", ""],
] as const) {
  test(`slot 7 of a service with the volume "${source}" has ${expected || "none that another task finds"}`, (t) => {
    const spec = specOf("db", { replicas: 8, volumes: [source] });
    const uses = volumeUses(slotUser("id", spec, 7));
    t.is(uses.map((use) => `${use.name}: ${volumeBinding(use, spec)}`).join(), expected);
  });
}

for (const [driver, options, kind] of [
  ["", {}, "local"],
  ["local", { type: "none", o: "bind", device: "/srv" }, "local"],
  ["local", { type: "ext4", device: "/dev/sdb" }, "local"],
  ["local", { type: "nfs4" }, "remote"],
  ["local", { type: "cifs" }, "remote"],
  ["local", { type: "fuse.sshfs" }, "remote"],
  ["local", { type: "other", o: "rw,addr=10.0.0.9" }, "remote"],
  ["local", { type: "tmpfs" }, "per-node"],
  ["rclone", {}, "remote"],
] as const) {
  test(`a volume of the driver "${driver}" with ${JSON.stringify(options)} is ${kind}`, (t) => {
    t.is(volumeKind({ driver, options, labels: {} }), kind);
  });
}
