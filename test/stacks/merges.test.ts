/** Tests what happens where files meet. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are variables of Compose files
import test from "ava";
import { fieldsOf, type ObjectNaming, PARTS } from "../../src/rollout/plan/service-fields.js";
import type { Stack } from "../../src/rollout/stack.js";
import { loadFiles, type TestFiles } from "./load-text.js";

const AS_WRITTEN: ObjectNaming = { network: (name) => name, payload: (_, name) => name };
const OTHERS: TestFiles = { "a.env": "A=a", "b.env": "A=b", "sub/.env": "U=sub" };
const web = (keys: string) => `services: { web: { ${keys} } }`;
const first = (keys: string) => web(`image: a, ${keys}`);

/** Loads `a` and `b`, as far as they exist. */
function load(files: TestFiles, meaning: "compose" | "swarm" = "compose"): Stack {
  const request = { files: ["a", "b"].filter((name) => name in files), readsBuilds: true };
  return loadFiles({ ...files, ...OTHERS }, meaning === "compose" ? { ...request, meaning } : request);
}

function contentOf({ services, networks }: Stack): unknown {
  const each = services.map(({ name, spec, dependsOn, build }) => {
    const fields = PARTS.flatMap((part) => [...fieldsOf(part, spec, AS_WRITTEN)]);
    return [name, { ...Object.fromEntries(fields), dependsOn, build }];
  });
  return [Object.fromEntries(each), networks];
}

interface Case {
  readonly files: TestFiles;
  /** The single file that means the same. */
  readonly same: string;
  readonly isOfSwarmToo?: true;
}

const CASES: Readonly<Record<string, Case>> = {
  "an override with only comments": {
    files: { a: first(""), b: "---\n# none\n" },
    same: first(""),
    isOfSwarmToo: true,
  },
  "an empty included file": { files: { a: `include: [c]\n${first("")}`, c: "" }, same: first("") },
  "two included files with one external network": {
    files: {
      a: "include: [c, d]",
      c: `networks: { n: { external: true } }\n${first("networks: [n]")}`,
      d: "networks: { n: { external: true } }",
    },
    same: `networks: { n: { external: true } }\n${first("networks: [n]")}`,
    isOfSwarmToo: true,
  },
  "a file over an included service": {
    files: {
      a: `include: [sub/c]\n${web("user: b, dns: !reset [], build: { target: t }")}`,
      "sub/c": first("user: a, dns: 10.0.0.1, hostname: $U, build: {}"),
    },
    same: first("user: b, hostname: sub, build: { context: sub, target: t }"),
  },
  "a service that extends an included one": {
    files: {
      a: `include: [c]\n${web("extends: base, profiles: !reset []")}`,
      c: "services: { base: { image: a, profiles: [p] } }",
    },
    same: first(""),
  },
  "a file that is included twice": {
    files: { a: "include: [sub/c, d]", d: "include: [sub/c]", "sub/c": first("group_add: [$U]") },
    same: first("group_add: [sub]"),
  },
  "a later mode of a port": {
    files: { a: first("ports: ['81:80']"), b: web("ports: [{ target: 80, published: 81, mode: host }]") },
    same: first("ports: [{ target: 80, published: 81, mode: host }]"),
  },
  "the long forms that docker compose config writes": {
    files: { a: first("ports: ['81-82:80'], extra_hosts: ['x=10.0.0.1,10.0.0.2']") },
    same: first("ports: [{ target: 80, published: 81-82 }], extra_hosts: { x: [10.0.0.1, 10.0.0.2] }"),
  },
  "a later subnet": {
    files: {
      a: `networks: { default: { ipam: { config: [{ subnet: 10.1.0.0/24 }] } } }\n${first("")}`,
      b: "networks: { default: { ipam: { config: [{ subnet: 10.2.0.0/24 }] } } }",
    },
    same: `networks: { default: { ipam: { config: [{ subnet: 10.2.0.0/24 }] } } }\n${first("")}`,
  },
  "the same hosts in two forms": {
    files: { a: first("extra_hosts: ['x:10.0.0.1']"), b: web("extra_hosts: { x: 10.0.0.1 }") },
    same: first("extra_hosts: ['x:10.0.0.1']"),
    isOfSwarmToo: true,
  },
  "other hosts in two forms": {
    files: { a: first("extra_hosts: ['x:10.0.0.1']"), b: web("extra_hosts: { y: 10.0.0.2 }") },
    same: first("extra_hosts: { x: 10.0.0.1, y: 10.0.0.2 }"),
    isOfSwarmToo: true,
  },
  "a key without a value": {
    files: {
      a: first("user: app, command: run, environment: { A: a }"),
      b: web("user: , command: , environment: { A: }"),
    },
    same: first("user: app, environment: [A]"),
    isOfSwarmToo: true,
  },
  "a driver over logging options": {
    files: { a: first("logging: { options: { tag: t } }"), b: web("logging: { driver: local }") },
    same: first("logging: { driver: local, options: { tag: t } }"),
    isOfSwarmToo: true,
  },
  "a second document": {
    files: { a: `${first("")}\n---\n${web("volumes: ['/srv:/data']")}` },
    same: first("volumes: ['/srv:/data']"),
  },
  "a second document with another volume": {
    files: { a: `volumes: { x: , y: }\n${first("volumes: ['x:/data']")}\n---\n${web("volumes: ['y:/data']")}` },
    same: `volumes: { y: }\n${first("volumes: ['y:/data']")}`,
  },
  "an env_file that is listed again": {
    files: { a: first("env_file: [a.env, b.env]"), b: web("env_file: a.env") },
    same: first("environment: [A=b]"),
  },
  "a tag in the base of a service": {
    files: { a: first("user: app"), b: web("extends: { file: c, service: web }"), c: web("user: !reset null") },
    same: first("user: app"),
  },
  "a base with the variables of an included project": {
    files: {
      a: "include: [d, sub/c]",
      d: "services: { off: { extends: { file: e, service: web }, profiles: [p] } }",
      "sub/c": web("extends: { file: ../e, service: web }"),
      e: first("user: '${U:-none}'"),
    },
    same: first("user: sub"),
  },
  "a build without a context in another folder": {
    files: { a: web("extends: { file: sub/c, service: web }"), "sub/c": first("build: { target: t }") },
    same: first("build: { target: t }"),
  },
};

