/** Lets the package export the released modules and no others: `tswarm/build/*` leads to build/released, which forwards to exactly those. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { readMovedExports } from "./moved-exports.js";

/** Returns each released module, followed by its exported values. */
export function readReleasedExports(project: string): readonly (readonly [module: string, ...values: string[]])[] {
  return readFileSync(join(project, "src/compat/released-exports.txt"), "utf8")
    .split("\n")
    .filter((line) => /^\w/.test(line))
    .map((line) => line.split(" ") as [string, ...string[]]);
}

/** The manager's functions and classes that now take its features as the argument at this position, by today's names. */
const AS_ARGUMENT: Readonly<Record<string, number>> = {
  PendingTasks: 0,
  Observer: 1,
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

/**
 * The features are added here and not in the built module, as other adapters are, because the core must load without them. An export that a module
 * declares takes precedence over the one of its `export *`.
 */
export function writePackageExports(project: string): void {
  const moved = readMovedExports(project);
  for (const [module, ...values] of readReleasedExports(project)) {
    const forwarder = join(project, "build/released", module);
    const from = (target: string): string =>
      `"${relative(dirname(forwarder), join(project, "build", `${target}.js`))}"`;
    const adapted = (module.startsWith("src/manager/") ? values : []).flatMap((value) => {
      const released = value.split(":")[0]!;
      const name = moved[module]?.[released]?.split("#")[1] ?? released;
      const at = AS_ARGUMENT[name] ?? AS_MEMBER[name];
      return at === undefined
        ? []
        : [`export const ${released} = withFeatures(today.${released}, ${at}, ${name in AS_MEMBER});\n`];
    });
    const imports = `import { withFeatures } from ${from("src/compat/calls/features")};\nimport * as today from ${from(module)};\n`;
    const all = `export * from ${from(module)};\n`;
    mkdirSync(dirname(forwarder), { recursive: true });
    writeFileSync(`${forwarder}.d.ts`, all);
    writeFileSync(`${forwarder}.js`, adapted.length > 0 ? imports + all + adapted.join("") : all);
  }
}
