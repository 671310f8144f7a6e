/** Tests the question of a rollback about replaced secrets and untracked values, against a real manager. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are variables of Compose files
import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import test, { type ExecutionContext } from "ava";
import type { ActionPlan } from "../../src/dashboard/protocol.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { containerOf } from "../../src/model/workload.js";
import { expectStatus } from "../cli/run.js";
import { serve } from "../dashboard/server/client.js";
import { Checkout, deployedValues, type Files, startCluster } from "./team.js";

const MAIN = fileURLToPath(new URL("../../src/cli/main.js", import.meta.url));
const OLD = { ".env": "PASSWORD=leaked\nTAG=1", "key.txt": "leaked" };
const NEW = { ".env": "PASSWORD=rotated\nTAG=2", "key.txt": "rotated" };
const ROLLBACK = "stack rollback --to 1 --yes --detach shop";

async function start(t: ExecutionContext, files: Files) {
  const cluster = await startCluster(t);
  const tsctl = (line: string, status = 0) => expectStatus(t, cluster.socket, line.split(" "), status);
  const web = () =>
    cluster.manager.store.view((read) =>
      containerOf(read.all("service").find(({ spec }) => spec!.annotations!.name === "shop_web")!.spec!.task),
    )!;
  const converge = async (): Promise<void> => void (await tsctl("service scale --verify 0s shop_web=1"));
  return { cluster, checkout: new Checkout(t, cluster, files), tsctl, web, converge };
}

async function rotate(t: ExecutionContext) {
  const shop = await start(t, OLD);
  await shop.checkout.up();
  await shop.checkout.write(NEW).up();
  await shop.converge();
  return shop;
}

for (const command of [ROLLBACK, "service rollback --detach shop_web", "service rollback --detach --to 1 shop_web"]) {
  for (const [flag, value] of [
    ["--keep-values", "rotated"],
    ["--restore-values", "leaked"],
  ]) {
    test.serial(`${command} needs a flag for replaced values, such as ${flag}`, async (t) => {
      const { cluster, tsctl, web } = await rotate(t);
      const refusal = await tsctl(command, 1);
      t.regex(oneLine(refusal), /secret key of shop_web, variable DB of shop_web.*--keep-values.*--restore-values/);
      t.is(web().image, "web:2");
      t.notRegex(refusal + (await tsctl(`${command} ${flag}`)), /leaked|rotated/);
      t.deepEqual([web().image, deployedValues(cluster)], ["web:1", { password: value, key: value }]);
    });
  }
}

test.serial("a terminal is asked, and the next up changes only the image", async (t) => {
  const { cluster, checkout, web } = await rotate(t);
  const answer = async (text: string): Promise<number> => {
    const env = { PATH: process.env.PATH, SWARM_SOCKET: cluster.socket, NODE: process.execPath, MAIN };
    const terminal = spawn("script", ["-qec", `"$NODE" "$MAIN" ${ROLLBACK}`, "/dev/null"], { env });
    let shown = "";
    terminal.stdout.on("data", (bytes) => {
      shown += bytes;
      if (shown.endsWith("[keep/restore] ")) terminal.stdin.write(`${text}\n`);
    });
    return (await once(terminal, "close"))[0];
  };
  t.not(await answer(""), 0);
  t.is(web().image, "web:2");
  t.is(await answer("keep"), 0);
  t.deepEqual([web().image, deployedValues(cluster)], ["web:1", { password: "rotated", key: "rotated" }]);
  t.notRegex(await checkout.up(), /secrets that change|variables that change/);
});

test.serial("the dashboard asks too", async (t) => {
  const { cluster, web } = await rotate(t);
  const { client } = await serve(t, cluster.socket);
  const unanswered = { kind: "roll-back-stack", stack: "shop", release: 1 };
  const { body: question } = await client.post<ActionPlan>("plan", unanswered);
  t.is(question.choice?.chosen, "");
  t.notRegex(JSON.stringify(question), /leaked|rotated/);
  t.not((await client.post("apply", { action: unanswered, basis: question.basis })).status, 200);
  const action = { ...unanswered, values: "keep" };
  const { basis } = (await client.post<ActionPlan>("plan", action)).body;
  t.like(await client.post("apply", { action, basis }), { status: 200 });
  await cluster.until("the image is back", () => web().image === "web:1");
  t.deepEqual(deployedValues(cluster), { password: "rotated", key: "rotated" });
});

const composeWith = (keys: string) => ({ "compose.yaml": `name: shop\nservices: { web: { ${keys} } }` });
const USING = composeWith('image: a, environment: ["V=$V"]');

interface Source {
  readonly filesOf: (value: string) => Files;
  readonly isInShell?: true;
  readonly tracked?: string;
  readonly asks?: string;
}

const SOURCES: Readonly<Record<string, Source>> = {
  "an env_file": {
    filesOf: (value) => ({ ...composeWith("image: a, env_file: web.env"), "web.env": `V=${value}` }),
    asks: "variable V",
  },
  "the shell": { filesOf: () => USING, isInShell: true, asks: "variable V" },
  "a variable in a command": {
    filesOf: (value) => ({ ...composeWith('image: a, command: "serve --password $V"'), ".env": `V=${value}` }),
    asks: "setting command",
  },
  "a tracked file": { filesOf: (value) => ({ ...USING, ".env": `V=${value}` }), tracked: ".env" },
  "the Compose file": { filesOf: (value) => composeWith(`image: a, environment: ["V=${value}"]`) },
  "a variable of the image": {
    filesOf: (value) => ({ ...composeWith('image: "a:$V", environment: ["V=$V"]'), ".env": `V=${value}` }),
  },
};

for (const [name, { filesOf, isInShell, tracked, asks }] of Object.entries(SOURCES)) {
  test.serial(`a rollback asks ${asks ? "about" : "nothing about"} a value from ${name}`, async (t) => {
    const { checkout, tsctl, web, converge } = await start(t, filesOf("first"));
    if (tracked) checkout.track(tracked);
    for (const V of ["first", "second"]) await checkout.write(filesOf(V)).up("", 0, isInShell ? { V } : {});
    await converge();
    if (asks) t.regex(oneLine(await tsctl(ROLLBACK, 1)), new RegExp(`replaced: ${asks} of shop_web;`));
    await tsctl(asks ? `${ROLLBACK} --keep-values` : ROLLBACK);
    t.regex([...web().env, ...web().args].join(), asks ? /second/ : /first/);
  });
}

test.serial("the rollback of a stack asks about a variable that was replaced by hand", async (t) => {
  const { checkout, tsctl, web, converge } = await start(t, composeWith('image: a, environment: ["V=first"]'));
  await checkout.up();
  await tsctl("service update --detach --env-add V=second --image b --no-resolve-image shop_web");
  await converge();
  await tsctl(ROLLBACK, 1);
  await tsctl(`${ROLLBACK} --keep-values`);
  t.like(web(), { image: "a:latest", env: ["V=second"] });
});
