/**
 * Checks which folders may import from which, each rule with its reason. A layer may import from the layers and files that it lists and from itself. The
 * generated wire types are part of src/api.
 */
import test from "ava";
import { importsOf, projectFiles, sourceText } from "./sources.js";

interface Layer {
  readonly folder: string;
  readonly imports: readonly string[];
  readonly reason: string;
}

const KERNEL = ["native-bindings", "netns", "ipsec", "ipvs", "overlay", "wireguard"];
const BASE = ["src/async", "src/log", "src/api", "src/rpc", "src/http", "src/tar"];
const HOST = [...KERNEL, "src/host", "src/firewall"];
const STATE = ["src/security", "src/raft", "src/store"];
const OPERATIONS = [...BASE, "src/model", "src/operations"];
const CLIENTS = ["src/diagnosis", "src/rollout", "src/client", "src/stacks", "src/engine-api"];
/** The pure modules of the kernel's layers from which a network's MTU follows. */
const PACKET_SIZES = ["ipsec/overhead.ts", "overlay/ipv6.ts", "overlay/mtu.ts", "wireguard/wanted.ts"];

const LAYERS: readonly Layer[] = [
  { folder: "native-bindings", imports: [], reason: "system calls and codecs do not depend on what they are used for" },
  { folder: "netns", imports: ["native-bindings"], reason: "namespaces do not depend on what runs in them" },
  {
    folder: "ipvs",
    imports: ["native-bindings", "netns"],
    reason: "the load balancer works on any network, not only on the cluster's",
  },
  {
    folder: "ipsec",
    imports: ["native-bindings", "netns"],
    reason: "encryption between hosts works for any VXLAN tunnels, without a cluster",
  },
  {
    folder: "overlay",
    imports: ["native-bindings", "netns"],
    reason: "networks work without a load balancer and without a cluster",
  },
  {
    folder: "wireguard",
    imports: ["native-bindings", "netns"],
    reason: "a WireGuard device works without a cluster",
  },
  { folder: "src/async", imports: [], reason: "timers, queues and maps do not depend on what they hold" },
  { folder: "src/log", imports: [], reason: "every daemon writes the same log" },
  { folder: "src/tar", imports: [], reason: "packages, images, backups and copies share one reader and one writer" },
  { folder: "src/http", imports: ["src/async"], reason: "managers and clients call outside servers with one client" },
  { folder: "src/api", imports: [], reason: "every other layer uses the wire types" },
  { folder: "src/rpc", imports: ["src/api", "src/log"], reason: "all servers and clients use gRPC in the same way" },
  { folder: "src/security", imports: [...BASE], reason: "agent, manager and clients all use certificates" },
  {
    folder: "src/model",
    imports: [...BASE, ...PACKET_SIZES, "overlay/paired-ipv6.ts"],
    reason: "clients, managers and agents must read a specification in the same way",
  },
  {
    folder: "src/host",
    imports: [...KERNEL, "src/async"],
    reason: "the daemon and tsctl check hosts and format their help with the same code",
  },
  {
    folder: "src/raft",
    imports: [...BASE, "src/security"],
    reason: "the replicated log does not depend on its entries",
  },
  {
    folder: "src/store",
    imports: [...BASE, "src/model", "src/security", "src/raft"],
    reason: "the store does not depend on the controllers that use it",
  },
  {
    folder: "src/firewall",
    imports: [...KERNEL, ...BASE, "src/model"],
    reason: "agents, doctor and the migration judge the rules of a host with the same code",
  },
  {
    folder: "src/agent",
    imports: [...HOST, ...BASE, "src/model", "src/security"],
    reason: "agents and managers communicate by gRPC only: an agent knows only its own tasks",
  },
  {
    folder: "src/operations",
    imports: [...BASE, "src/model"],
    reason: "clients and the leader make the same calls, each over a connection of its own",
  },
  { folder: "src/diagnosis", imports: OPERATIONS, reason: "notifications send what tsctl and the dashboard show" },
  { folder: "src/rollout", imports: OPERATIONS, reason: "the leader rolls stacks out, and tsctl under an older one" },
  {
    folder: "src/manager",
    imports: [...KERNEL, ...OPERATIONS, ...STATE, "src/diagnosis", "src/rollout"],
    reason: "agents and managers communicate by gRPC only: they run on different hosts and may have different versions",
  },
  {
    folder: "src/client",
    imports: [...OPERATIONS, "src/host/at-end.ts", "src/host/temporary-folder.ts"],
    reason: "a cluster is reached in the same way, whatever is asked of it",
  },
  {
    folder: "src/packages",
    imports: ["src/async", "src/tar", "src/host", "src/operations/failure.ts"],
    reason: "tsctl and the scripts of a release make packages with the same code, and need no cluster for it",
  },
  {
    folder: "src/stacks",
    imports: [...OPERATIONS, "src/rollout"],
    reason: "Compose files are read and prepared without a command line",
  },
  {
    folder: "src/engine-api",
    imports: [...OPERATIONS, "src/client"],
    reason: "the Engine API translates requests into calls of the cluster's API, as tsctl does",
  },
  {
    folder: "src/dashboard",
    imports: [...OPERATIONS, "src/diagnosis", "src/rollout", "src/client"],
    reason: "the dashboard shows and changes the cluster through its API, as tsctl does",
  },
  {
    folder: "src/migrate",
    imports: [...HOST, ...OPERATIONS, ...STATE, "src/rollout", "src/client", "src/agent", "src/manager"],
    reason:
      "a move uses the API, the managers' validation, the agents' client of the engine, and compares as stacks do",
  },
  {
    folder: "src/cli",
    imports: [...HOST, ...OPERATIONS, ...STATE, ...CLIENTS, "src/dashboard", "src/migrate", "src/packages"],
    reason: "tsctl uses the API, except for commands that read the files of a stopped manager",
  },
  {
    folder: "src/daemon",
    imports: [
      ...KERNEL,
      "src/host",
      ...BASE,
      "src/model",
      ...STATE,
      "src/dashboard",
      "src/engine-api",
      "src/agent",
      "src/manager",
      "src/migrate",
    ],
    reason: "the daemon connects all other parts, and needs no client",
  },
];

