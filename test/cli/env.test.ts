/** Tests `tsctl env` against a real manager: what it stores, and who learns a value. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { NodeRole } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { stateDigest } from "../../src/manager/features/storage/backups/state-digest.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { listVariables, noteDeployedVariables, readStoredVariables } from "../../src/operations/project-variables.js";
import { admit } from "../manager/admitted-nodes.js";
import { app, startShop } from "../manager/deployments/shop.js";
import { ManualClock } from "../manager/manual-clock.js";
import { nodeId } from "../manager/test-cluster.js";
import { execute } from "./run.js";

const PRIVATE = "s3cr3t-value";

async function start(t: ExecutionContext) {
  const shop = await startShop(t, { clock: new ManualClock(Date.now() - 60_000) });
  const connection = shop.cluster.connect(t);
  return {
    ...shop,
    connection,
    env: (line: string, status = 0) => shop.run(`env ${line} -p shop`, status),
    values: async () => (await readStoredVariables(connection, "shop")).values,
    file(name: string, content: string | Buffer): string {
      writeFileSync(join(shop.cluster.dir, name), content);
      return join(shop.cluster.dir, name);
    },
  };
}

test("variables are set, imported and removed, and only a recorded reading shows a value", async (t) => {
  const { env, run, values, file, cluster } = await start(t);
  const digest = cluster.manager.store.view(stateDigest);
  t.is((await env(`set KEY=${PRIVATE} URL=a=b EMPTY=`)).stdout, "EMPTY\nKEY\nURL\n");
  t.not(cluster.manager.store.view(stateDigest), digest, "a backup of the state follows");
  await env(`set PEM --from-file ${file("pem", "\ufeffone\ntwo\r\n")}`);
  const dotenv = file("dotenv", `COMPOSE_FILE=x.yaml\r\nKEY=${PRIVATE}\r\nexport NEW='a$b' # note\r\n`);
  t.regex(
    (await env(`import ${dotenv}`)).stderr,
    /not stored.*: COMPOSE_FILE\n.* no effect\.\n.* in the shell\.\n1 variable of project shop stored/,
  );
  const stale = file("stale", "KEY=leaked\nOTHER=1\n");
  t.regex(oneLine((await env(`import ${stale}`, 1)).stderr), /nothing was stored.* KEY; .*--replace/);
  await env("rm URL");
  const shown = [await env("ls"), await env("ls --format json"), await run("events --since 1h --until 0s")];
  for (const { stdout } of shown) t.false(stdout.includes(PRIVATE));
  t.regex(shown[0]!.stdout, /^KEY .* waits for up\n.*^URL .* removed, waits for up/ms);
  t.notRegex(shown[2]!.stdout, /shop read/);
  t.is((await env("ls -q")).stdout, "EMPTY\nKEY\nNEW\nPEM\n");
  t.is((await env("get KEY")).stdout, `${PRIVATE}\n`);
  const { stdout: events } = await run("events --since 1h --until 0s --filter type=variable");
  t.regex(
    events,
    /variables EMPTY, KEY, URL of project shop set.*URL of project shop removed.*KEY of project shop read/s,
  );
  t.deepEqual(await values(), { EMPTY: "", KEY: PRIVATE, NEW: "a$b", PEM: "one\ntwo" });
  await env(`import ${stale} --replace`);
  t.like(await values(), { KEY: "leaked", OTHER: "1" });
});

test("a mistake stores nothing, and its message repeats no value", async (t) => {
  const { outcome, values, file } = await start(t);
  const mistakes: Record<string, RegExp> = {
    [`set KEY ${PRIVATE}`]: /argument 1 of "tsctl env set" has no "="/,
    [`set A=1 ${PRIVATE}!=x`]: /argument 2 of "tsctl env set" does not begin with a valid variable name/,
    "set A=1 A=2": /A is given twice/,
    "set A=1 COMPOSE_PROJECT_NAME=other": /COMPOSE_PROJECT_NAME cannot be stored/,
    [`set KEY --from-file ${file("empty", "\n")}`]: /no value for KEY/,
    [`set KEY --from-file ${file("binary", Buffer.of(0xff, 0x80, 0x41))}`]: /not text in UTF-8/,
    [`set KEY --from-file ${file("long", "x".repeat(200_000))}`]: /longer than/,
    [`import ${file("dollar", "KEY=pa$s3cr3t\n")}`]: /dollar:1: KEY cannot be imported.*single quotes/s,
    [`import ${file("comments", "# nothing\n")}`]: /no variable to store/,
    "rm KEY": /no stored variable KEY/,
    "get KEY": /no stored variable KEY/,
  };
  for (const [line, message] of Object.entries(mistakes)) {
    const { status, stderr } = await outcome(`env ${line} -p shop`);
    t.not(status, 0, line);
    t.regex(stderr, message);
    t.notRegex(stderr, /s3cr3t/);
  }
  t.deepEqual(await values(), {});
});

test("a change waits until a deployment has had it, and why says so", async (t) => {
  const { env, run, outcome, deploy, connection } = await start(t);
  await run(deploy({ web: app("web:1") }));
  t.regex((await env("set A=1 B=1 C=1 D=1")).stderr, /No task was replaced.*"tsctl up -p shop"/);
  await env("rm D");
  const { version } = await readStoredVariables(connection, "shop");
  await env("set B=2");
  await noteDeployedVariables(connection, { project: "shop", version, imageNames: [], overriddenNames: ["C"] });
  const [{ variables = [] } = {}] = await listVariables(connection, "shop");
  t.deepEqual(
    variables.map(({ name, isPending }) => `${name} ${isPending}`),
    ["A false", "B true", "C true"],
  );
  t.regex((await outcome("why shop")).stdout.replace(/\s+/g, " "), /variables B(,| and) C has not been deployed yet/);
  await run("stack rm shop");
  t.is((await env("get B")).stdout, "2\n");
  t.notRegex((await outcome("why")).stdout, /has not been deployed yet/);
});

test("a pipeline reads only the variables of its project's images, and a viewer none", async (t) => {
  const { env, run, cluster, connection } = await start(t);
  await env(`set TAG=7 KEY=${PRIVATE}`);
  await run("env set TAG=8 -p other");
  for (const project of ["shop", "other"]) {
    await noteDeployedVariables(connection, { project, version: 1, imageNames: ["TAG"], overriddenNames: [] });
  }
  const client = async (name: string, limit: string) => {
    const TSWARM_CERTIFICATE = join(cluster.dir, `${name}.pem`);
    await run(`cluster client-certificate ${limit} -o ${TSWARM_CERTIFICATE} ${name}`);
    const own = {
      TSWARM_HOST: `127.0.0.1:${cluster.manager.remotePort}`,
      TSWARM_CERTIFICATE,
      TSWARM_CONFIG: cluster.dir,
    };
    return (line: string) => execute(`env ${line}`.split(" "), own);
  };
  const [pipeline, viewer] = [await client("ci", "--stack shop"), await client("guest", "--read-only")];
  t.like(await pipeline("get TAG -p shop"), { status: 0, stdout: "7\n" });
  t.like(await viewer("ls -q -p shop"), { status: 0, stdout: "KEY\nTAG\n" });
  const refused = [
    ...["get KEY -p shop", "get TAG -p other", "ls -p other", "set TAG=9 -p shop"].map(pipeline),
    ...["get TAG -p shop", "set TAG=9 -p shop", "rm TAG -p shop"].map(viewer),
  ];
  for (const outcome of await Promise.all(refused)) t.like(outcome, { status: 1, stdout: "" });
});

test("no variable is stored while a manager has not said what it runs", async (t) => {
  const { env, cluster } = await start(t);
  await env("set A=1");
  await admit(cluster.manager.store, nodeId(2), NodeRole.MANAGER);
  t.regex((await env("set B=1", 1)).stderr, /needs tswarm on all managers/);
  await env("rm A");
});
