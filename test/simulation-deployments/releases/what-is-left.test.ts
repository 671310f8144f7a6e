/** What commands say where their status cannot tell that something is not yet as the user expects. */
import { join } from "node:path";
import {
  AddressAnswer,
  AddressCheckService,
  AddressAnswer_Outcome as Outcome,
} from "../../../src/api/generated/tswarm/v1/address_check.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import type { Storage } from "../host.js";
import { BUILT, configured, type File, pulled, routed } from "./files.js";
import { answering, crashing, NEVER, SECOND } from "./programs.js";
import { scenario } from "./shop.js";

scenario("a port that refuses connections is a warning, and fails no deployment", async (t, shop) => {
  const { tryPort } = AddressCheckService;
  let outcome = Outcome.REFUSED;
  const ports: Storage = {
    async prepare() {},
    async start() {},
    end() {},
    answer: (path) =>
      path === tryPort.path
        ? Promise.resolve(tryPort.responseSerialize(AddressAnswer.fromPartial({ outcome })))
        : undefined,
  };
  for (const host of shop.site.hosts) host.storage = ports;
  const file: File = { services: { web: { ...pulled("v1"), ports: ["8080:80"] } } };
  const slow = await shop.deploy(file, "--strict");
  t.is(slow.status, 0, slow.output);
  t.regex(slow.output, /refuses connections at .*\ntsctl: warning: the tasks of shop_web are running, but a published/);
  outcome = Outcome.ANSWERED;
  t.notRegex((await shop.deploy(file)).output, /warning/);
});

scenario("a stopped service that has the image of a failed release is named with that release", async (t, shop) => {
  const web = (version: string) => {
    const service = routed(pulled(version), { "tswarm.update.progress-deadline": "10s" });
    return { ...service, deploy: { ...service.deploy, update_config: { failure_action: "rollback" } } };
  };
  const fileOf = (version: string): File => ({
    "x-tswarm-rollback": false,
    services: { web: web(version), worker: { image: `worker:${version}` } },
  });
  const inProject = (verb: string) => shop.tsctl(verb, "-f", join(shop.site.directory, "shop/compose.yaml"), "worker");
  const why = async () => oneLine((await shop.tsctl("why", "shop")).output).replace(/\s+/g, " ");
  for (const version of ["v2", "v3"]) shop.define(version, answering(500));
  await shop.given(fileOf("v1"));
  await inProject("stop");
  t.notRegex((await inProject("start")).output, /warning/);
  await inProject("stop");
  t.like(await shop.up(fileOf("v2"), "--images-only"), { status: 1, runs: { web: "v1" } });
  t.regex(await why(), /only a part of release 2 .* applied to shop_worker, but was not completed for shop_web/);
  t.like(await shop.up(fileOf("v3"), "web"), { status: 1, runs: { web: "v1" } });
  t.notRegex(await why(), /part of release 3/);
  const started = await inProject("start");
  t.like(started, { status: 0, started: "worker v2" });
  t.regex(started.output, /warning: service worker starts with the version of release 2, which has failed\n/);
  t.regex(started.output, /tsctl stack rollback --to 1 shop/);
});

scenario("no message gives a number to a release that nobody has deployed", async (t, shop) => {
  const fileOf = (version: string, more = {}): File => ({
    services: { web: routed(configured(version)), api: configured(`api-${version}`) },
    ...more,
  });
  await shop.given(fileOf("v1"));
  await shop.tsctl("service", "update", "--env-add", "BY_HAND=1", "shop_web");
  shop.define("v2", crashing(100, NEVER));
  const undone = oneLine((await shop.up(fileOf("v2"))).output);
  t.regex(undone, /release 3 of shop failed.*all services run the version from before release 3;/);
  const kept = oneLine((await shop.up(fileOf("v2", { "x-tswarm-rollback": false }))).output);
  t.regex(kept, /to roll back to the version from before release 3.*tsctl stack rollback --to 2 shop/i);
  const why = (await shop.tsctl("why", "shop")).output.replaceAll(/\s+/g, " ");
  t.regex(why, /return to the version from before release 3/);
  for (const output of [undone, kept, why]) t.notRegex(output, /release 2/);
});

scenario("no rollback is advised that would only skip a failed migration", async (t, shop) => {
  const file: File = {
    services: {
      migrate: { ...BUILT, command: ["migrate"], restart: "no" },
      web: { ...routed(BUILT), depends_on: { migrate: { condition: "service_completed_successfully" } } },
    },
  };
  await shop.given(file);
  shop.build("v2", { step: { afterMs: SECOND, isFailure: true } });
  const up = await shop.up(file);
  t.like(up, { status: 1, runs: { web: "v1" } });
  t.notRegex(up.output, /tsctl stack rollback/);
  t.regex((await shop.tsctl("stack", "rollback", "-y", "--to", "1", "shop")).output, /nothing to change/);
});

scenario("no rollback is advised after a forced restart that has failed", async (t, shop) => {
  await shop.given({ services: { web: routed(pulled("v1")) } }, "deploy");
  shop.define("v1", crashing(100, NEVER));
  const { status, output } = await shop.tsctl("service", "update", "--force", "shop_web");
  t.is(status, 1);
  t.regex(output, /tsctl why shop_web/);
  t.notRegex(output, /service rollback/);
});
