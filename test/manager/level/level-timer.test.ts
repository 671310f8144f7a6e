/** Tests that the level rises a day after nothing has kept it from rising, whichever manager leads. */
import test from "ava";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { levelOf } from "../../../src/manager/cluster-level.js";
import { LevelTimer, RISE_AFTER_MS } from "../../../src/manager/features/cluster/level/level-timer.js";
import { FIRST_LEVEL, OWN_LEVEL } from "../../../src/model/nodes/levels.js";
import { MemoryProposer } from "../../../src/store/proposer.js";
import { Store } from "../../../src/store/store.js";
import { engineOfRelease } from "../../agent-labels.js";
import { ManualClock } from "../manual-clock.js";

async function startBed() {
  const clock = new ManualClock();
  const store = new Store(new MemoryProposer(), clock);
  await store.update((tx) => tx.create("node", Node.fromPartial({ id: "m", role: NodeRole.MANAGER })));
  const install = (engine: object): Promise<void> =>
    store.update((tx) => {
      const { description } = Node.fromPartial({ description: { engine } });
      tx.update("node", { ...tx.get("node", "m")!, description });
    });
  /** Lets time pass under a leader that knows only the store. @returns the level afterwards */
  const levelAfter = async (ms: number): Promise<number> => {
    clock.advance(ms);
    await new LevelTimer(store).reconcile();
    return store.view(levelOf);
  };
  return { clock, store, install, levelAfter };
}

test("the level rises a day after the last upgrade, although leaders change", async (t) => {
  const { clock, store, install, levelAfter } = await startBed();
  await install(engineOfRelease("previous"));
  t.is(await levelAfter(2 * RISE_AFTER_MS), FIRST_LEVEL);
  t.deepEqual(
    store.view((read) => read.all("resource")),
    [],
    "the previous release finds nothing new",
  );
  await install(engineOfRelease("own"));
  t.is(await new LevelTimer(store).reconcile(), clock.now() + RISE_AFTER_MS);
  t.is(await levelAfter(RISE_AFTER_MS - 1), FIRST_LEVEL);
  t.is(await levelAfter(1), OWN_LEVEL);
});

test("the day begins again after a downgrade, also one that only the previous release has seen", async (t) => {
  const { clock, store, install, levelAfter } = await startBed();
  await install(engineOfRelease("own"));
  await levelAfter(0);
  await install(engineOfRelease("previous"));
  clock.advance(2 * RISE_AFTER_MS);
  await new LevelTimer(store).adopt();
  await install(engineOfRelease("own"));
  t.is(await levelAfter(0), FIRST_LEVEL);
  t.is(await levelAfter(RISE_AFTER_MS), OWN_LEVEL);
});

test("the level does not rise beside a manager of Docker's", async (t) => {
  const { install, levelAfter } = await startBed();
  await install({ engineVersion: "28.5.2" });
  await levelAfter(0);
  t.is(await levelAfter(2 * RISE_AFTER_MS), FIRST_LEVEL);
});
