/**
 * Takes every field of the service specification through tsctl, a Compose file and the Engine API, on every kind of network, and shows it in effect
 * in a real container or refused by name. The rows are in ./fields, and test/api/field-table.test.ts checks that none is missing.
 */
import test, { type ExecutionContext } from "ava";
import { FieldBed, HOST, PASSWORD } from "./fields/field-bed.js";
import { NETWORKS, type Row, type Setting, WAYS } from "./fields/row.js";
import { rowsOf } from "./fields/table.js";
import { useRegistryCluster } from "./registry-bed.js";

const registryBed = useRegistryCluster(test, "sf", {
  hosts: [HOST],
  registry: { password: PASSWORD },
  daemonArguments: ["--allow", "privileged,devices,gpus"],
  engines: { "node-generic-resources": ["fpga=100", ...NETWORKS.map((network) => `card=${network}`)] },
});
let prepared: Promise<FieldBed> | undefined;

for (const way of WAYS) {
  for (const network of NETWORKS) {
    test.serial(`${way} on network ${network}`, async (t) => {
      t.timeout(600_000);
      prepared ??= FieldBed.prepare(registryBed());
      const bed = await prepared;
      const setting = bed.setting(way, network);
      const hasAll = NETWORKS.indexOf(network) === WAYS.indexOf(way);
      const rows = rowsOf(setting).filter((row) => row[way] !== null && (hasAll || !row.isOnOneNetwork));
      const services = new Map<string, Row[]>();
      for (const row of rows) {
        if (row.refused) await expectRefusal(t, bed, setting, row);
        else services.set(row.service ?? "main", [...(services.get(row.service ?? "main") ?? []), row]);
      }
      const results = await Promise.allSettled(
        [...services].map(([name, own]) => expectEffects(t, bed, setting, `${setting.tag}-${name}`, own)),
      );
      for (const result of results) if (result.status === "rejected") throw result.reason;
    });
  }
}

async function expectRefusal(t: ExecutionContext, bed: FieldBed, setting: Setting, row: Row): Promise<void> {
  const { isAccepted, message } = await bed.create("refused", [row], setting);
  t.false(isAccepted, `${row.fields}: ${message}`);
  t.regex(message, row.refused as RegExp, row.fields);
  t.is(await bed.stored("refused_s"), undefined, row.fields);
}

async function expectEffects(
  t: ExecutionContext,
  bed: FieldBed,
  setting: Setting,
  stack: string,
  rows: readonly Row[],
): Promise<void> {
  const { isAccepted, message } = await bed.create(stack, rows, setting);
  t.true(isAccepted, `${stack}: ${message}`);
  const seen = bed.seen(`${stack}_s`);
  try {
    const spec = await bed.stored(seen.name);
    for (const { stored, fields } of rows) if (stored) t.like(spec, stored, fields);
    const error = rows.find(({ taskError }) => taskError)?.taskError;
    await seen.until(error ? `a task has the error ${error}` : "a container has started", async () => {
      const tasks = await bed.tasks(seen.name);
      if (error) return tasks.some(({ Err = "" }) => error.test(Err));
      return tasks.some(({ State }) => ["running", "complete", "failed", "rejected"].includes(State));
    });
    if (!error) await expectContainer(t, bed, seen.name, rows);
    for (const { check } of rows) await check?.(seen);
  } catch (error) {
    t.log(stack, await bed.tasks(seen.name));
    throw error;
  } finally {
    await seen.tsctl("service", "rm", seen.name);
  }
}

async function expectContainer(t: ExecutionContext, bed: FieldBed, name: string, rows: readonly Row[]): Promise<void> {
  if (!rows.some(({ probe, inspect }) => probe || inspect)) return;
  const [task] = await bed.tasks(name);
  t.is(task?.State, "running", task?.Err);
  const id = task!.ContainerStatus!.ContainerID;
  const details = await bed.seen(name).engine(`/containers/${id}/json`);
  for (const { inspect, fields } of rows) if (inspect) t.like(details, inspect, fields);
  const probed = rows.filter(({ probe }) => probe);
  const outputs = await bed.probe(
    id,
    probed.map(({ probe }) => probe![0]),
  );
  const wrong = probed
    .map(({ fields, probe }, at) => ({ fields, expected: probe![1], output: outputs[at] ?? "" }))
    .filter(({ expected, output }) => !expected.test(output));
  t.deepEqual(wrong, []);
}
