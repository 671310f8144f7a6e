/** Tests `tsctl up` and `tsctl down` against a real manager. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { systemClock } from "../../src/async/clock.js";
import { MEANING_LABEL } from "../../src/model/stacks/compose-meaning.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { containerOf } from "../../src/model/workload.js";
import { nameOf } from "../../src/rollout/plan/live-stack.js";
import { STACK_LABEL } from "../../src/rollout/stack.js";
import { expectStatus } from "../cli/run.js";
import { WITHOUT_HEARTBEATS } from "../manager/manager-group.js";
import { processService, TestCluster } from "../manager/test-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";

async function start(t: ExecutionContext, services: string) {
  const cluster = await TestCluster.start(t, 1, { clock: systemClock, ...WITHOUT_HEARTBEATS });
  const folder = temporaryDirectory(t);
  const file = join(folder, "compose.yaml");
  const write = (text: string) => writeFileSync(file, `name: shop\nservices: { ${text} }\nvolumes: { data: }`);
  write(services);
  const run = (words: string, expected = 0, env: Record<string, string> = {}) =>
    expectStatus(t, cluster.socket, words.trim().split(" "), expected, env);
  const after =
    (first: string): typeof run =>
    (words, ...rest) =>
      run(`${first} ${words}`, ...rest);
  const all = () => cluster.manager.store.view((read) => read.all("service"));
  return {
    cluster,
    folder,
    write,
    run,
    up: after(`-f ${file} up --resolve-image never --no-wait`),
    down: after(`down -f ${file}`),
    deploy: after(`stack deploy -c ${file} --resolve-image never --detach`),
    names: () => all().map(nameOf).sort(),
    service: (name: string) => all().find((one) => nameOf(one) === `shop_${name}`)!,
  };
}

test("up ends with the addresses, and down says where the data stays", async (t) => {
  const { up, down, names } = await start(
    t,
    "web: { image: a, ports: ['8080:80', '127.0.0.1:54:53/udp'] }, db: { image: a, volumes: [data:/data], profiles: [x] }",
  );
  t.regex(
    await up("-d --wait --verify 0s --timeout 60s"),
    /converged\nshop_web is published at (?=.*[\d.]+:8080)(?=.*127.0.0.1:54\/udp on node host1).*\n$/,
  );
  await up("db");
  t.regex(await down("-v", 2), /^tsctl: -v: down never deletes data/);
  t.regex(await down("web", 2), /tsctl service rm shop_web/);
  t.regex(await down(""), /volume shop_data (stays on node host1|is kept)/);
  t.deepEqual(names(), []);
  t.regex(await down(""), /nothing to remove/);
});

test("a dry run builds and changes nothing", async (t) => {
  const { up, names } = await start(t, "web: { build: . }, api: { build: ., image: api }, worker: { image: api }");
  t.regex(await up("--dry-run --strict --resolve-image changed"), /create service shop_web\n/);
  t.regex(await up("--dry-run --strict"), /create service shop_web\n.*would build web, api/s);
  t.regex(oneLine(await up("--no-build", 1)), /no image for web yet; leave out --no-build/);
  t.deepEqual(names(), []);
});

test("named services bring their dependencies, and inactive ones are no orphans", async (t) => {
  const kept = "db: { image: a }, tool: { image: a, profiles: [x], depends_on: [db] }";
  const { up, names, write, service } = await start(t, `${kept}, web: { image: a }`);
  t.regex(oneLine(await up("wbe", 2)), /has no service wbe; its services are db, tool, web/);
  await up("--no-deps tool");
  t.deepEqual(names(), ["shop_tool"]);
  await up("tool");
  t.deepEqual(names(), ["shop_db", "shop_tool"]);
  await up("tool --force-recreate");
  t.deepEqual(
    ["db", "tool"].map((name) => service(name).spec!.task!.forceUpdate),
    [0, 1],
  );
  await up("--strict");
  write(kept);
  t.regex(await up(""), /no longer in the files, but are kept: shop_web\n/);
  await up("--remove-orphans");
  t.deepEqual(names(), ["shop_db", "shop_tool"]);
});

test("all obstacles are in one message, before any build", async (t) => {
  const { up, names } = await start(
    t,
    "a: { build: ., privileged: true }, b: { image: a, devices: [/dev/dri] }, c: { image: a, ports: ['2377:80'] }",
  );
  t.regex(
    oneLine(await up("", 1)),
    /^tsctl: service a cannot run.*--allow privileged.*\ntsctl: service b cannot run.*--allow devices.*\ntsctl: service shop_c: port 2377.*\ntsctl: nothing was changed, because of the obstacles above\n$/,
  );
  t.deepEqual(names(), []);
});

test("no client changes the meaning of a stack, until it is removed", async (t) => {
  const { cluster, run, up, down, deploy, write, service } = await start(t, "web: { image: a }");
  const ofCompose =
    /the stack shop cannot be changed in this way, because the stack was created with "tsctl up"; .*; to update the stack, use "tsctl up"/;
  await up("");
  t.regex(oneLine(await deploy("", 1)), ofCompose);
  t.regex(oneLine(await run(`service update -d --label-rm ${MEANING_LABEL} shop_web`, 1)), ofCompose);
  t.regex(await run(`service update -d --container-label-rm ${MEANING_LABEL} shop_web`, 1), /cannot be removed/);
  const annotations = { name: "shop_new", labels: { [STACK_LABEL]: "shop" } };
  await t.throwsAsync(cluster.createService(processService("", 1, { annotations })), { message: ofCompose });
  write("web: { image: b }");
  await deploy("--images-only");
  t.is(containerOf(service("web").spec!.task)!.image, "b:latest");
  for (const words of [
    "stack rollback -d --yes --to 1 shop",
    "service scale -d shop_web=2",
    "service update -d --env-add A=1 shop_web",
    "service rollback -d shop_web",
  ])
    await run(words);
  await run("stack rm -d shop");
  await deploy("");
  t.regex(await up("", 1), /the stack was created with "stack deploy"/);
  t.regex(
    await run(`service update -d --label-add ${MEANING_LABEL}=compose shop_web`, 1),
    /the stack was created with "stack deploy"/,
  );
  t.regex(await down("", 1), /was not made by "tsctl up"/);
});

const withDefaults = (level: number) =>
  `db: { image: a, environment: ["PASSWORD=\${PW:-default}", "LEVEL=\${LEVEL:-${level}}"] }`;

test("up refuses the default of a variable that was set, and no other", async (t) => {
  const { up, write, service } = await start(t, withDefaults(1));
  const PW = "hunter2";
  await up("", 0, { PW });
  t.regex(await up("", 0, { PW, LEVEL: "1" }), /nothing to change/);
  write(withDefaults(2));
  await up("", 0, { PW });
  const refusal =
    'tsctl: nothing was changed: the variable PW is no longer set, which would change env PASSWORD of service shop_db; set the variable again in .env or in the shell; to deploy without the variable instead, add --accept-defaults; to store PW in the cluster, run "tsctl env set -p shop PW"\n';
  t.is(oneLine(await up("", 1)), refusal);
  t.is(oneLine(await up("", 1, { PW: "" })), refusal);
  await up("--accept-defaults");
  t.true(containerOf(service("db").spec!.task)!.env.includes("PASSWORD=default"));
});

test("stack deploy refuses a default and warns of an override file, and --strict passes", async (t) => {
  const { deploy, folder, service } = await start(t, withDefaults(1));
  await deploy("", 0, { PW: "hunter2" });
  t.notRegex(Object.keys(service("db").spec!.annotations!.labels).join(), /tswarm\.stack/);
  writeFileSync(join(folder, "compose.override.yaml"), "");
  const refusal = await deploy("", 1);
  t.regex(refusal, /variable PW is no longer set, which would change env PASSWORD of service shop_db\n/);
  t.notRegex(refusal, /LEVEL|hunter2/);
  t.regex(oneLine(await deploy("--strict --accept-defaults")), /compose.override.yaml is not read; .*"tsctl up"/);
});
