/** Tests what the keys of a file mean to `tsctl up`. differential.test.ts compares with Compose itself. */
import test from "ava";
import { RestartPolicy_RestartCondition as Restart } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { checkNetworkSpec } from "../../src/manager/control/validation/network-spec.js";
import { checkSecretSpec } from "../../src/manager/control/validation/payload.js";
import { NO_RESTART_LABEL } from "../../src/model/stacks/compose-meaning.js";
import { expandPayload } from "../../src/model/template/payload-template.js";
import { expandTask, SAMPLE_NODE, sampleTask } from "../../src/model/template/task-template.js";
import { containerOf } from "../../src/model/workload.js";
import type { Stack } from "../../src/rollout/stack.js";
import { loadFiles, type TestFiles } from "../stacks/load-text.js";

/** @param services the keys of each service beside its image, in flow style */
function load(services: Readonly<Record<string, string>>, rest = "", files: TestFiles = {}): Stack {
  const lines = Object.entries(services).map(([name, keys]) => `  ${name}: { image: nginx, ${keys} }`);
  const text = ["services:", ...lines, rest].join("\n");
  return loadFiles({ "compose.yaml": text, ...files }, { meaning: "compose", env: { SET: "set", HOME: "/home/me" } });
}

/** Returns the container of the first service, as a node starts it. */
const started = ({ services }: Stack) => containerOf(expandTask(sampleTask(services[0]!.spec), SAMPLE_NODE).spec)!;
const aliases = ({ services }: Stack) => services.map(({ spec }) => spec.task!.networks.flatMap((one) => one.aliases));

test("a service has the names of its container and of links to it, which also order the start", (t) => {
  const stack = load({ web: "links: ['db:sql'], expose: [80], platform: ''", db: "container_name: my.db" });
  t.deepEqual(aliases(stack), [
    ["web", "shop-web-1"],
    ["db", "my.db", "sql", "db-1", "shop-db-1"],
  ]);
  t.like(stack.services[0]!.dependsOn, [{ service: "db", condition: "started" }]);
  t.deepEqual([stack.warnings, stack.obstacles], [[], []]);
});

test("names that a cluster refuses are changed, and still resolve as they are written", (t) => {
  const stack = load({ "a.b": "networks: [meet.example], container_name: c" }, "networks: { meet.example: }");
  t.is(stack.services[0]!.spec.annotations?.name, "shop_a-b");
  t.is(stack.networks[0]!.annotations?.name, "shop_meet-example");
  const names = ["a.b", "a-b", "c"];
  t.deepEqual(aliases(stack), [[...names, ...names.map((name) => `${name}.shop_meet.example`)]]);
  const long = load({ [`${"x".repeat(70)}1`]: "", [`${"x".repeat(70)}2`]: "", end_: "" });
  for (const { spec } of long.services) t.regex(spec.annotations!.name, /^shop_\w{1,51}-[\da-f]{6}$/);
  t.throws(() => load({ "a.b": "", "a-b": "" }), { message: /a\.b and a-b count as the same name in a cluster/ });
  t.throws(() => load({ a: "networks: [a.b, a-b]" }, "networks: { a.b: , a-b: }"), {
    message: /count as the same name/,
  });
});

test("a bridge becomes an overlay that the managers accept", (t) => {
  const { networks, warnings } = load(
    { web: "" },
    `networks:
  default:
    driver: bridge
    driver_opts: { com.docker.network.bridge.name: br0, com.docker.network.driver.mtu: 1500, encrypted: "" }
    enable_ipv6: false
    ipam: { config: [{ subnet: 172.22.1.0/24 }, { subnet: "fd00:1::/64" }] }`,
  );
  checkNetworkSpec(networks[0]!);
  t.deepEqual(networks[0]!.driverConfig, { name: "overlay", options: { encrypted: "" } });
  t.regex(warnings.join(), /no effect.*bridge\.name.*mtu/);
});

test("a service with only internal networks publishes no port", (t) => {
  const services = { db: "ports: ['1:1'], networks: [back]", web: "ports: ['2:2'], networks: [back, default]" };
  const stack = load(services, "networks: { back: { internal: true } }");
  t.deepEqual(
    stack.services.map(({ spec }) => spec.endpoint?.ports.length),
    [0, 1],
  );
});

test("without restart only a crash is repaired, and not that of a service whose result others await", (t) => {
  const waits = "restart: always, depends_on: { c: &done { condition: service_completed_successfully }, d: *done }";
  const { services, warnings } = load({ a: "", b: "restart: 'no'", c: "", d: "restart: on-failure", e: waits });
  t.deepEqual(
    services.map(({ spec }) => Restart[spec.task!.restart!.condition]),
    ["ON_FAILURE", "ON_FAILURE", "NONE", "ON_FAILURE", "ANY"],
  );
  t.deepEqual(
    services.flatMap(({ name, spec }) => (NO_RESTART_LABEL in spec.annotations!.labels ? name : [])),
    ["b"],
  );
  t.deepEqual(warnings, []);
});

