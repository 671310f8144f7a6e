/** Lets a team deploy one project in a seeded order, and checks that no replaced value comes back unasked. */
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { ProjectVariablesService } from "../../src/api/generated/tswarm/v1/project_variables.js";
import { execute, expectStatus, type Outcome } from "../cli/run.js";
import { seededBytes } from "../manager/manual-clock.js";
import { Checkout, deployedValues, type Files, startCluster, UP } from "./team.js";

const THINGS = ["password", "key"] as const;
type Thing = (typeof THINGS)[number];

const STEPS = 20;
const REFUSED = /this checkout has (an )?outdated value/;

function filesOf(thing: Thing, value: string): Files {
  return thing === "key" ? { "key.txt": value } : { ".env": `PASSWORD=${value}` };
}

export async function playOrder(t: ExecutionContext, seed: number): Promise<void> {
  const random = seededBytes(seed);
  const pick = <Item>(items: readonly Item[]): Item => items[random(1)[0]! % items.length]!;
  const cluster = await startCluster(t);
  const first = { password: "password0", key: "key0" };
  const member = (name: string) => ({
    name,
    values: { ...first },
    checkout: new Checkout(t, cluster, { ...filesOf("password", first.password), ...filesOf("key", first.key) }),
  });
  const [alice, bob, stale] = [member("alice"), member("bob"), member("stale")];
  type Member = typeof alice;
  const [clone, pipeline] = [new Checkout(t, cluster, {}), new Checkout(t, cluster, {})];
  await alice.checkout.up();
  const certificate = join(pipeline.folder, "ci.pem");
  await expectStatus(t, cluster.socket, `cluster client-certificate --stack shop -o ${certificate} ci`.split(" "));

  /** What has been deployed, the oldest first. */
  const history = { password: [{ value: first.password, by: "alice" }], key: [{ value: first.key, by: "alice" }] };
  const isReplaced = (thing: Thing, value: string, by: string): boolean => {
    const at = history[thing].findLastIndex((one) => one.value === value);
    return at >= 0 && history[thing].slice(at + 1).some((one) => one.by !== by);
  };
  const trace: string[] = [];
  let stored: string | undefined;
  let count = 0;
  let refusals = 0;
  const judge = async (by: string, command: Promise<Outcome>, isAsked = false): Promise<Outcome> => {
    const outcome = await command;
    const now = deployedValues(cluster);
    trace.push(`${by}${isAsked ? " (asked)" : ""}: status ${outcome.status}, ${JSON.stringify(now)}`);
    for (const thing of now ? THINGS : []) {
      const value = now![thing];
      if (history[thing].at(-1)!.value === value) continue;
      const isStored = by === "clone" && value === stored;
      t.is(outcome.status, 0, trace.join("\n"));
      t.true(isAsked || isStored || !isReplaced(thing, value, by), trace.join("\n"));
      history[thing].push({ value, by });
    }
    return outcome;
  };
  const up = async ({ name, checkout, values }: Member): Promise<void> => {
    const isStale = THINGS.some((thing) => isReplaced(thing, values[thing], name));
    const isUp = deployedValues(cluster) !== undefined;
    const { status, stderr } = await judge(name, checkout.attempt(UP));
    if (REFUSED.test(stderr)) refusals++;
    // A `.env` that differs from a stored value is refused too. After `down`, nothing shows which value was last.
    if (!isStale && isUp && (stored ?? values.password) === values.password)
      t.is(status, 0, [...trace, stderr].join("\n"));
  };
  const set = (one: Member, thing: Thing, value: string): Member => {
    one.values[thing] = value;
    one.checkout.write(filesOf(thing, value));
    trace.push(`${one.name} has ${value}`);
    return one;
  };
  const rotate = (one: Member, thing = pick(THINGS)): Member => set(one, thing, `${thing}${++count}`);
  const catchUp = (one: Member): Member => {
    for (const thing of THINGS) set(one, thing, history[thing].at(-1)!.value);
    return one;
  };
  const steps: (() => Promise<unknown>)[] = [
    () => up(rotate(catchUp(pick([alice, bob])))),
    () => up(rotate(pick([alice, bob]))),
    () => up(catchUp(pick([alice, bob]))),
    () => up(pick([alice, bob])),
    () => up(stale),
    () => judge("stale", stale.checkout.attempt(`${UP} db`)),
    () => judge("stale", stale.checkout.attempt(`${UP} --allow-replaced-values`), true),
    () => judge("clone", clone.attempt(UP)),
    () => {
      const line = `--certificate ${certificate} ${UP} --images-only`;
      return judge(
        "pipeline",
        pipeline.attempt(line, { TAG: `${++count}` }, `127.0.0.1:${cluster.manager.remotePort}`),
      );
    },
    () =>
      judge(
        "rollback",
        execute(["-s", cluster.socket, "service", "rollback", "--restore-values", "-d", "shop_web"]),
        true,
      ),
    () => judge("down", alice.checkout.attempt("down")).then(() => up(pick([alice, bob, stale]))),
  ];
  if (seed % 2 === 0) {
    steps.push(async () => {
      stored = `password${++count}`;
      const request = { project: "shop", values: { PASSWORD: stored }, removedNames: [], onlyAdds: false };
      await cluster.call(ProjectVariablesService.changeVariables, request);
      await judge("clone", clone.attempt(UP));
    });
  }
  await up(rotate(bob));
  await up(stale);
  t.is(refusals, 1);
  for (let step = 0; step < STEPS; step++) await pick(steps)();
  t.log(`${history.password.length} passwords, ${history.key.length} keys, ${refusals} refusals`);
}