const files = projectFiles().filter((path) => /\.tsx?$/.test(path));
const layerOf = (path: string) => LAYERS.find(({ folder }) => path.startsWith(`${folder}/`));

for (const layer of LAYERS) {
  test(`${layer.folder} imports only from below: ${layer.reason}`, (t) => {
    const own = files.filter((path) => path.startsWith(`${layer.folder}/`));
    t.true(own.length > 0);
    const wrong = own.flatMap((path) =>
      importsOf(path)
        .map((one) => one.target)
        .filter((target) => /\.tsx?$/.test(target) && !layer.imports.includes(target))
        .filter((target) => {
          const folder = layerOf(target)?.folder;
          return folder === undefined || (folder !== layer.folder && !layer.imports.includes(folder));
        })
        .map((target) => `${path} imports ${target}`),
    );
    t.deepEqual(wrong, []);
  });
}

test("no source is part of an import cycle", (t) => {
  const sources = new Set(files.filter((path) => layerOf(path)));
  /** The state of the depth-first search: "open" while a source's imports are followed. */
  const seen = new Map<string, "open" | "done">();
  const circles: string[] = [];
  const follow = (path: string, way: readonly string[]) => {
    if (seen.get(path) === "open") circles.push([...way.slice(way.indexOf(path)), path].join(" → "));
    if (seen.has(path)) return;
    seen.set(path, "open");
    for (const { target, isLazy } of importsOf(path))
      if (!isLazy && sources.has(target)) follow(target, [...way, path]);
    seen.set(path, "done");
  };
  for (const path of sources) follow(path, []);
  t.deepEqual(circles, []);
});

interface PackageRule {
  readonly name: string;
  readonly allowed: readonly string[];
  readonly reason: string;
}

const PACKAGES: readonly PackageRule[] = [
  {
    name: "koffi",
    allowed: ["native-bindings/"],
    reason: "all calls of libc are in one small folder, where they can be audited",
  },
  {
    name: "@grpc/grpc-js",
    allowed: ["src/", "test/", "scripts/", "bench/"],
    reason: "the layers for the kernel make no calls over the network",
  },
  {
    name: "commander",
    allowed: ["src/cli/", "src/daemon/", "src/host/wrapping-command.ts", "scripts/manual/", "test/cli/"],
    reason: "only programs with a command line parse options",
  },
  {
    name: "yaml",
    allowed: ["src/stacks/", "test/stacks/", "test/guides/add-keys.ts", "test/up/workflows.test.ts"],
    reason: "only stack files and the examples of pipelines are YAML",
  },
  { name: "smol-toml", allowed: ["src/stacks/traefik/"], reason: "only Traefik's files are TOML" },
  {
    name: "libsodium-wrappers",
    allowed: ["src/migrate/docker-state/", "test/migrate/docker-state/"],
    reason: "only Docker's files have secret boxes; all other cryptography is that of Node.js",
  },
  { name: "ip-address", allowed: ["src/model/"], reason: "IP addresses are parsed in one place" },
  {
    name: "execa",
    allowed: ["netns/", "src/", "test/", "scripts/", "bench/"],
    reason: "the bindings make system calls and start no programs",
  },
];

