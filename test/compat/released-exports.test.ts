/** Imports the build as a program does that was written against a release. */
import { execFileSync } from "node:child_process";
import { dirname, join } from "node:path";
import test from "ava";
import { readMovedExports } from "../../scripts/compat/moved-exports.js";
import { readReleasedExports } from "../../scripts/compat/package-exports.js";
import { ManualClock } from "../manager/manual-clock.js";
import { processService } from "../manager/test-cluster.js";
import { PROJECT, sourceText } from "../sources.js";

const moved = readMovedExports(PROJECT);
const builtPath = (module: string) => join(PROJECT, "build", `${module}.js`);

test.serial("every released value is at its released path, and classes have their methods", async (t) => {
  // Modules without values include programs, which would run.
  const lines = readReleasedExports(PROJECT).filter((line) => line.length > 1);
  t.true(lines.length > 500);
  const missing: string[] = [];
  for (const [module, ...entries] of lines) {
    const exported = (await import(`tswarm/build/${module}.js`)) as Record<string, { prototype: object } | undefined>;
    for (const entry of entries) {
      const [name = "", ...methods] = entry.split(/[:,]/);
      const value = exported[name];
      if (value === undefined) {
        missing.push(`${module}: ${name}`);
        continue;
      }
      const lost = methods.filter((method) => !(method in value.prototype || method in value));
      missing.push(...lost.map((method) => `${module}: ${name}.${method}`));
    }
  }
  t.deepEqual(missing, []);
});

test.serial("the package exports no module that was added after the releases", async (t) => {
  for (const module of ["src/async/timeout", "src/compat/calls/cli", "src/client/ask-each-node", "test/sources"]) {
    await t.throwsAsync(import(`tswarm/build/${module}.js`), { code: "ERR_MODULE_NOT_FOUND" });
  }
});

test.serial("every moved type leads to a declaration, although the compiler never sees the aliases", (t) => {
  const dangling = Object.values(moved)
    .flatMap((moves) => Object.entries(moves))
    .filter(([key, target]) => {
      if (!key.startsWith("type ")) return false;
      const [module, name] = target.split("#");
      const declaration = new RegExp(`^export ((\\w+ )+${name}\\b|(type )?\\{[^}]*\\b${name}(,| \\}))`, "m");
      return !declaration.test(sourceText(`${module}.ts`));
    });
  t.deepEqual(dangling, []);
});

const imports = new Map<string, string[]>();

/** Returns the other modules of the project that a built module imports, through its aliases too. */
function builtImports(module: string): string[] {
  let found = imports.get(module);
  if (!found) {
    const matches = sourceText(`build/${module}.js`).matchAll(
      /^(?:import|export)\b(?:[^;"]*?\bfrom)? ?"(\.[^"]+)\.js"/gm,
    );
    found = [...matches].map(([, path]) => join(dirname(module), path!)).filter((other) => other !== module);
    imports.set(module, found);
  }
  return found;
}

function loadedBy(module: string): Set<string> {
  const loaded = new Set(builtImports(module));
  for (const other of loaded) for (const next of builtImports(other)) loaded.add(next);
  return loaded;
}

test.serial("an import cycle that an alias closes loads, whichever of its modules comes first", (t) => {
  const isInCycle = (module: string) => loadedBy(module).has(module);
  const members = Object.keys(moved)
    .filter(isInCycle)
    .flatMap((module) => [...loadedBy(module)].filter(isInCycle));
  for (const module of new Set(members)) {
    t.notThrows(() => execFileSync(process.execPath, [builtPath(module)], { stdio: "pipe" }), module);
  }
});

test.serial("released parts of the manager get its features without being given them", async (t) => {
  const released = (module: string) => import(`tswarm/build/src/manager/${module}.js`);
  const { checkServiceSpec } = await released("control/validation/service-spec");
  const spec = processService("web", 1, { annotations: { name: "web", labels: { "tswarm.at-most-one": "maybe" } } });
  t.throws(() => checkServiceSpec(spec, []), { message: /^label tswarm.at-most-one: "maybe" is not/ });
  const { Scheduler } = await released("scheduler/scheduler");
  const clock = new ManualClock();
  const scheduler = new Scheduler(undefined, clock);
  t.true(scheduler instanceof Scheduler);
  t.true(scheduler.selectors.some(({ key }: { readonly key?: string }) => key === "tswarm.volume-pin"));
});
