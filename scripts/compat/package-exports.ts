/** Keeps the modules that no release has exported out of the package's `exports`, so that they can change freely. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

const RELEASED = "src/compat/released-modules.txt";

/**
 * Rewrites the entries of `exports` whose target is null: one for each new directory, and one for each new module beside released ones. Node's
 * patterns cannot list the released modules more briefly, because `*` also matches subdirectories.
 */
export function writePackageExports(project: string): void {
  const released = readFileSync(join(project, RELEASED), "utf8")
    .split("\n")
    .filter((line) => /^\w/.test(line))
    .map((line) => line.split(" "))
    .flatMap(([directory, ...names]) => names.map((name) => `${directory}/${name}`));
  const isReleased = (directory: string) => released.some((module) => module.startsWith(`${directory}/`));
  const widest = (directory: string): string =>
    isReleased(dirname(directory)) ? directory : widest(dirname(directory));
  const hidden = [...new Set(released.map((module) => module.split("/")[0]!))]
    .flatMap((top) =>
      readdirSync(join(project, top), { recursive: true, encoding: "utf8" }).map((path) => `${top}/${path}`),
    )
    .filter((path) => path.endsWith(".ts") && !released.includes(path.slice(0, -3)))
    .map((path) => (isReleased(dirname(path)) ? path.replace(/ts$/, "js") : `${widest(dirname(path))}/*`));

  const file = join(project, "package.json");
  const before = readFileSync(file, "utf8");
  const manifest = JSON.parse(before) as { exports: Record<string, string | null> };
  manifest.exports = Object.fromEntries([
    ...Object.entries(manifest.exports).filter(([, target]) => target !== null),
    ...hidden.sort().map((path) => [`./build/${path}`, null]),
  ]);
  const after = `${JSON.stringify(manifest, null, 2)}\n`;
  if (after !== before) writeFileSync(file, after);
}
