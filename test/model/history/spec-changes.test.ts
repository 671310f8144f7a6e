import test from "ava";
import { type ContainerSpec, ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { ProcessSpec } from "../../../src/api/generated/tswarm/v1/process.js";
import { authorText, decodeAuthor, encodeAuthor } from "../../../src/model/history/author.js";
import { specChanges } from "../../../src/model/history/spec-changes.js";
import { withRecords } from "../../../src/model/images/service-images.js";
import { processRuntime } from "../../../src/model/workload.js";

type PartialSpec = Parameters<typeof ServiceSpec.fromPartial>[0];
type PartialContainer = Parameters<typeof ContainerSpec.fromPartial>[0];

const spec = (container: PartialContainer = {}, more: PartialSpec = {}) =>
  ServiceSpec.fromPartial({
    mode: { $case: "replicated", value: { replicas: 2 } },
    ...more,
    task: { runtime: { $case: "container", value: { image: "web:1", ...container } }, ...more.task },
  });
const labelled = (labels: Record<string, string>) => spec({}, { annotations: { labels } });
const volume = (o: string) =>
  spec({ mounts: [{ type: 1, source: "data", target: "/d", volumeOptions: { driverConfig: { options: { o } } } }] });
const process = (env: readonly string[], ...command: readonly string[]) =>
  spec({}, { task: { runtime: processRuntime(ProcessSpec.fromPartial({ command, env })) } });
const pinned = (digit: string) =>
  withRecords(labelled({}), new Map([["web:1", { image: `web:1@sha256:${digit.repeat(64)}`, ids: [] }]]));

const CASES: readonly (readonly [string, ServiceSpec, ServiceSpec, readonly string[]])[] = [
  ["nothing", spec({ env: ["A=1", "B=2"] }), spec({ env: ["B=2", "A=1"] }), []],
  ["the image", spec(), spec({ image: "web:2" }), ["image: web:1 > web:2"]],
  [
    "the digest of a tag",
    pinned("a"),
    pinned("b"),
    ["image: web:1 (digest sha256:aaaaaaaaaaaa) > web:1 (digest sha256:bbbbbbbbbbbb)"],
  ],
  ["no replicas", spec(), spec({}, { mode: { $case: "replicated", value: { replicas: 0 } } }), ["replicas: 2 > 0"]],
  ["arguments", spec({ args: ["a", "b"] }), spec({ args: ["a b"] }), ["args"]],
  ["variables", spec({ env: ["A=1", "B=2"] }), spec({ env: ["A=3", "C="] }), ["env A", "env C", "env B"]],
  ["a process", process(["A=1"], "sleep", "1"), process(["A=2"], "true"), ["command", "env A"]],
  ["a volume's options", volume("password=1"), volume("password=2"), ["mount /d volume-opt o"]],
  [
    "a log option",
    spec(),
    spec({}, { task: { logDriver: { options: { "splunk-token": "t" } } } }),
    ["log-opt splunk-token"],
  ],
  ["credentials", spec(), spec({ pullOptions: { registryAuth: "e30=" } }), ["registry-auth"]],
  [
    "a dump command",
    spec(),
    labelled({ "tswarm.backup.dump": "mysqldump -pswordfish shop" }),
    ["label tswarm.backup.dump"],
  ],
  [
    "the password of a URL",
    labelled({ url: "redis://:swordfish@cache:6379 http://a:80/b@c" }),
    labelled({ url: "postgres://shop:p@ss@db/shop" }),
    ["label url: redis://:(hidden)@cache:6379 http://a:80/b@c > postgres://shop:(hidden)@db/shop"],
  ],
  ["pre-start steps", spec(), labelled({ "tswarm.pre-start": '[{"environment":{"A":"1"}}]' }), ["pre-start"]],
  [
    "labels",
    labelled({ tier: "a" }),
    labelled({ "traefik.http.middlewares.m.basicauth.users": "u:h" }),
    ["label traefik.http.middlewares.m.basicauth.users", "label tier: a > "],
  ],
  [
    "a port and a network",
    spec(),
    spec(
      {},
      { endpoint: { ports: [{ publishedPort: 8080, targetPort: 80 }] }, task: { networks: [{ target: "n1" }] } },
    ),
    ["network name of n1:  > attached", "publish:  > 8080:80/tcp"],
  ],
  [
    "limits",
    spec(),
    spec({}, { task: { resources: { limits: { nanoCpus: 5e8, memoryBytes: 2 ** 26 } } } }),
    ["limit-cpu:  > 0.5", "limit-memory:  > 64 MiB"],
  ],
  [
    "a secret that was created again",
    spec({ secrets: [{ secretId: "s1", secretName: "key" }] }),
    spec({ secrets: [{ secretId: "s2", secretName: "key" }] }),
    ["secret key: source=key,id=s1 > source=key,id=s2"],
  ],
];

for (const [title, before, after, expected] of CASES) {
  test(`changes of a specification: ${title}`, (t) => {
    const changes = specChanges(before, after, (id) => `name of ${id}`);
    t.deepEqual(
      changes.map((one) =>
        one.hidden ? one.field + one.before + one.after : `${one.field}: ${one.before} > ${one.after}`,
      ),
      expected,
    );
  });
}

test("every field of a container is compared", (t) => {
  const duration = { seconds: 1 };
  const all: Required<PartialContainer> = {
    image: "x",
    labels: { a: "b" },
    command: ["x"],
    args: ["x"],
    hostname: "x",
    env: ["A"],
    dir: "x",
    user: "x",
    groups: ["x"],
    privileges: { noNewPrivileges: true },
    init: false,
    tty: true,
    openStdin: true,
    readOnly: true,
    stopSignal: "x",
    mounts: [{}],
    stopGracePeriod: duration,
    pullOptions: {},
    secrets: [{}],
    configs: [{}],
    hosts: ["x"],
    dnsConfig: { search: ["x"] },
    healthcheck: { timeout: duration },
    isolation: 1,
    pidsLimit: 1,
    sysctls: { a: "b" },
    capabilityAdd: ["x"],
    capabilityDrop: ["x"],
    ulimits: [{}],
    oomScoreAdj: 1,
  };
  const missed = Object.entries(all).filter(([key, value]) => specChanges(spec(), spec({ [key]: value })).length !== 1);
  t.deepEqual(missed, []);
});

test("an author's name survives a header, without its control characters", (t) => {
  t.deepEqual(decodeAuthor(encodeAuthor({ kind: "user", name: "Jürgen\n:x" })), { kind: "user", name: "Jürgen?:x" });
  for (const wrong of [undefined, "", "alice", "User:YQ", "user:a b"]) t.is(decodeAuthor(wrong), undefined);
  t.is(authorText({ kind: "user", name: "alice", node: "h1" }), "alice on h1");
  t.is(authorText({ kind: "token", name: "ops", node: "h1" }), "token ops");
  t.is(authorText({ kind: "user", name: "", node: "h1" }), "a client on h1");
});
