/**
 * Takes every field of the service specification through tsctl, a Compose file and the Engine API, on every kind of network, and shows it in effect
 * in a real container, or is named by a warning or a refusal. The rows are in ./fields, and test/api/field-table.test.ts checks that none is missing.
 */
import { deepStrictEqual, match, ok } from "node:assert";
import test from "ava";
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
      t.timeout(300_000);
      prepared ??= FieldBed.prepare(registryBed());
      const bed = await prepared;
      const setting = bed.setting(way, network);
      const hasAll = NETWORKS.indexOf(network) === WAYS.indexOf(way);
      const rows = rowsOf(setting).filter((row) => row[way] !== null && (hasAll || !row.isOnOneNetwork));
      const services = new Map<string, Row[]>();
      const wrong: string[] = [];
      const attempt: Attempt = async (what, check) => {
        try {
          await check();
        } catch (error) {
          wrong.push(`${what}: ${(error as Error).message}`);
        }
      };
      for (const row of rows) {
        if (row.refused) await attempt(row.fields, () => expectRefusal(bed, setting, row));
        else if (row.warned) await attempt(row.fields, () => expectWarning(bed, setting, row));
        else services.set(row.service ?? "main", [...(services.get(row.service ?? "main") ?? []), row]);
      }
      await Promise.all(
        [...services].map(([name, own]) =>
          attempt(`service ${name}`, () => expectEffects(attempt, bed, setting, `${setting.tag}-${name}`, own)),
        ),
      );
      t.is(wrong.length, 0, wrong.join("\n"));
    });
  }
}

/** Runs a check and notes its failure, so that a case reports all its wrong rows. */
type Attempt = (what: string, check: () => unknown) => Promise<void>;

async function expectRefusal(bed: FieldBed, setting: Setting, row: Row): Promise<void> {
  const { isAccepted, message } = await bed.create("refused", [row], setting);
  const isStored = (await bed.stored("refused_s")) !== undefined;
  if (isStored) await bed.seen("refused_s").tsctl("service", "rm", "refused_s");
  ok(!isAccepted && !isStored, "the service is accepted");
  match(message, row.refused as RegExp);
}

async function expectWarning(bed: FieldBed, setting: Setting, row: Row): Promise<void> {
  const { isAccepted, message } = await bed.create("warned", [row], setting);
  ok(isAccepted, message);
  const seen = bed.seen("warned_s");
  try {
    match(message, row.warned as RegExp);
    await seen.until("a task runs", async () => (await bed.tasks(seen.name)).some(({ State }) => State === "running"));
  } finally {
    await seen.tsctl("service", "rm", seen.name);
  }
}

async function expectEffects(
  attempt: Attempt,
  bed: FieldBed,
  setting: Setting,
  stack: string,
  rows: readonly Row[],
): Promise<void> {
  const { isAccepted, message } = await bed.create(stack, rows, setting);
  ok(isAccepted, message);
  const seen = bed.seen(`${stack}_s`);
  try {
    const spec = await bed.stored(seen.name);
    for (const { stored, fields } of rows) if (stored) await attempt(fields, () => expectPart(spec, stored));
    const error = rows.find(({ taskError }) => taskError)?.taskError;
    await seen.until(error ? `a task has the error ${error}` : "a container has started", async () => {
      const tasks = await bed.tasks(seen.name);
      if (error) return tasks.some(({ Err = "" }) => error.test(Err));
      return tasks.some(({ State }) => ["running", "complete", "failed", "rejected"].includes(State));
    });
    if (!error) await expectContainer(attempt, bed, seen.name, rows);
    for (const { check, fields } of rows) await attempt(fields, () => check?.(seen));
  } catch (error) {
    throw new Error(`${(error as Error).message}; its tasks: ${JSON.stringify(await bed.tasks(seen.name))}`);
  } finally {
    await seen.tsctl("service", "rm", seen.name);
  }
}

async function expectContainer(attempt: Attempt, bed: FieldBed, name: string, rows: readonly Row[]): Promise<void> {
  if (!rows.some(({ probe, inspect }) => probe || inspect)) return;
  const [task] = await bed.tasks(name);
  ok(task?.State === "running", "the task does not run");
  const id = task.ContainerStatus!.ContainerID;
  const details = await bed.seen(name).engine(`/containers/${id}/json`);
  for (const { inspect, fields } of rows) if (inspect) await attempt(fields, () => expectPart(details, inspect));
  const probed = rows.filter(({ probe }) => probe);
  const outputs = await bed.probe(
    id,
    probed.map(({ probe }) => probe![0]),
  );
  for (const [at, { fields, probe }] of probed.entries())
    await attempt(fields, () => match(outputs[at] ?? "", probe![1]));
}

function expectPart(whole: unknown, part: object): void {
  deepStrictEqual(shapedLike(part, whole), part);
}

/** Returns a value with only those keys that a model has, at every depth. */
function shapedLike(model: unknown, value: unknown): unknown {
  if (typeof model !== "object" || typeof value !== "object" || !model || !value) return value;
  if (Array.isArray(model)) return Object.values(value).map((one, at) => shapedLike(model[at], one));
  const known = value as Readonly<Record<string, unknown>>;
  return Object.fromEntries(Object.entries(model).map(([key, one]) => [key, shapedLike(one, known[key])]));
}
