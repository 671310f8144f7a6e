/** Tests that managers do not leak memory while a hundred services are updated hundreds of times. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { Managers } from "../../bench/raft/managers.js";
import { joinTokens } from "../../scripts/fabric/control-client.js";
import { memoryOf } from "../../scripts/fabric/host-processes.js";
import { Operator } from "../../scripts/fabric/operator.js";
import { LightRunner } from "./orchestration/light-runner.js";

const SERVICES = 100;
const UPDATES = 300;
/** The number of updates after which the log's snapshots and the caches have reached their steady size. */
const WARM_UPDATES = 150;
const NODES = 5;
/** One task, which counts as updated as soon as it runs. */
const ONE = { mode: { $case: "replicated", value: { replicas: 1 } }, update: { monitor: { nanos: 1 } } } as const;

test(`${SERVICES} services, updated ${UPDATES} times each, leave no memory behind`, async (t) => {
  t.timeout(3_600_000);
  const folder = mkdtempSync(join(tmpdir(), "tsw-updates-"));
  const managers = await Managers.start(folder, 3);
  const nodes: LightRunner[] = [];
  const operator = new Operator(managers.all.map(({ socket }) => socket));
  try {
    const { worker: token } = (await joinTokens((await managers.leader()).socket))!;
    const addresses = managers.all.map(({ address }) => address);
    for (let i = 0; i < NODES; i++) nodes.push(await LightRunner.join(`host${i}`, token, addresses, []));
    const run = () => nodes.flatMap(({ running }) => running);
    const services = await Promise.all(
      Array.from({ length: SERVICES }, (_, i) =>
        operator.create(`s${i}`, { command: ["sleep", "infinity"], env: [] }, ONE),
      ),
    );
    const figures: number[][] = [];
    for (let update = 0; update <= UPDATES; update++) {
      if (update > 0) {
        const forceUpdate = update;
        await Promise.all(
          services.map(({ id }) => operator.update(id, (spec) => ({ ...spec, task: { ...spec.task!, forceUpdate } }))),
        );
      }
      const isNew = () => run().filter(({ spec }) => Number(spec?.forceUpdate) === update).length === SERVICES;
      await operator.until(
        () => isNew() && run().length === SERVICES,
        () => `all run release ${update}; ${run().length} run`,
      );
      figures.push(managers.all.map(({ process: { pid } }) => memoryOf(pid!)));
      if (update % 10 === 0) console.log(`update ${update} of ${UPDATES}: ${figures.at(-1)!.join(", ")} MiB`);
    }
    for (const at of managers.all.keys()) {
      const own = figures.map((all) => all[at]!);
      t.log(`manager ${at + 1}: ${own.filter((_, update) => update % 10 === 0).join(" ")} MiB`);
      const warm = Math.max(...own.slice(0, WARM_UPDATES));
      const last = Math.min(...own.slice(-WARM_UPDATES));
      t.true(last <= warm * 1.1, `manager ${at + 1}: ${warm} MiB in the first rounds, ${last} MiB in the last`);
    }
  } finally {
    operator.close();
    for (const node of nodes) node.stop();
    await managers.stop();
    rmSync(folder, { recursive: true, force: true });
  }
});
