/** Parses the flags of `npm run engines`, and says which combinations and test files they stand for. */
import { existsSync, readdirSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { parseArgs } from "node:util";
import {
  type EngineChoice,
  hasStore,
  isCurrentEngine,
  isEngineFolder,
  RELEASES,
  STORES,
} from "../fabric/engine-choice.js";

const KERNELS = ["host", "debian"] as const;

export interface Combination extends EngineChoice {
  readonly kernel: (typeof KERNELS)[number];
}

export interface EnginesOptions {
  readonly combinations: readonly Combination[];
  /** The compiled test files, relative to the project. */
  readonly files: readonly string[];
  /** Further files for this machine's kernel: whole swarms are too large for an emulated machine. */
  readonly hostFiles: readonly string[];
  /** Further files for the combinations on Debian's kernel. */
  readonly debianFiles: readonly string[];
  /** Further files for the combinations that {@link hasCurrentEngine}. */
  readonly currentFiles: readonly string[];
  /** Patterns of test titles, as AVA takes them. */
  readonly titles: readonly string[];
}

export const USAGE = `usage: npm run engines -- [--engine E] [--store S] [--kernel K]
                          [--deployments] [--match TITLE] [FILE|FOLDER...]

  --engine E     bookworm (Docker 20.10), trixie (26.1), forky (28.5 or later), or the absolute path of a folder with bin/dockerd
  --store S      the image store: classic, or containerd (not on bookworm)
  --kernel K     host: this machine's; debian: Debian's own in QEMU, with
                 cgroup v2 and the systemd driver
  --deployments  also run test/deployments
  --match TITLE  run only the tests with this title; * stands for any text
  FILE, FOLDER   run these tests instead of the runtime, attachment and Engine
                 API suites, of test/interop on this machine's kernel, of
                 test/interop-kernel on Debian's, and of test/docker-tools on
                 forky

Without the first three flags, each engine runs with each of its stores on this
machine's kernel, and then forky with containerd on Debian's. They may be
repeated, and the kernel is "host" unless it is named.`;

/** The files and folders whose tests start engines, without those that take minutes of a whole cluster. */
const SUITES = [
  "test/fabric/engine.test.ts",
  "test/agent/runtime/compliance/docker.test.ts",
  "test/agent/runtime/docker",
  "test/agent/crash/containers.test.ts",
  "test/agent/volumes/engine-transfer.test.ts",
  "test/agent/volumes/engine-volumes.test.ts",
  "test/agent/mesh/engine-host.test.ts",
  "test/operations/image/look-up.test.ts",
  "test/engine-api/attached-containers.test.ts",
  "test/engine-api/docker-day.test.ts",
  "test/engine-api/server/live.test.ts",
  "test/stacks/deploy/containers.test.ts",
];
const DEPLOYMENTS = "test/deployments";
/** The tests beside Docker's own Swarm mode. */
const INTEROP = "test/interop";
/** Those that need Docker's load balancer or its encryption, and so IPVS and ESP. */
const INTEROP_KERNEL = "test/interop-kernel";
/** The tests with current clients, some of which need a current engine. */
export const DOCKER_TOOLS = "test/docker-tools";
/** It has the defaults of a current installation of Docker. */
const ON_DEBIAN: Combination = { release: "forky", store: "containerd", kernel: "debian" };

/** @returns undefined for --help @throws Error with one line for wrong flags */
export function parseOptions(args: readonly string[], project: string): EnginesOptions | undefined {
  const list = { type: "string", multiple: true } as const;
  const flag = { type: "boolean" } as const;
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: { engine: list, store: list, kernel: list, match: list, deployments: flag, help: { ...flag, short: "h" } },
  });
  if (values.help) return undefined;
  const stores = chosen("store", values.store, STORES) ?? STORES;
  const folders = values.engine?.filter(isEngineFolder) ?? [];
  const releases = chosen("engine", values.engine, [...RELEASES, ...folders]) ?? RELEASES;
  const combinations = (chosen("kernel", values.kernel, KERNELS) ?? ["host" as const])
    .flatMap((kernel) => releases.flatMap((release) => stores.map((store) => ({ release, store, kernel }))))
    .filter(hasStore);
  if (combinations.length === 0) throw new Error("the engine of bookworm has no containerd image store");
  const paths = [...(positionals.length > 0 ? positionals : SUITES), ...(values.deployments ? [DEPLOYMENTS] : [])];
  return {
    combinations: values.engine || values.store || values.kernel ? combinations : [...combinations, ON_DEBIAN],
    files: [...new Set(paths.flatMap((path) => testFiles(path, project)))],
    hostFiles: positionals.length > 0 ? [] : testFiles(INTEROP, project),
    debianFiles: positionals.length > 0 ? [] : testFiles(INTEROP_KERNEL, project),
    currentFiles: positionals.length > 0 ? [] : testFiles(DOCKER_TOOLS, project),
    titles: values.match ?? [],
  };
}

/** Returns the test files that run on a combination. */
export function filesOf(combination: Combination, options: EnginesOptions): readonly string[] {
  return [
    ...options.files,
    ...(combination.kernel === "host" ? options.hostFiles : options.debianFiles),
    ...(hasCurrentEngine(combination) ? options.currentFiles : []),
  ];
}

/** Debian's kernel is left out: the clients are too large for an emulated machine. */
function hasCurrentEngine({ release, kernel }: Combination): boolean {
  return isCurrentEngine(release) && kernel === "host";
}

function chosen<Value extends string>(
  flag: string,
  given: readonly string[] | undefined,
  values: readonly Value[],
): readonly Value[] | undefined {
  const wrong = given?.find((text) => !values.some((value) => value === text));
  if (wrong !== undefined)
    throw new Error(`--${flag} ${JSON.stringify(wrong)}: it must be one of ${values.join(", ")}`);
  return given && values.filter((value) => given.includes(value));
}

/** Returns the compiled tests of a file or folder, which may be named by its source or by what is compiled from it. */
function testFiles(path: string, project: string): readonly string[] {
  const source = relative(project, resolve(project, path))
    .replace(/^build\//, "")
    .replace(/\.js$/, ".ts");
  const isFolder = existsSync(`${join(project, source)}/`);
  const sources = isFolder
    ? readdirSync(join(project, source), { recursive: true, encoding: "utf8" }).map((name) => join(source, name))
    : [source];
  const tests = sources.filter((one) => /^test\/.*\.test\.ts$/.test(one) && existsSync(join(project, one)));
  if (tests.length === 0) throw new Error(`${path} is no test file, and no folder with any: name one below test/`);
  return tests.sort().map((one) => `build/${one.replace(/\.ts$/, ".js")}`);
}
