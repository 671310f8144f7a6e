/** Tests the advice that tsctl adds to an unknown name, a port or an object in use, and a value without its flag. */
import test from "ava";
import { type NamedKind, withMistakeAdvice, withPlainWords } from "../../src/cli/mistake-advice.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { tsctl } from "./run.js";

const NAMES: Readonly<Record<NamedKind, readonly string[]>> = {
  service: ["shop_web", "shop_worker"],
  node: ["host1", "host2"],
  network: ["backend"],
  volume: ["data", "data"],
  stack: ["shop"],
  secret: ["api_key"],
  config: [],
};
const PORT = "port '80' is already in use by service 'old' (abc)";
const FREE =
  '; publish another port, or first free port 80: remove it from the Compose file of old, or with --publish-rm; to see the ports in use, run "tsctl service ls"';
const DETACH =
  'if api belongs to a stack, edit its Compose file and deploy again; if api belongs to no stack, run "tsctl service update';

const ADVICE: Readonly<Record<string, string>> = {
  "no such service: shop_wbe": '; did you mean "shop_web"?',
  "no such service or task: wroker": '; did you mean "shop_worker"?',
  "no such node: host": '; did you mean "host1" or "host2"?',
  "no such network: backnd": '; did you mean "backend"?',
  "no such volume: date": '; did you mean "data"?',
  "no such volume: data": '; to list the volumes, run "tsctl volume ls"',
  "no such stack: shoe": '; did you mean "shop"?',
  "no such secret: api-key": '; did you mean "api_key"?',
  "no such config: site": '; to list the configs, run "tsctl config ls"',
  "no such service, task or node: x":
    '; to list the services, run "tsctl service ls"; to list the nodes, run "tsctl node ls"',
  "no such service: web; try shop_web": "",
  "no such service: the argument is empty": "",
  "no such folder: shop": "",
  "network back is in use by service api": `; first take the network away from api; ${DETACH} --network-rm back api"`,
  "secret 'key' is in use by the following service: api": `; first take the secret away from api; ${DETACH} --secret-rm key api"`,
  "config 'site' is in use by the following services: api, web": `; first take the config away from each service; ${DETACH} --config-rm site api"`,
  "network back is in use by task abc": "",
  "secret 'key' is in use by backup target nas": "",
  [PORT]: FREE,
  [`${PORT} as a host-published port`]: FREE,
};

for (const [message, advice] of Object.entries(ADVICE)) {
  test(message, async (t) => t.is(await withMistakeAdvice(message, async (kind) => NAMES[kind]), message + advice));
}

test("an ID that is not found is explained, also after the name of a service", async (t) => {
  const id = "jir5mpalt2ozxwfab980icrkp";
  for (const before of ["", "nothing was changed: service shop_web: "]) {
    const shown = await withMistakeAdvice(`${before}network ${id} not found`, async () => []);
    t.regex(shown, new RegExp(`^${before}a network .* probably removed .*${id}; .* run the command again$`));
  }
});

test("a memory limit that is too small gets the unit explained", async (t) => {
  const shown = await withMistakeAdvice(
    "service db: ContainerSpec: Minimum memory limit allowed is 6MB",
    async () => [],
  );
  t.regex(shown, /^service db: the memory limit is below the minimum of 6MB; a number without a unit means bytes/);
});

const FORMS: Readonly<Record<string, string>> = {
  "volume move data host2": 'if host2 is the node, run "tsctl volume move data --to host2"',
  "volume move -d data host2 -q": 'if host2 is the node, run "tsctl volume move -d data --to host2 -q"',
  "volume pin data host2": 'if host2 is the node, run "tsctl volume pin data --node host2"',
  "stack rollback shop 3": 'if 3 is the release, run "tsctl stack rollback shop --to 3"',
  "volume move data logs --to host2": "see tsctl volume move --help",
};

for (const [line, advice] of Object.entries(FORMS)) {
  test(line, async (t) => {
    const { status, stderr } = await tsctl(undefined, ...line.split(" "));
    t.is(status, 2);
    t.true(oneLine(stderr).endsWith(`; ${advice}\n`), stderr);
  });
}

test("a privilege that no node allows is not called a missing plugin", (t) => {
  const reason = "no node allows privileged containers";
  t.is(
    withPlainWords(`service y failed to start: no suitable node (missing plugin on 3 nodes): ${reason}: start tswarmd`),
    `service y failed to start, because ${reason}; start tswarmd`,
  );
});
