/** Tests the deployment plan that follows from a Compose file and a cluster's state. */
import test from "ava";
import type { ServiceSpec, TaskSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { withDefaultEncryption } from "../../../src/model/encryption/default-encryption.js";
import { containerOf } from "../../../src/model/workload.js";
import { changesAnything } from "../../../src/rollout/plan/plan.js";
import { namingOf } from "../../../src/rollout/plan/references.js";
import { mergedSpec, replacesTasks } from "../../../src/rollout/plan/service-change.js";
import { checkConflicts } from "../../../src/stacks/deploy/preconditions.js";
import { deployed, EMPTY, plan, SHOP, shop, steps } from "./shop.js";

test("a new stack: networks, secrets and configs come before the services", (t) => {
  t.deepEqual(steps(plan(shop(), EMPTY)), [
    "create network shop_back",
    "create secret shop_key",
    "create config shop_site",
    "create service shop_web",
    "create service shop_db",
  ]);
});

test("a stack that is there already is left alone", (t) => {
  const same = plan(shop(), deployed(shop()));
  t.deepEqual(steps(same), []);
  t.deepEqual(same.drift, []);
  t.false(changesAnything(same));
});

/** Edits of the file, and what has to change for them. */
const EDITS: readonly (readonly [from: string, to: string, expected: readonly string[]])[] = [
  [
    "nginx:1.27",
    "nginx:1.28",
    ["  image: nginx:1.27 → nginx:1.28", "  label com.docker.stack.image: nginx:1.27 → nginx:1.28"],
  ],
  ["LEVEL: info", 'LEVEL: ""', ["  env LEVEL: (hidden) → (hidden)"]],
  ["LEVEL: info, ", "", ["  env LEVEL: (hidden) → undefined"]],
  ["replicas: 2", "replicas: 0", ["  replicas: 2 → 0"]],
  ["8080:80", "8081:80", ["  port 8080:80/tcp: ingress → undefined", "  port 8081:80/tcp: undefined → ingress"]],
  ["role==worker", "role==manager", ["  placement constraints: node.role==worker → node.role==manager"]],
  [
    "/etc/site",
    "/etc/other",
    ["  config /etc/site: shop_site → undefined", "  config /etc/other: undefined → shop_site"],
  ],
  ["replicas: 2", "replicas: 2, update_config: { parallelism: 0 }", ["  update parallelism: 1 → all"]],
  [
    "replicas: 2",
    "replicas: 2, resources: { limits: { cpus: '0.5', memory: 64M } }",
    ["  resources limits cpus: undefined → 0.5", "  resources limits memory: undefined → 64M"],
  ],
];

for (const [from, to, expected] of EDITS) {
  test(`${from} becomes ${to || "nothing"}: that alone changes`, (t) => {
    const [first, ...fields] = steps(plan(shop(SHOP.replace(from, to)), deployed(shop())));
    t.is(first, "update service shop_web");
    t.deepEqual(fields.toSorted(), [...expected].toSorted());
  });
}

/** Ways in which other clients write the same service. */
const SAME: Readonly<Record<string, (spec: ServiceSpec) => ServiceSpec>> = {
  "with the cluster's defaults": (spec) => ({
    ...spec,
    update: {
      parallelism: 1,
      delay: undefined,
      failureAction: 0,
      monitor: { seconds: 5, nanos: 0 },
      maxFailureRatio: 0,
      order: 0,
    },
    task: {
      ...spec.task!,
      restart: { condition: 2, delay: { seconds: 5, nanos: 0 }, maxAttempts: 0, window: { seconds: 0, nanos: 0 } },
      resources: { limits: undefined, reservations: undefined, swapBytes: undefined, memorySwappiness: undefined },
      logDriver: { name: "", options: {} },
    },
  }),
  "with lists in another order": (spec) => withContainer(spec, { env: containerOf(spec.task)!.env.toReversed() }),
  "with a grace period that is the default": (spec) =>
    withContainer(spec, {
      stopGracePeriod: { seconds: 10, nanos: 0 },
      dnsConfig: { nameservers: [], search: [], options: [] },
    }),
  "replaced by force": (spec) => ({ ...spec, task: { ...spec.task!, forceUpdate: 3 } }),
};

function withContainer(spec: ServiceSpec, changes: Partial<NonNullable<ReturnType<typeof containerOf>>>): ServiceSpec {
  const value = { ...containerOf(spec.task)!, ...changes };
  return { ...spec, task: { ...spec.task!, runtime: { $case: "container", value } } };
}

for (const [how, edit] of Object.entries(SAME)) {
  test(`a service that another client wrote ${how} is no difference`, (t) => {
    t.deepEqual(steps(plan(shop(), deployed(shop(), edit))), []);
  });
}

test("an update copies unchanged parts from the cluster, so that tasks are not replaced needlessly", (t) => {
  const live = deployed(shop(), SAME["with the cluster's defaults"]);
  const next = plan(shop(SHOP.replace("replicas: 2", "replicas: 3")), live);
  const [{ wanted, changes }] = next.services as [(typeof next.services)[number]];
  const before = live.services[0]!.spec!;
  const sent = mergedSpec(before, wanted.spec, namingOf(live), false);
  t.is(sent.update, before.update);
  const parts: readonly (keyof TaskSpec)[] = ["resources", "restart", "logDriver", "placement"];
  for (const part of parts) t.is(sent.task![part], before.task![part], part);
  t.false(replacesTasks(changes));
});

test("without replicas in the file, the present number stays", (t) => {
  const live = deployed(shop());
  const text = SHOP.replace("replicas: 2, ", "");
  t.deepEqual(steps(plan(shop(text), live)), []);
  t.deepEqual(steps(plan(shop(SHOP), deployed(shop(text)))).slice(1), ["  replicas: 1 → 2"]);
});

test("a secret with another content is made under another name, and the task sees the same file", (t) => {
  const live = { ...deployed(shop()), currentSecrets: new Set<string>() };
  t.deepEqual(steps(plan(shop(), live)), [
    "create secret shop_key.2",
    "update service shop_web",
    "  secret key: shop_key → shop_key.2",
  ]);
});

test("a config with changed content gets a new version, and can return to the first one", (t) => {
  const live = deployed(shop());
  const next = plan(shop(SHOP, { "/site.conf": "second" }), live);
  t.deepEqual(steps(next).slice(0, 1), ["create config shop_site.2"]);
  const { spec } = next.payloads.find(({ name }) => name === "shop_site.2")!;
  const second = { ...live.configs[0]!, id: "id-2", spec: spec as (typeof live.configs)[0]["spec"] };
  const both = { ...live, configs: [...live.configs, second] };
  t.deepEqual(steps(plan(shop(), both)), [], "the first one is there, and in use");
  const third = plan(shop(SHOP, { "/site.conf": "third" }), both);
  t.deepEqual(steps(third).slice(0, 1), ["create config shop_site.3"]);
});

test("a service that refers to a secret that is gone is updated", (t) => {
  const live = deployed(shop());
  const renewed = live.secrets.map((one) => ({ ...one, id: "id-new" }));
  const after = steps(plan(shop(), { ...live, secrets: renewed, currentSecrets: new Set(["id-new"]) }));
  t.deepEqual(after, ["update service shop_web", "  secret key: shop_key (removed) → shop_key"]);
});

test("drift in a network's options is reported, and not applied", (t) => {
  const { drift, ...rest } = plan(shop(SHOP.replace("back: {}", "back: { internal: true }")), deployed(shop()));
  t.deepEqual(drift, [{ network: "shop_back", option: "internal", inCluster: "false", inFile: "true" }]);
  t.deepEqual(steps({ drift, ...rest }), []);
});

test("the encryption of a network is compared by what its options mean", (t) => {
  const withOptions = (options: string) => shop(SHOP.replace("back: {}", `back: { driver_opts: { ${options} } }`));
  const live = deployed(withOptions("encrypted:"));
  t.deepEqual(plan(withOptions('encrypted: "true"'), live).drift, []);
  t.deepEqual(plan(withOptions("encryption: ipsec"), live).drift, []);
  t.deepEqual(plan(withOptions("encrypted: false"), live).drift, [
    { network: "shop_back", option: "encryption", inCluster: "ipsec", inFile: "none" },
  ]);
});

test("the encryption that a network has from the cluster's default is drift only if the file asks for another", (t) => {
  const before = deployed(shop());
  const networks = before.networks.map((one) => ({ ...one, spec: withDefaultEncryption(one.spec!, "wireguard") }));
  const inFile = (options: string) =>
    plan(shop(SHOP.replace("back: {}", `back: { driver_opts: { ${options} } }`)), { ...before, networks }).drift.map(
      (one) => one.inFile,
    );
  const all = ["", "encrypted:", "encryption: wireguard", "encryption: ipsec", "encryption: none"];
  t.deepEqual(all.map(inFile), [[], [], [], ["ipsec"], ["none"]]);
});

test("objects that were removed from the file are orphans; versions of those in it are not", (t) => {
  const live = deployed(shop());
  const [secret] = live.secrets;
  const labels = { ...secret!.spec!.annotations!.labels, "tswarm.stack.version-of": "shop_key" };
  const annotations = { name: "shop_key.2", labels, indices: [] };
  const second = { ...secret!, id: "id-2", spec: { ...secret!.spec!, annotations } };
  const { orphans: extras } = plan(shop("services: { web: { image: a } }\nsecrets: { key: { file: key.txt } }"), {
    ...live,
    secrets: [secret!, second],
  });
  t.deepEqual(
    extras.map(({ kind, name }) => `${kind} ${name}`),
    ["service shop_db", "config shop_site", "network shop_back"],
  );
});

test("services start after those that they depend on, and a circle is refused", (t) => {
  const order = (...lines: readonly string[]) =>
    plan(shop(`services:\n${lines.map((line) => `  ${line}\n`).join("")}`), EMPTY).services.map(
      ({ wanted }) => wanted.name,
    );
  const after = (name: string, first: string) => `${name}: { image: a, depends_on: [${first}] }`;
  t.deepEqual(order(after("a", "b"), after("b", "c"), "c: { image: a }"), ["c", "b", "a"]);
  t.throws(() => order(after("a", "b"), after("b", "a")), { message: /dependency cycle: a → b → a$/ });
});

test("a service that others wait to complete is not restarted", (t) => {
  const text = (policy: string) => `
services:
  migrate: { image: a, deploy: { ${policy} } }
  web: { image: a, depends_on: { migrate: { condition: service_completed_successfully } } }`;
  const [migrate] = plan(shop(text("")), EMPTY).services;
  t.is(migrate?.wanted.spec.task?.restart?.condition, 0);
  const any = text("restart_policy: { condition: any }");
  t.throws(() => plan(shop(any), EMPTY), { message: /^web waits for migrate to complete, which never happens/ });
});

test("all conflicts are reported before the first change", (t) => {
  const stack = shop(
    SHOP.replace("{ back: {} }", "{ back: { external: true, name: proxy } }").replace(
      "{ file: key.txt }",
      "{ external: true }",
    ),
  );
  t.throws(() => checkConflicts(stack, EMPTY), {
    message:
      'nothing was changed: the external network proxy does not exist; to create it, run "tsctl network create proxy"; ' +
      'the external secret key does not exist; to create it, run "tsctl secret create key FILE"',
  });
  const live = deployed(shop());
  const other = live.services.map((one) => ({
    ...one,
    spec: { ...one.spec!, annotations: { name: "shop_web", labels: {}, indices: [] } },
  }));
  t.throws(() => checkConflicts(shop(), { ...EMPTY, services: other }), {
    message: /the service shop_web already exists and does not belong to a stack; give the stack another name$/,
  });
  t.throws(() => checkConflicts(shop(SHOP.replace("replicas: 2", "mode: global")), live), {
    message: /the service shop_web is replicated and cannot become global; to remove the service first/,
  });
  t.notThrows(() => checkConflicts(shop(), live));
});
