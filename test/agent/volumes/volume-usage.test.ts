/** Tests the measurement of volumes. */
import { linkSync, truncateSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { FolderVolumes } from "../../../src/agent/volumes/folder-volumes.js";
import { measureVolumes } from "../../../src/agent/volumes/volume-usage.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { draft } from "./compliance.js";

const MIB = 1 << 20;

test("each local volume is measured by itself, and others are left out", async (t) => {
  const folder = temporaryDirectory(t);
  const store = new FolderVolumes(join(folder, "volumes"), join(folder, "tasks"));
  const make = (name: string) => store.create(draft(name));
  const one = await make("one");
  const other = await make("other");
  const file = join(one.mountpoint, "file");
  writeFileSync(file, Buffer.alloc(MIB, 1));
  truncateSync(file, 100 * MIB);
  utimesSync(file, 4e9, 4e9);
  linkSync(file, join(other.mountpoint, "link"));
  const unknown = [
    { ...(await make("plugin")), driver: "plugin" },
    { ...(await make("unmounted")), options: { type: "none", o: "bind", device: "/srv" } },
    { ...one, name: "gone", mountpoint: join(folder, "gone") },
  ];
  const usage = await measureVolumes([one, other, ...unknown], 60_000);
  t.deepEqual([...usage.keys()].sort(), ["one", "other"]);
  for (const { sizeBytes, changedMs } of usage.values()) {
    t.is(Math.round(sizeBytes / MIB), 1);
    t.is(changedMs, 4e12);
  }
});
