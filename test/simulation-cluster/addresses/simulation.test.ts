/**
 * Simulates clusters whose network is full: see address-rules.ts for the invariants, and address-ending.ts for what
 * must hold after the faults. For more seeds: npm run sim -- --world addresses --seeds 2000.
 */
import test from "ava";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { sharesAddress, withoutNetworks } from "../../../src/model/network/slot-addresses.js";
import { taskSlotKey } from "../../../src/store/tables.js";
import { rounds } from "../../soak.js";
import { simulateClusterAndReport } from "../cluster-report.js";
import type { PlantedInCluster } from "../planted.js";
import { simulateCluster } from "../simulate-cluster.js";
import { addressPlanOf, DEFAULT_ADDRESSES } from "./address-plan.js";

const SEEDS = rounds(12, 500);
const MAX_PLANTED_SEEDS = 30;

test.serial(
  `${SEEDS} seeds: a lost host's tasks are replaced, and no connection reaches another service`,
  async (t) => {
    const unseen = new Set([
      /shares \S+ of its slot/,
      /takes \S+ of its slot/,
      /loses its networks/,
      /passes to another slot/,
      /leads in term [3-9]/,
    ]);
    for (let seed = 1; seed <= SEEDS; seed++) {
      const replay = `npm run sim -- --seed ${seed} --world addresses`;
      const { outcome, text } = await simulateClusterAndReport(seed, { hasAddresses: true }, replay);
      if (outcome.breach) return t.fail(text);
      for (const happening of unseen) if (outcome.trace.some((line) => happening.test(line))) unseen.delete(happening);
    }
    t.deepEqual([...unseen], []);
  },
);

const PLANTED: Readonly<Record<string, { readonly planted: PlantedInCluster; readonly found: string }>> = {
  "a node that keeps every row": {
    planted: {
      rows: (update) => ({
        ...update,
        complete: false,
        endpoints: update.endpoints.filter(({ slot }) => slot === 1),
        removedEndpointIds: [],
      }),
    },
    found: "no connection reaches another service",
  },
  "a leader that takes the address away before the replacement starts": {
    planted: {
      write: (kind, object, tx) => {
        const task = object as Task;
        if (kind !== "task" || !sharesAddress(task) || task.status?.state !== TaskState.PENDING) return object;
        const others = tx.find("task", "slot", taskSlotKey(task)).filter(({ id }) => id !== task.id);
        for (const other of others) tx.update("task", withoutNetworks(other));
        return object;
      },
    },
    found: "a task that is not replaced keeps its address",
  },
  "a leader that records no silent host": {
    planted: {
      write: (kind, object) =>
        kind === "node" && "status" in object
          ? ({ ...object, status: object.status && { ...object.status, report: undefined } } as typeof object)
          : object,
    },
    found: "the tasks of a lost host are replaced",
  },
};

for (const [name, { planted, found }] of Object.entries(PLANTED)) {
  test.serial(`found: ${name}`, async (t) => {
    const rules: string[] = [];
    for (let seed = 1; seed <= MAX_PLANTED_SEEDS && !rules.includes(found); seed++) {
      const { breach } = await simulateCluster(
        addressPlanOf(seed, { ...DEFAULT_ADDRESSES, patienceMs: 60_000 }),
        planted,
      );
      if (breach) rules.push(breach.rule);
    }
    t.true(rules.includes(found), `not within ${MAX_PLANTED_SEEDS} seeds; but: ${rules.join(", ")}`);
  });
}
