/** Tests the refusal to bring back a replaced value, and the names in plans, against a real manager. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are variables of Compose files

import test, { type ExecutionContext } from "ava";
import { systemClock } from "../../src/async/clock.js";
import { combineFeatures } from "../../src/manager/feature.js";
import { REPLACED_VALUES } from "../../src/manager/features/stacks/replaced-values/feature.js";
import { FEATURES } from "../../src/manager/features.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { expectStatus } from "../cli/run.js";
import { WITHOUT_HEARTBEATS } from "../manager/manager-group.js";
import { TestCluster } from "../manager/test-cluster.js";
import { Checkout, deployedValues, type Files, SHOP, startCluster } from "./team.js";
import { playOrder } from "./team-orders.js";

const OLD = { ".env": "PASSWORD=leaked", "key.txt": "leaked" };
const NEW = { ".env": "PASSWORD=rotated", "key.txt": "rotated" };
const REFUSED = /^tsctl: nothing was changed: this checkout has (an )?outdated values? of /;

const web = (keys: string, more = "") => ({ "compose.yaml": `name: shop\nservices: { web: { ${keys} } }\n${more}` });
const PLAIN = web('image: a, environment: ["V=$V"]');
const IN_FILE = web("image: a, env_file: web.env");
const IN_SECRET = web("image: a, secrets: [key]", "secrets: { key: { file: key.txt } }");
const ROUTE = "tswarm.http.host: a.test, tswarm.http.port: 80, tswarm.http.basic-auth: 'secret:users'";
const HASH = "$2y$05$";

async function start(t: ExecutionContext, files: Files = OLD) {
  const cluster = await startCluster(t);
  const [alice, bob] = [new Checkout(t, cluster, files), new Checkout(t, cluster, files)];
  const tsctl = (line: string, status = 0) => expectStatus(t, cluster.socket, line.split(" "), status);
  return { cluster, alice, bob, tsctl };
}

test("up warns that a leader without a record of values lets it check nothing", async (t) => {
  const features = combineFeatures(FEATURES.all.filter((one) => one !== REPLACED_VALUES));
  const cluster = await TestCluster.start(t, 1, { clock: systemClock, ...WITHOUT_HEARTBEATS, features });
  const [alice, bob] = [new Checkout(t, cluster, OLD), new Checkout(t, cluster, NEW).track(".env", "key.txt")];
  const warning = /warning: cannot check whether your local secrets and variables are outdated/;
  t.notRegex(await alice.up(), warning, "new services replace no value");
  t.notRegex(await bob.up(), warning, "no leader checks the files that git tracks");
  t.notRegex(await alice.up("--dry-run --allow-replaced-values"), warning);
  t.regex(await alice.up("--dry-run"), warning);
  t.regex(await alice.up("--strict"), warning);
  t.notRegex(await alice.up(), warning, "nothing changes");
});

test("a stale checkout is refused, also after down, until a flag confirms it", async (t) => {
  const { cluster, alice, bob, tsctl } = await start(t);
  t.notRegex(await alice.up(), /that change/);
  const names = /^secrets that change: shop_key\nvariables that change: DB, PASSWORD\n/m;
  t.regex(await bob.write(NEW).up("--dry-run"), names);
  const rotation = await bob.up("--strict");
  t.regex(rotation, names);
  const refusal = await alice.up("", 1);
  t.log(refusal);
  t.regex(
    refusal,
    /outdated values of variable PASSWORD, secret "key"\n +Nothing was changed\.\n +The variable PASSWORD in \S*\.env has an old value, which was replaced in the cluster by .* UTC\.\n/,
  );
  t.regex(
    refusal,
    /The secret "key" in \S*key.txt has an old value, which was replaced.*add --allow-replaced-values\.\n$/s,
  );
  t.notRegex(rotation + refusal, /leaked|rotated|[0-9a-f]{16}/);
  t.regex(oneLine(await alice.up("--dry-run", 1)), REFUSED);
  await alice.up("db");
  t.regex(oneLine(await alice.up("web", 1)), REFUSED);
  t.deepEqual(deployedValues(cluster), { password: "rotated", key: "rotated" });
  await tsctl("down -p shop");
  t.regex(oneLine(await alice.up("", 1)), REFUSED);
  await bob.up();
  t.regex(await alice.up("--allow-replaced-values"), names);
  t.deepEqual(deployedValues(cluster), { password: "leaked", key: "leaked" });
  t.regex(await alice.up(), /^nothing to change/m);
  t.regex(oneLine(await bob.up("", 1)), REFUSED);
});

for (const [use, files] of Object.entries({ interpolation: {}, env_file: web("image: a, env_file: .env") })) {
  test(`a stale checkout cannot store its values for the other clones: ${use}`, async (t) => {
    const { alice, bob, tsctl } = await start(t, { ...OLD, ...files });
    await alice.up();
    await bob.write(NEW).up();
    const importing = ({ folder }: Checkout, status: number, flags = "") =>
      tsctl(`env import -p shop ${folder}/.env ${flags}`.trim(), status);
    t.regex(await importing(alice, 1), /outdated value of variable PASSWORD\n.*--allow-replaced-values/s);
    await importing(bob, 0);
    t.regex(oneLine(await importing(alice, 1, "--replace")), REFUSED);
    t.regex(await tsctl("env get -p shop PASSWORD"), /^rotated$/m);
    await importing(alice, 0, "--replace --allow-replaced-values");
    t.regex(await tsctl("env get -p shop PASSWORD"), /^leaked$/m);
  });
}

test("a checkout goes back and forth, also by a rollback, whose plan has the names", async (t) => {
  const { alice, bob, tsctl } = await start(t);
  for (const files of [OLD, NEW, OLD, NEW]) await alice.write(files).up();
  const plan = await tsctl("stack rollback --to 3 --restore-values --yes --detach shop");
  t.regex(plan, /^ {2}env DB: changed$/m);
  t.regex(plan, /^ {2}secret key: shop_key\S* → shop_key/m);
  t.notRegex(plan, /leaked|rotated/);
  t.regex(await bob.up("--dry-run"), /^nothing to change/m);
  t.regex(oneLine(await bob.write(NEW).up("", 1)), REFUSED);
  await alice.up();
});

test("the plan of a rollback names each of many variables", async (t) => {
  const names = Array.from({ length: 400 }, (_, number) => `A_SETTING_WITH_A_LONG_NAME_${number}`);
  const { alice, tsctl } = await start(t, IN_FILE);
  for (const value of ["old", "new"])
    await alice.write({ "web.env": names.map((name) => `${name}=${value}\n`).join("") }).up();
  const plan = await tsctl("stack rollback --to 1 --dry-run shop");
  t.deepEqual(plan.match(/(?<=env )\w+(?=: changed)/g)?.sort(), names.sort());
});

interface Case {
  readonly files: Files;
  /** The file with the value. */
  readonly file?: string;
  readonly contentOf?: (version: number) => string;
  readonly tracked?: string;
  /** The shell of the stale checkout, and what it has pulled. */
  readonly env?: Files;
  readonly pulled?: Files;
}