for (const [title, { files, same, isOfSwarmToo }] of Object.entries(CASES)) {
  test(title, (t) => {
    for (const meaning of isOfSwarmToo ? (["compose", "swarm"] as const) : (["compose"] as const)) {
      const stack = load(files, meaning);
      t.deepEqual(contentOf(stack), contentOf(load({ a: same }, meaning)), meaning);
    }
  });
}

test("only a service of another file makes an optional dependency required by its silence", (t) => {
  const a = first("depends_on: { db: { condition: service_healthy, required: false } } }, db: { image: a");
  const silent = web("depends_on: { db: { condition: service_started } }");
  const isOptional = (b: string) => load({ a, b, c: silent }).services[0]!.dependsOn[0]!.isOptional;
  t.deepEqual([silent, web("extends: { file: c, service: web }")].map(isOptional), [true, false]);
});

test("a name alone in depends_on replaces an earlier condition", (t) => {
  const a = "services: { web: { image: a, depends_on: { db: { condition: service_healthy } } }, db: { image: a } }";
  t.is(load({ a, b: web("depends_on: [db]") }).services[0]!.dependsOn[0]!.condition, "started");
});

test("the tmpfs options that a mount cannot hold get a warning", (t) => {
  const stack = load({ a: first("tmpfs: '/run:defaults,noatime,nr_inodes=1k,size=10%,mode=01777'") });
  t.deepEqual(contentOf(stack), contentOf(load({ a: first("tmpfs: '/run:mode=1777'") })));
  t.regex(
    stack.warnings.join(),
    /: the tmpfs option noatime \(in web\), .* nr_inodes=1k \(in web\), .* size=10% \(in web\)$/,
  );
});

test("files that each include the next one twice are refused", (t) => {
  const chain = Array.from({ length: 15 }, (_, at) => [`f${at}`, `include: [f${at + 1}, f${at + 1}]`]);
  t.throws(() => load({ a: "include: [f0]", ...Object.fromEntries(chain), f15: first("") }), {
    message: /more than 1000 files are included/,
  });
});