test("values reach the container as with Compose", (t) => {
  for (const [written, value] of [
    ["'{{ title }} {{{.Task.Slot}}}'", "{{ title }} {{{.Task.Slot}}}"],
    ["012345", "5349"],
    ["'012345'", "012345"],
    ["1.10", "1.1"],
    ["True", "true"],
    [`'\${SET:-{"a":1}}'`, "set"],
    [`'\${NONE:-a$NONE}'`, "a"],
  ]) {
    t.deepEqual(started(load({ web: `environment: { A: ${written} }` })).env, [`A=${value}`]);
  }
});

test("an env_file has variables, comments and quotes", (t) => {
  const files = { "/home/me/a.env": "A=$SET-$OWN # note\nB: 'it\\'s $SET'\nSET\n", "b.env": 'C="\\$A\\t$A"\nD=#1' };
  const keys = "env_file: [~/a.env, b.env], environment: [OWN=own]";
  t.deepEqual(started(load({ web: keys }, "", files)).env, [
    "A=set-own",
    "B=it's $SET",
    "C=$A\tset-own",
    "D=#1",
    "OWN=own",
    "SET=set",
  ]);
  t.throws(() => load({ web: "" }, "", { ".env": "\nKEY='secret" }), {
    message: ".env:2: the value of KEY has an unclosed quote",
  });
});

test("an empty entrypoint removes the image's, and a command ends at an operator", (t) => {
  const stack = load({ web: `entrypoint: [], command: 'a "b\\.c;" && d'` });
  t.deepEqual([started(stack).command, started(stack).args], [[""], ["a", "b.c;"]]);
  t.regex(stack.warnings.join(), /&& and everything after it in the command are ignored/);
});

test("a secret may be empty, and only a used one needs its file", (t) => {
  const rest = "secrets: { empty: { file: empty }, other: { file: missing } }";
  const { secrets, services } = load({ web: "secrets: [empty]" }, rest, { empty: "" });
  t.is(secrets.length, 1);
  checkSecretSpec(secrets[0]!);
  const none = { secret: () => undefined, config: () => undefined };
  t.is(expandPayload(secrets[0]!, sampleTask(services[0]!.spec), SAMPLE_NODE, none).length, 0);
  t.throws(() => load({ web: "secrets: [other]" }, rest), { message: /cannot read missing/ });
});

test("volumes_from passes on volumes but no tmpfs, and a service's own mount wins", (t) => {
  const stack = load(
    {
      web: "volumes_from: ['app:ro'], volumes: ['b:/b']",
      app: "volumes_from: [data]",
      data: "volumes: ['a:/a', 'a:/b'], tmpfs: /t",
    },
    "volumes: { a: , b: }",
  );
  const mounts = started(stack).mounts.map(({ source, target, readonly }) => [source, target, readonly]);
  t.deepEqual(mounts, [
    ["shop_a", "/a", true],
    ["shop_b", "/b", false],
  ]);
  t.deepEqual(stack.services[0]!.mountOwners, { "/a": "data" });
});

test("a fixed address is an obstacle only when something relies on it", (t) => {
  const db = "networks: { default: { ipv4_address: 172.20.0.5 } }";
  t.deepEqual(load({ db, web: "environment: [DB=172.20.0.50]" }).obstacles, []);
  t.deepEqual(load({ db, web: "environment: ['DB=172.20.0.5:5432']" }).obstacles, [
    "compose.yaml:2: services.db.networks.default.ipv4_address: a task cannot have a fixed IP address, but web.environment contains 172.20.0.5; replace the address there with the name db",
  ]);
  t.regex(
    load({ db }, "networks: { default: { driver: macvlan } }").obstacles!.join(),
    /others on network default may rely on this one/,
  );
});

for (const kind of ["secrets", "configs"] as const) {
  test(`volumes_from passes on the ${kind} that Compose mounts from files, and a service's own wins`, (t) => {
    const web = `volumes_from: [db], ${kind}: [{ source: own, target: b }]`;
    const rest = `${kind}: { a: { file: f }, b: { file: f }, c: { environment: SET }, own: { file: f } }`;
    const { secrets, configs } = started(load({ web, db: `volumes: [/data], ${kind}: [a, b, c]` }, rest, { f: "x" }));
    const names = [...secrets.map((one) => one.secretName), ...configs.map((one) => one.configName)];
    t.deepEqual(names, ["shop_a", "shop_own"]);
  });
}

test("all that cannot work is collected", (t) => {
  const { obstacles } = load(
    {
      a: "network_mode: 'container:vpn', runtime: runsc, pid: 'service:b', volumes_from: ['container:old', b]",
      b: "ports: ['127.0.0.1:80:80'], links: ['a:c'], use_api_socket: true",
      c: "ports: ['127.0.0.2:80:80'], external_links: ['other:db'], volumes: ['./{{x}}:/x']",
    },
    "networks: { default: { driver: weave, driver_opts: { com.docker.network.bridge.host_binding_ipv4: 127.0.0.1 } } }",
  );
  t.deepEqual(obstacles!.map((line) => line.split(": ")[1]!.replace(/^\w+\./, "")).sort(), [
    "a.network_mode",
    "a.pid",
    "a.runtime",
    "a.volumes_from[0]",
    "a.volumes_from[1]",
    "b.links[0]",
    "b.use_api_socket",
    "c.external_links[0]",
    "c.ports[0]",
    "c.volumes[0]",
    "default.driver",
    "default.driver_opts.com.docker.network.bridge.host_binding_ipv4",
  ]);
});
