import test from "ava";
import { ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { groupWarnings, lacksBudget, type ReplacedService } from "../../src/operations/warnings/member-warnings.js";

interface Settings {
  readonly image?: string;
  readonly env?: string;
  /** Empty for none. */
  readonly volume?: string;
  readonly replicas?: number;
  readonly labels?: Record<string, string>;
  readonly after?: string;
}

function service(name: string, settings: Settings = {}): ReplacedService {
  const { image = "postgres:16", env, volume = name, replicas = 1, labels, after } = settings;
  const mounts = volume === "" ? [] : [{ type: MountType.VOLUME, source: volume, target: "/data" }];
  const spec = ServiceSpec.fromPartial({
    annotations: { name: `shop_${name}`, labels },
    mode: { $case: "replicated", value: { replicas } },
    task: { runtime: { $case: "container", value: { image, env: env ? [env] : [], mounts } } },
  });
  return { name, spec, after: after ? [after] : [] };
}

const OWN = "data-{{.Task.Slot}}";

for (const [what, settings, expected] of [
  ["with volumes of their own", { volume: OWN }, true],
  ["with a budget", { volume: OWN, labels: { "tswarm.max-unavailable": "2" } }, false],
  ["in a group", { volume: OWN, labels: { "tswarm.group": "db" } }, false],
  ["with a copy on each node", { volume: OWN, labels: { "tswarm.volume.scope": "per-node" } }, false],
  ["with one volume", { volume: "data" }, false],
  ["without volumes", { volume: "" }, false],
  ["of which there is one", { volume: OWN, replicas: 1 }, false],
] as const) {
  test(`replicas ${what} ${expected ? "lack a" : "need no"} budget`, (t) => {
    t.is(lacksBudget(service("db", { replicas: 3, ...settings }).spec), expected);
  });
}

const numbered = (settings: (number: number) => Settings = () => ({})) =>
  [1, 2, 3].map((number) => service(`pg${number}`, settings(number)));

const CASES: readonly (readonly [string, readonly ReplacedService[], string | undefined])[] = [
  ["numbered services", [...numbered(), service("wiki")], "shop_pg1, shop_pg2, shop_pg3"],
  ["members with different tags", numbered((at) => ({ image: `postgres:${at}` })), "shop_pg1, shop_pg2, shop_pg3"],
  ["a primary and its replica", [service("main"), service("copy", { env: "FROM=main:5432" })], "shop_copy, shop_main"],
  ["members that wait for the first", numbered((at) => (at > 1 ? { after: "pg1" } : {})), "shop_pg2, shop_pg3"],
  ["members that wait for each other", numbered((at) => ({ after: `pg${at - 1}` })), undefined],
  ["the members of a group", numbered(() => ({ labels: { "tswarm.group": "pg" } })), undefined],
  ["stateless services", numbered(() => ({ volume: "" })), undefined],
  ["different images", numbered((at) => ({ image: `db${at}` })), undefined],
  ["unrelated databases", ["orders", "users", "wiki"].map((name) => service(name, { env: `DB=${name}` })), undefined],
  ["two numbered databases", numbered().slice(1), undefined],
  ["databases with the usual user", [service("postgres"), service("wiki", { env: "USER=postgres" })], undefined],
];

for (const [what, services, names] of CASES) {
  test(`a deployment ${names ? "warns" : "does not warn"} of ${what}`, (t) => {
    const remedy =
      "if these services are members of one replicated database, that database may lose its quorum; to stop only one service at a time, give all of them the same label tswarm.group=NAME under deploy.labels";
    t.deepEqual(groupWarnings(services), names ? [`the deployment stops ${names} together; ${remedy}`] : []);
  });
}
