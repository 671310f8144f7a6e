/** Tests volumes that are stored in the node's own folder. */
import { chmodSync, existsSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { FolderVolumes } from "../../../src/agent/volumes/folder-volumes.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { draft, testVolumeStore } from "./compliance.js";

function makeFolders(t: ExecutionContext) {
  const folder = temporaryDirectory(t);
  return { volumes: join(folder, "volumes"), tasks: join(folder, "tasks") };
}

testVolumeStore("own folder", (t) => {
  const { volumes, tasks } = makeFolders(t);
  return new FolderVolumes(volumes, tasks);
});

test("volumes are there for the next agent, and so is what tasks hold", async (t) => {
  const { volumes, tasks } = makeFolders(t);
  const first = new FolderVolumes(volumes, tasks);
  const paths = await first.hold({ taskId: "t1", name: "web.1" }, [draft("data"), draft("")]);
  const [made] = await first.list("data");
  writeFileSync(join(made!.mountpoint, "file"), "kept");
  const next = new FolderVolumes(volumes, tasks);
  t.deepEqual(await next.list("data"), [made!]);
  t.deepEqual(made!.users, ["web.1"]);
  t.deepEqual(await next.hold({ taskId: "t1", name: "web.1" }, [draft("data"), draft("")]), paths);
});

test("volumes that a crash left half created or half removed are ignored and cleaned up", async (t) => {
  const { volumes, tasks } = makeFolders(t);
  const store = new FolderVolumes(volumes, tasks);
  mkdirSync(join(volumes, ".new", "_data"), { recursive: true });
  mkdirSync(join(volumes, ".removed-1", "_data"), { recursive: true });
  t.deepEqual(await store.list(), []);
  await store.create(draft("data"));
  await store.create(draft("more"));
  await store.remove("more");
  t.deepEqual(readdirSync(volumes), ["data"]);
});

test("a volume stays usable when its metadata file is damaged", async (t) => {
  const { volumes, tasks } = makeFolders(t);
  const store = new FolderVolumes(volumes, tasks);
  const { mountpoint } = await store.create(draft("data", { labels: { a: "b" } }));
  writeFileSync(join(volumes, "data", "volume.json"), '{"createdMs":');
  t.like((await store.list())[0], { name: "data", labels: {}, mountpoint });
  rmSync(join(volumes, "data", "volume.json"));
  t.is((await store.list()).length, 1);
  chmodSync(mountpoint, 0o700);
  await store.create(draft("data"));
  t.is(statSync(mountpoint).mode & 0o777, 0o700, "people's permissions stay");
  await store.remove("data");
  t.false(existsSync(mountpoint));
});
