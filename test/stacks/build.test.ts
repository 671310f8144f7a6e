/** Tests how `build` is read, which builds a stack needs, and which services run images of the cluster. */
import test from "ava";
import { Node, Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { ClusterImage } from "../../src/api/generated/tswarm/v1/cluster_images.js";
import { stepsOf } from "../../src/model/hooks/pre-start.js";
import { containerOf } from "../../src/model/workload.js";
import { planBuilds } from "../../src/stacks/deploy/build-plan.js";
import { chooseOwnImages, type OwnImageFacts } from "../../src/stacks/deploy/cluster-images.js";
import { mergedFile } from "../../src/stacks/merged-file.js";
import { FOLDER, loadFiles, loadText } from "./load-text.js";

const REQUEST = { readsBuilds: true, env: { HOME: "/home/me", SET: "1" } };
const SECRETS = "secrets: { file: { file: key }, variable: { environment: SET }, outside: { external: true } }";
const load = (services: string) => loadText(`services: { ${services} }`, REQUEST);
const loadBuild = (build: string) =>
  loadFiles({ "web.yaml": `services: { web: { build: ${build} } }\n${SECRETS}`, key: "k" }, REQUEST);

test("the keys of a build become the arguments of docker build", (t) => {
  for (const [build, expected] of [
    ["app", "/stack/app"],
    ["{}", "/stack"],
    ["{ context: ~/app, dockerfile: ../File }", "--file=/home/me/File /home/me/app"],
    ["{ context: 'https://a.test/r.git#v1', dockerfile: d/File }", "--file=d/File https://a.test/r.git#v1"],
    ["{ dockerfile_inline: FROM a }", "--file=- /stack"],
    ["{ args: { SET:, UNSET:, EMPTY: '' }, target: '' }", "--build-arg=SET=1 --build-arg=EMPTY= /stack"],
    ["{ cache_from: [a, b], no_cache: true, pull: false }", "--cache-from=a --cache-from=b --no-cache /stack"],
    ["{ ssh: [default, key=~/id] }", "--ssh=default --ssh=key=/home/me/id /stack"],
    ["{ extra_hosts: ['a=::1', 'b:192.0.2.1'] }", "--add-host=a:::1 --add-host=b:192.0.2.1 /stack"],
    [
      "{ additional_contexts: [a=x, 'b=docker-image://c'] }",
      "--build-context=a=/stack/x --build-context=b=docker-image://c /stack",
    ],
    [
      "{ secrets: [file, variable] }",
      "--secret=id=file,src=/stack/key --secret=id=variable,env=TSWARM_BUILD_SECRET_0 /stack",
    ],
  ] as const) {
    const { args, context } = loadBuild(build).services[0]!.build!;
    t.is([...args, context].join(" "), expected);
  }
});

test("what a build cannot do is refused or warned of, but only when it is asked for", (t) => {
  for (const [build, message] of [
    ["{ dockerfil: a }", /build.dockerfil: unknown key; did you mean dockerfile\?/],
    ["{ dockerfile: a, dockerfile_inline: b }", /cannot be combined with dockerfile/],
    ["{ secrets: [other] }", /secret other is not defined/],
    ["{ secrets: [outside] }", /cannot read secret outside from the cluster/],
    ["{ platforms: [amd64] }", /"amd64" is not a platform/],
    ["[a]", /build: must be a string/],
  ] as const) {
    t.throws(() => loadBuild(build), { message });
    t.notThrows(() => loadText(`services: { web: { image: a, build: ${build} } }`));
  }
  t.deepEqual(loadBuild("{ sbom: true, secrets: [{ source: file, uid: '1' }] }").warnings, [
    "these keys of the Compose file have no effect in a cluster: build.sbom (in web), build.secrets.uid (in web)",
  ]);
});

test("a secret that only builds use stays out of the cluster", (t) => {
  const services = "services: { web: { build: { secrets: [a, b] }, secrets: [b] } }";
  const { secrets } = loadText(`${services}\nsecrets: { a: { environment: UNSET }, b: { environment: SET } }`, {
    env: REQUEST.env,
  });
  t.deepEqual(
    secrets.map(({ annotations }) => annotations?.name),
    ["shop_b"],
  );
});

test("builds are merged, and keep the folders of their files", (t) => {
  const files: Record<string, string> = {
    "/stack/a.yaml": "include: [part/c.yaml]\nservices: { web: { build: app } }",
    "/stack/b.yaml": "services: { web: { build: { args: [A=1, B=1] } } }",
    "/stack/c.yaml": "services: { web: { build: { args: { B: 2 }, pull: true } } }",
    "/stack/part/c.yaml": "services: { x: { build: . }, y: { build: { additional_contexts: [a=b, 'c=service:x'] } } }",
  };
  const request = { ...REQUEST, files: ["a.yaml", "b.yaml", "c.yaml"], directory: FOLDER };
  const readFile = (path: string) => Buffer.from(files[path] ?? "");
  const merged = mergedFile({ ...request, readFile });
  t.deepEqual(merged, {
    services: {
      web: { build: { context: "app", args: { A: "1", B: "2" }, pull: true } },
      x: { build: "./part" },
      y: { build: { context: "./part", additional_contexts: ["a=./part/b", "c=service:x"] } },
    },
  });
  t.deepEqual(loadText(JSON.stringify(merged), REQUEST), loadFiles(files, request));
});

function node(hostname: string, architecture: string, availability = Availability.ACTIVE): Node {
  const description = { hostname, platform: { os: "linux", architecture }, engine: { engineVersion: "28" } };
  return Node.fromPartial({ description, spec: { availability } });
}

/** Returns the first service as the cluster would have it. */
function deployed(services: string, image: string, architecture = "amd64"): Service {
  const spec = structuredClone(load(services).services[0]!.spec);
  Object.assign(containerOf(spec.task)!, { image });
  Object.assign(spec.task!, { placement: { platforms: [{ os: "linux", architecture }] } });
  return Service.fromPartial({ spec });
}

const MIXED = [
  node("a", "x86_64"),
  node("b", "aarch64"),
  node("c", "aarch64"),
  node("d", "armv7l", Availability.DRAIN),
];
const on = (host: string) => `deploy: { placement: { constraints: [node.hostname==${host}] } }`;

test("a build is for the platform of the nodes that can run it", (t) => {
  for (const [services, platform, warnings] of [
    ["web: { build: . }", "linux/arm64", 1],
    ["web: { build: ., platform: linux/amd64 }", "linux/amd64", 0],
    ["web: { build: { platforms: [linux/amd64, linux/s390x] } }", "linux/amd64", 0],
    [`web: { build: ., ${on("a")} }`, "linux/amd64", 0],
    [`web: { build: ., ${on("d")} }`, "linux/arm/v7", 0],
    [`web: { build: ., ${on("later")} }`, "linux/arm64", 1],
    [`web: { build: ., image: app }, worker: { image: app, ${on("a")} }`, "linux/amd64", 0],
  ] as const) {
    const plan = planBuilds(load(services), MIXED, []);
    t.deepEqual([plan.builds[0]!.platform, plan.warnings.length], [platform, warnings], services);
  }
  const live = [deployed("web: { build: . }", "tswarm.internal/shop_web:latest")];
  t.is(planBuilds(load("web: { build: . }"), MIXED, live).builds[0]!.platform, "linux/amd64");
});

test("services share a build, and one that another uses comes first", (t) => {
  const stack = load(
    "a: { build: { additional_contexts: { p: 'service:c' } } }, b: { build: x }, c: { build: ./x, image: app }",
  );
  const { builds } = planBuilds(stack, MIXED.slice(0, 1), []);
  t.deepEqual(
    builds.map(({ services, tags, build }) => [services, tags, build.args]),
    [
      [["c", "b"], ["app:latest", "shop_b:latest"], []],
      [["a"], ["shop_a:latest"], ["--build-context=p=docker-image://app:latest"]],
    ],
  );
});

test("builds that cannot be made are refused", (t) => {
  for (const [services, message] of [
    ["a: { build: x, image: app }, b: { build: y, image: app }", /a and b build different images named app:latest/],
    ["a: { build: ., platform: linux/s390x }", /cannot be built for any node; .* is allowed for the service/],
    [`a: { build: ., image: app, ${on("a")} }, b: { image: app, ${on("b")} }`, /is allowed for all of a, b/],
    ["a: { build: { additional_contexts: { p: 'service:a' } } }", /cycle: a → a/],
    [
      "a: { build: { additional_contexts: { p: 'service:b' } } }, b: { image: b }",
      /names b, but the stack has no such service/,
    ],
    [`a: { build: ., image: "app@sha256:${"0".repeat(64)}" }`, /the built image cannot be named/],
  ] as const) {
    t.throws(() => planBuilds(load(services), MIXED, []), { message });
  }
});

const APP = "tswarm.internal/app:latest";
const WEB = "tswarm.internal/shop_web:latest";
const [OLD, NEW, BUILT] = ["1", "2", "3"].map((digit) => `sha256:${digit.repeat(64)}`);
const kept = [ClusterImage.fromPartial({ digest: NEW, names: [APP, WEB] })];
const limited = [{ ...kept[0]!, limitedNames: [APP, WEB] }];
const built = new Map([[APP, ClusterImage.fromPartial({ digest: BUILT })]]);
const NOTHING: OwnImageFacts = { live: [], kept: [], built: new Map(), resolve: "always" };

test("a service runs what was built, what it has, or what was pushed", (t) => {
  const named = "web: { image: app }";
  const alone = "web: { build: . }";
  const live = [deployed(named, `${APP}@${OLD}`)];
  const rows: readonly (readonly [string, Partial<OwnImageFacts>, string | undefined])[] = [
    [named, {}, undefined],
    [named, { kept }, `${APP}@${NEW}`],
    [named, { kept, resolve: "never" }, `${APP}@${NEW}`],
    [named, { kept, live }, `${APP}@${NEW}`],
    [named, { kept, live, resolve: "changed" }, `${APP}@${OLD}`],
    [named, { kept, live, built, resolve: "never" }, `${APP}@${BUILT}`],
    [named, { kept: limited }, undefined],
    [named, { kept: limited, live: [deployed(named, `app:latest@${OLD}`)] }, undefined],
    [named, { kept: limited, live }, `${APP}@${NEW}`],
    [`web: { image: "app@${OLD}" }`, { kept, built }, undefined],
    [alone, { kept }, `${WEB}@${NEW}`],
    [alone, { kept, live: [deployed(alone, `${WEB}@${OLD}`)] }, `${WEB}@${OLD}`],
  ];
  for (const [at, [services, facts, image]] of rows.entries()) {
    t.is(chooseOwnImages(load(services), { ...NOTHING, ...facts }).images.get("web")?.image, image, `row ${at}`);
  }
  t.throws(() => chooseOwnImages(load(alone), { ...NOTHING, kept: limited }), { message: /add --build$/ });
  t.deepEqual(chooseOwnImages(load("web: { build: ., image: app }"), NOTHING).warnings, [
    'the key "build:" of web is ignored; to build images, add --build',
  ]);
});

test("a pre-start step runs the image that was built under its name", (t) => {
  const stack = load("web: { image: other, pre_start: [{ image: app, command: a }, { image: db, command: b }] }");
  const { spec } = chooseOwnImages(stack, { ...NOTHING, built }).stack.services[0]!;
  t.deepEqual(
    stepsOf(spec).map(({ image }) => image),
    [`${APP}@${BUILT}`, "db"],
  );
});
