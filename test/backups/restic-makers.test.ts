/** What the real restic does on a node with another cluster's backups. */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { Maker } from "../../src/api/generated/tswarm/v1/restic.js";
import { COPY, CREATE, END, LIST, OPEN, PREPARE, ResticBed, type Step } from "../agent/backups/restic-bed.js";
import { describeTree, shell } from "../agent/volumes/transfer-bed.js";

const VERIFY: Step = { $case: "check", value: { part: 1, parts: 1 } };
const KEEP_ONE: Step = { $case: "prune", value: { retention: { last: 1 } } };

test.serial("a retention removes only the backups that the cluster owns", async (t) => {
  const bed = await ResticBed.of(t);
  const backUp = async (maker: Partial<Maker> | undefined) => {
    bed.repository = { ...bed.repository, maker: maker && Maker.fromPartial(maker) };
    return (await bed.run(CREATE, COPY, KEEP_ONE))[0]!;
  };
  const unnamed = await backUp(undefined);
  const production = await backUp({ id: "production" });
  await backUp({ id: "staging" });
  const copy = await backUp({ id: "copy", predecessors: [{ id: "production", untilMs: Date.now() }] });
  const staging = await backUp({ id: "staging" });
  t.deepEqual(await bed.run(LIST), [unnamed, production, copy, staging]);
  const successor = await backUp({ id: "successor", takeOverMs: Date.now() });
  t.deepEqual(await bed.run(LIST), [unnamed, successor]);
});

test.serial("a read-only repository stays as it is, byte for byte, also when it is damaged", async (t) => {
  const bed = await ResticBed.of(t, "head -c 300K /dev/urandom >table");
  const backups = [...(await bed.run(CREATE, COPY)), ...(await bed.run(COPY))];
  const { location } = bed.repository;
  bed.repository = { ...bed.repository, isReadOnly: true };
  // A lock that came and went shows in the time of its folder.
  const store = () => shell(bed.target, "find -printf '%p %m %T@\\n' -type f -exec sha256sum {} + | sort");
  const before = store();
  t.deepEqual(await bed.run(OPEN, LIST, VERIFY), backups);
  t.deepEqual(describeTree(await bed.restore(backups[1]!)), describeTree(bed.data));
  const note: Step = { $case: "noteVolumes", value: { names: ["data"] } };
  for (const step of [PREPARE, COPY, KEEP_ONE, note]) {
    await t.throwsAsync(bed.run(step), { message: /is read-only for this cluster$/ });
  }
  t.is(store(), before);

  rmSync(join(location, shell(location, "find data -type f -size +100k").trim()));
  const damaged = store();
  const { damage } = await bed.answer("check", VERIFY);
  await bed.step("check", END);
  t.deepEqual(
    damage?.snapshotIds,
    backups.map(({ id }) => id),
  );
  t.regex(damage!.remedy, /is read-only for this cluster/);
  bed.repository = { ...bed.repository, location: join(bed.target, "volume-new") };
  await t.throwsAsync(bed.run(CREATE), { message: /is read-only for this cluster$/ });
  t.deepEqual([store(), readdirSync(join(location, "locks"))], [damaged, []]);
});
