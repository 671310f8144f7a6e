/** Lets the package export only the released names: `tswarm/build/*` leads to build/released, which forwards them. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { readMovedExports } from "./moved-exports.js";

export interface ReleasedModule {
  readonly module: string;
  /** Each exported value, with its methods if it is a class. */
  readonly values: readonly (readonly [name: string, ...methods: string[]])[];
  readonly types: readonly string[];
}

export function readReleasedExports(project: string): readonly ReleasedModule[] {
  return readFileSync(join(project, "src/compat/released-exports.txt"), "utf8")
    .split("\n")
    .filter((line) => /^\w/.test(line))
    .map((line) => {
      const [head = "", types] = line.split(" | ");
      const [module = "", ...entries] = head.split(" ");
      const values = entries.map((entry) => entry.split(/[:,]/) as [string, ...string[]]);
      return { module, values, types: types?.split(" ") ?? [] };
    });
}

/** The manager's functions and classes that now take its features as the argument at this position, by today's names. */
const AS_ARGUMENT: Readonly<Record<string, number>> = {
  PendingTasks: 0,
  Observer: 1,
  neededPlugins: 1,
  requirementsOf: 2,
  PendingGroup: 2,
  ActionApplier: 2,
  checkClusterSpec: 2,
  NodeRegistry: 2,
  placementView: 2,
  serviceStoreView: 2,
  StoreWatch: 2,
  checkServiceSpec: 3,
  refuseWhileUsed: 4,
  WatchStream: 4,
  writeMove: 5,
};
/** Those that take them as a member of the options at this position. */
const AS_MEMBER: Readonly<Record<string, number>> = {
  controlService: 0,
  clusterMethods: 0,
  configMethods: 0,
  networkMethods: 0,
  nodeMethods: 0,
  secretMethods: 0,
  serviceMethods: 0,
  taskMethods: 0,
  Payloads: 0,
  planPlacement: 0,
  newCluster: 0,
  Registrar: 0,
  MembershipService: 0,
  Services: 0,
  ServiceOrchestrator: 0,
  Planner: 0,
  Rebalancer: 0,
  RunningMember: 0,
  Scheduler: 2,
};
/** The classes that get members when the adapter of the features is loaded, and the one that creates them. */
const WITH_MEMBERS = ["LeaderTerm", "ServedMember", "Manager"];

/** The features are added here, and not in the built module like other adapters: the core must load without them. */
export function writePackageExports(project: string): void {
  const moved = readMovedExports(project);
  for (const { module, values, types } of readReleasedExports(project)) {
    const forwarder = join(project, "build/released", module);
    const from = (target: string): string =>
      `"${relative(dirname(forwarder), join(project, "build", `${target}.js`))}"`;
    // Without names it still loads the module, which may be a program.
    const forward = (names: readonly string[]): string => `export { ${names.join(", ")} } from ${from(module)};\n`;
    const names = values.map(([name]) => name);
    const adapted = new Map<string, string>();
    for (const released of module.startsWith("src/manager/") ? names : []) {
      const name = moved[module]?.[released]?.split("#")[1] ?? released;
      const at = AS_ARGUMENT[name] ?? AS_MEMBER[name];
      if (at === undefined) continue;
      adapted.set(
        released,
        `export const ${released} = withFeatures(today.${released}, ${at}, ${name in AS_MEMBER});\n`,
      );
    }
    const imports = `import { withFeatures } from ${from("src/compat/calls/features")};\nimport * as today from ${from(module)};\n`;
    const plain = forward(names.filter((name) => !adapted.has(name)));
    const needsFeatures = adapted.size > 0 || names.some((name) => WITH_MEMBERS.includes(name));
    mkdirSync(dirname(forwarder), { recursive: true });
    writeFileSync(`${forwarder}.d.ts`, forward([...names, ...types.map((name) => `type ${name}`)]));
    writeFileSync(`${forwarder}.js`, needsFeatures ? imports + plain + [...adapted.values()].join("") : plain);
  }
}