const NOTIFIER = "native-bindings/service-notifier.ts";

for (const { name, allowed, reason } of PACKAGES) {
  test(`${name} is imported by ${allowed.join(", ")} alone: ${reason}`, (t) => {
    const users = files.filter((path) =>
      importsOf(path).some((one) => one.target === name || one.target.startsWith(`${name}/`)),
    );
    t.deepEqual(
      users.filter((path) => !allowed.some((folder) => path.startsWith(folder))),
      [],
    );
  });
}

test("the manager and the model never reach libc: they run without rights on the host, and must not need a kernel", (t) => {
  const unprivileged = files.filter((path) => /^src\/(manager|model)\//.test(path));
  t.deepEqual(wayTo("native-bindings/libc.ts", unprivileged, NOTIFIER), []);
});

test("the manager loads the code that notifies systemd only when systemd has started it", (t) => {
  t.regex(
    sourceText("src/manager/main.ts"),
    /if \(!process\.env\.NOTIFY_SOCKET\) return[\s\S]*?await import\("[^"]+service-notifier\.js"\)/,
  );
  t.notRegex(sourceText("src/manager/main.ts"), /import \{[^}]*\} from "[^"]+service-notifier\.js"/);
});

test("Raft's core is pure: it uses no clock, disk or network, so that simulations test the code that runs in production", (t) => {
  const wrong = files
    .filter((path) => path.startsWith("src/raft/core/"))
    .flatMap((path) =>
      importsOf(path)
        .filter(
          ({ target, typeOnly }) =>
            target.startsWith("node:") || (!typeOnly && !/^src\/(raft\/core|api\/generated)\//.test(target)),
        )
        .map(({ target }) => `${path} imports ${target}`),
    );
  t.deepEqual(wrong, []);
});

test("only the code that assembles the agent knows the Docker runtime: all other code uses the contract", (t) => {
  const runtime = "src/agent/runtime/docker/";
  const wrong = files
    .filter((path) => layerOf(path) && ![runtime, "src/daemon/agent/"].some((one) => path.startsWith(one)))
    .filter((path) => importsOf(path).some(({ target }) => target.startsWith(runtime)));
  t.deepEqual(wrong, []);
});

test("product code imports neither tests nor scripts", (t) => {
  const wrong = files
    .filter((path) => layerOf(path))
    .flatMap((path) => importsOf(path).map((one) => ({ path, target: one.target })))
    .filter(({ target }) => /^(test|scripts|bench)\//.test(target))
    .map(({ path, target }) => `${path} imports ${target}`);
  t.deepEqual(wrong, []);
});

test("imports are found in every form", (t) => {
  const text = [
    'import { a } from "./a.js";',
    "import type {",
    "  B,",
    '} from "../b.js";',
    'export { c } from "./c.js";',
    'import "node:fs";',
    'const d = await import("./d.js");',
    'new Worker(new URL("./e.js", import.meta.url));',
    'const text = `coming from "nowhere"`;',
    'const said = "import of nothing";',
  ].join("\n");
  t.deepEqual(importsOf("x/y/z.ts", text), [
    { target: "x/y/a.ts", typeOnly: false, isLazy: false },
    { target: "x/b.ts", typeOnly: true, isLazy: false },
    { target: "x/y/c.ts", typeOnly: false, isLazy: false },
    { target: "node:fs", typeOnly: false, isLazy: false },
    { target: "x/y/d.ts", typeOnly: false, isLazy: true },
    { target: "x/y/e.ts", typeOnly: false, isLazy: false },
  ]);
});

/** The imports, from one of `from` on, that lead to `target` when the program runs; none when nothing does. */
function wayTo(target: string, from: readonly string[], without?: string): string[] {
  const cameFrom = new Map<string, string>(from.map((path) => [path, ""]));
  for (const path of cameFrom.keys()) {
    if (path === target) {
      const way: string[] = [];
      for (let at = path; at !== ""; at = cameFrom.get(at)!) way.unshift(at);
      return way;
    }
    if (!files.includes(path)) continue;
    for (const { target: next, typeOnly } of importsOf(path, sourceText(path))) {
      if (!typeOnly && next.endsWith(".ts") && next !== without && !cameFrom.has(next)) cameFrom.set(next, path);
    }
  }
  return [];
}
