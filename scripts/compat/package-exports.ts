/** Lets the package export the released modules and no others: `tswarm/build/*` leads to build/released, which forwards to exactly those. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";

/** Returns each released module, followed by its exported values. */
export function readReleasedExports(project: string): readonly (readonly [module: string, ...values: string[]])[] {
  return readFileSync(join(project, "src/compat/released-exports.txt"), "utf8")
    .split("\n")
    .filter((line) => /^\w/.test(line))
    .map((line) => line.split(" ") as [string, ...string[]]);
}

export function writePackageExports(project: string): void {
  for (const [module] of readReleasedExports(project)) {
    const forwarder = join(project, "build/released", module);
    const target = relative(dirname(forwarder), join(project, "build", `${module}.js`));
    mkdirSync(dirname(forwarder), { recursive: true });
    for (const extension of [".js", ".d.ts"]) writeFileSync(forwarder + extension, `export * from "${target}";\n`);
  }
}