const CASES: readonly (readonly [title: string, isRefused: boolean, Case])[] = [
  ["an env_file", true, { files: IN_FILE, file: "web.env" }],
  ["a tracked env_file", false, { files: IN_FILE, file: "web.env", tracked: "web.env" }],
  ["a tracked .env", false, { files: PLAIN, tracked: ".env" }],
  ["a tracked secret", false, { files: IN_SECRET, file: "key.txt", tracked: "key.txt" }],
  ["a secret beside tracked files", true, { files: IN_SECRET, file: "key.txt", tracked: "compose.yaml" }],
  ["a secret from .env", true, { files: web("image: a, secrets: [k]", "secrets: { k: { environment: V } }") }],
  ["a label", true, { files: web('image: a, labels: { a: "$V" }') }],
  ["the shell", false, { files: PLAIN, env: { V: "1" } }],
  ["an image", false, { files: web('image: "a:$V", environment: ["V=$V"], env_file: .env') }],
  ["another variable", true, { files: web('image: a, user: "$U"'), contentOf: (n) => `V=${n}\nU=u$V` }],
  ["a new field", true, { files: PLAIN, pulled: web('image: a, environment: ["OTHER=x$V"]') }],
  [
    "an env_file of a renamed service",
    true,
    { files: IN_FILE, file: "web.env", pulled: { "compose.yaml": IN_FILE["compose.yaml"].replace("web:", "app:") } },
  ],
  [
    "the secret of a route",
    true,
    {
      files: web(`image: a, deploy: { labels: { ${ROUTE} } }`, "secrets: { users: { file: users } }"),
      file: "users",
      contentOf: (n) => `ann:${HASH}${String(n).repeat(53)}\n`,
    },
  ],
];

for (const [title, isRefused, { files, file = ".env", tracked, env, pulled = {}, contentOf }] of CASES) {
  test(`a replaced value in ${title} is ${isRefused ? "refused" : "deployed"}`, async (t) => {
    const version = (number: number): Files => ({ [file]: contentOf?.(number) ?? `V=${number}` });
    const { alice, bob } = await start(t, { ...files, ...version(1) });
    if (tracked) alice.track(tracked);
    await alice.up();
    await bob.write(version(2)).up();
    t.regex(oneLine(await alice.write(pulled).up("", isRefused ? 1 : 0, env)), isRefused ? REFUSED : /that change: /);
  });
}

test("a variable of a build is left to the checkout", async (t) => {
  const { alice, bob } = await start(t, { ...PLAIN, ".env": "V=1" });
  await alice.up();
  await bob.write({ ".env": "V=2" }).up();
  alice.write(web('build: { context: ., args: [V] }, environment: ["V=$V"]'));
  t.regex(await alice.up("--dry-run"), /^variables that change: V$/m);
});

test("a reverted commit is deployed, although its field has a variable", async (t) => {
  const { alice, bob } = await start(t);
  await alice.up();
  await bob.write({ "compose.yaml": SHOP.replace("db/shop", "db/other") }).up();
  t.regex(await alice.up(), /^variables that change: DB$/m);
});

test("the manager learns of a value that another command has replaced", async (t) => {
  const { alice, tsctl } = await start(t);
  await alice.up();
  await tsctl("service update -d --env-add DB=db://shop:rotated@db/shop shop_web");
  t.regex(await alice.up("", 1), /an outdated value of variable PASSWORD\n/);
});

for (const seed of [1, 2]) {
  test(`no replaced value comes back unasked, in order ${seed}`, (t) => playOrder(t, seed));
}
