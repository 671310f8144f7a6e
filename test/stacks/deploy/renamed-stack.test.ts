/** Tests which stacks a new one is taken for, and what the warning advises. */
import test from "ava";
import { Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { Mount_Type as MountType } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { ListPinsResponse } from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import { applicationOf } from "../../../src/model/stacks/stack-application.js";
import { STACK_LABEL } from "../../../src/rollout/stack.js";
import { formerStacks, renameWarning } from "../../../src/stacks/deploy/renamed-stack.js";

function service(
  stack: string,
  { key = "db", image = "postgres:17", source = `${stack}_data`, replicas = 1, env = "A=1" } = {},
) {
  const mounts = [{ type: MountType.VOLUME, source, target: "/data" }];
  return Service.fromPartial({
    spec: {
      annotations: { name: `${stack}_${key}`, labels: { [STACK_LABEL]: stack } },
      task: { runtime: { $case: "container", value: { image, mounts, env: [env] } } },
      mode: { $case: "replicated", value: { replicas } },
    },
  });
}

function find(volumes: readonly string[], live: readonly Service[], wanted = service("store"), used = "") {
  return findAfter([service("shop")], volumes, live, wanted, used);
}

/** @param removed the services that the stack shop had */
function findAfter(
  removed: readonly Service[],
  volumes: readonly string[] = ["shop_data"],
  live: readonly Service[] = [],
  wanted = service("store"),
  used = "",
) {
  const application = applicationOf(
    "shop",
    removed.map(({ spec }) => spec!),
  );
  const pins = volumes.map((name) => ({ name, hasData: true, application }));
  return formerStacks("store", [wanted.spec!], live, ListPinsResponse.fromPartial({ pins, uses: [{ volume: used }] }));
}

const built = (stack: string, env: string) => service(stack, { image: `registry.test/${stack}_db`, env });

for (const [what, found, names] of [
  ["a stack that was removed", find(["shop_data"], []), ["shop"]],
  ["one with another version", findAfter([service("shop", { image: "postgres:16" })]), ["shop"]],
  ["none that still runs, as beside a staging copy", find(["shop_data"], [service("shop")]), []],
  ["only the removed one of two", find(["blog_data", "shop_data"], [service("blog")]), ["shop"]],
  ["none with another image", findAfter([service("shop", { image: "redis" })]), []],
  ["none with another service", findAfter([service("shop", { key: "main" })]), []],
  ["none that only has the same database", findAfter([service("shop"), service("shop", { key: "app" })]), []],
  ["no other application that was removed", find(["shop_data"], [], service("store", { image: "mysql" })), []],
  ["one that is built alike", findAfter([built("shop", "A=1")], ["shop_data"], [], built("store", "A=2")), ["shop"]],
  ["none that is built otherwise", findAfter([built("shop", "A=1")], ["shop_data"], [], built("store", "B=1")), []],
  ["none with other volumes", find(["shop_uploads", "data"], []), []],
  ["none whose volume another service uses", find(["shop_data"], [], service("store"), "shop_data"), []],
  ["none if it has its own data", find(["shop_data", "store_data"], []), []],
  ["none if it is deployed", find(["shop_data"], [service("store", { key: "web" })]), []],
  ["none if it names the old volume", find(["shop_data"], [], service("store", { source: "shop_data" })), []],
] as const) {
  test(`a new stack is taken for ${what}`, (t) => {
    t.deepEqual(
      found.map(({ name }) => name),
      [...names],
    );
  });
}

test("the advice covers the volumes of all replicas", (t) => {
  const wanted = service("store", { source: "{{.Service.Name}}-{{.Task.Slot}}", replicas: 2 });
  const [former] = find(["shop_db-1", "shop_db-2"], [], wanted);
  t.regex(renameWarning("store", former!, undefined), /file: "name: shop_db-{{\.Task\.Slot}}"$/);
  const commands = renameWarning("store", former!, ["--target", "s3"]).split('"')[1]!.split(" && ");
  t.deepEqual(commands.slice(2), [
    "tsctl backup create shop_db-2 --target s3",
    "tsctl backup restore shop_db-2 --as store_db-2 --replace --target s3",
  ]);
});
