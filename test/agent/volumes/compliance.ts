/** The compliance suite for volume stores. */
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import {
  type Volume,
  type VolumeDraft,
  VolumeError,
  type VolumeProblem,
  type VolumeStore,
} from "../../../src/agent/volumes/contract.js";

export const draft = (name: string, more: Partial<VolumeDraft> = {}): VolumeDraft => ({
  name,
  driver: "",
  options: {},
  labels: {},
  ...more,
});
/** Omits a volume's creation time, for which an engine reports the last change of the volume's folder. */
const lasting = ({ createdMs: _, ...volume }: Volume) => volume;
export const uniqueName = () => `data-${randomBytes(4).toString("hex")}`;

export async function refused(t: ExecutionContext, work: Promise<unknown>, problem: VolumeProblem, text: RegExp) {
  const error = await t.throwsAsync<VolumeError>(work, { instanceOf: VolumeError, message: text });
  t.is(error?.problem, problem);
}

export function testVolumeStore(kind: string, open: (t: ExecutionContext) => VolumeStore): void {
  test(`${kind}: a volume is made once, with Docker's permissions, and listed`, async (t) => {
    const store = open(t);
    const name = uniqueName();
    const before = Date.now();
    const made = await store.create(draft(name, { labels: { tier: "db" } }));
    t.like(made, { name, driver: "local", labels: { tier: "db" }, options: {}, users: [] });
    // Docker reports whole seconds.
    t.true(made.createdMs >= before - 1000 && made.createdMs <= Date.now());
    const { uid, gid, mode } = statSync(made.mountpoint);
    t.deepEqual([uid, gid, mode & 0o7777], [0, 0, 0o755]);
    writeFileSync(join(made.mountpoint, "file"), "kept");
    t.deepEqual(lasting(await store.create(draft(name, { labels: { tier: "other" } }))), lasting(made));
    t.is(readFileSync(join(made.mountpoint, "file"), "utf8"), "kept");
    t.deepEqual((await store.list(name)).map(lasting), [lasting(made)]);
    const listed = (await store.list()).filter((volume) => volume.name === name);
    t.deepEqual(listed.map(lasting), [lasting(made)]);
    await store.remove(name);
    t.false(existsSync(made.mountpoint));
    t.deepEqual(await store.list(name), []);
    await refused(t, store.remove(name), "missing", new RegExp(`^get ${name}: no such volume$`));
  });

  test(`${kind}: a name is chosen, or refused in Docker's words`, async (t) => {
    const store = open(t);
    const { name } = await store.create(draft(""));
    t.regex(name, /^[0-9a-f]{64}$/);
    await store.remove(name);
    await refused(t, store.create(draft("x")), "refused", /^create x: volume name is too short/);
    for (const odd of ["../up", "a/b", "a b", ".new", "-x"]) {
      await refused(t, store.create(draft(odd)), "refused", /includes invalid characters for a local volume name/);
    }
  });

  test(`${kind}: volumes are held for a task until it lets go`, async (t) => {
    const store = open(t);
    const user = { taskId: randomBytes(6).toString("hex"), name: `web.1.${uniqueName()}` };
    t.teardown(() => store.release(user.taskId));
    const name = uniqueName();
    const drafts = [draft(name, { labels: { a: "b" } }), draft("")];
    const [named, own] = (await store.hold(user, drafts)) as [string, string];
    writeFileSync(join(named, "file"), "kept");
    writeFileSync(join(own, "file"), "dropped");
    t.deepEqual(await store.hold(user, drafts), [named, own], "whoever asks again gets the same");
    t.like((await store.list(name))[0], { labels: { a: "b" }, users: [user.name], mountpoint: named });
    await refused(t, store.remove(name), "used", new RegExp(`^remove ${name}: volume is in use - \\[${user.name}\\]$`));

    await store.release(user.taskId);
    t.false(existsSync(own), "a volume without a name goes with its task");
    t.is(readFileSync(join(named, "file"), "utf8"), "kept");
    t.deepEqual((await store.list(name))[0]?.users, []);
    await store.release(user.taskId);
    await store.remove(name);
  });
}
