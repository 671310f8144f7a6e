/** Finds the compiled test files with kernel tests: those that import test/kernel/kernel-test.ts, directly or through another module. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathOf, select, testNames } from "../series/select.js";

const IMPORT = /^(?:import|export)\b[^;"]*?\bfrom "(\.\.?\/[^"]+\.js)"/gm;

/**
 * @param added names of kernel features: only files of `npm test` with a test that needs one of them are returned. Default: the files of all series
 * @returns paths relative to the project, sorted
 */
export function kernelSuites(project: string, added?: readonly string[]): string[] {
  const tests = `${project}/build/test`;
  const kernel = `${tests}/kernel/`;
  const target = `${kernel}kernel-test.js`;
  return (added ? select("test").names : testNames()).map(pathOf).filter((path) => {
    const modules = modulesOf(`${project}/${path}`, tests);
    if (!modules.has(target)) return false;
    return !added || [...modules].some(([module, text]) => !module.startsWith(kernel) && mayAdd(text, added));
  });
}

/** The features that only Debian's own kernel has. */
export const ADDED_BY_DEBIAN: readonly string[] = ["wireguard", "esp", "ipvs-nftables"];

/** Returns the kernel suites that name one of {@link ADDED_BY_DEBIAN}. */
export function debianKernelSuites(project: string): readonly string[] {
  return kernelSuites(project).filter((path) => {
    const text = readFileSync(`${project}/${path}`, "utf8");
    return ADDED_BY_DEBIAN.some((name) => text.includes(`"${name}"`));
  });
}

/** Returns the suites to which the variable KERNEL_SUITES limits a run, or undefined when it names none. */
export function chosenSuites(): readonly string[] | undefined {
  return process.env.KERNEL_SUITES?.match(/\S+/g) ?? undefined;
}

/** Returns the source of a module and of everything that it imports from below `folder`, directly or not. */
function modulesOf(module: string, folder: string): ReadonlyMap<string, string> {
  const found = new Map([[module, ""]]);
  for (const path of found.keys()) {
    const text = readFileSync(path, "utf8");
    found.set(path, text);
    for (const [, specifier] of text.matchAll(IMPORT)) {
      const imported = join(dirname(path), specifier!);
      if (imported.startsWith(`${folder}/`) && !found.has(imported)) found.set(imported, "");
    }
  }
  return found;
}

/**
 * Starting a process takes seconds in such a machine, so a file is left out when all its tests have run on the host already, or belong to `npm run
 * long`.
 */
function mayAdd(text: string, names: readonly string[]): boolean {
  const declared = text.match(/\bkernelTest(\.serial)?\(/g) ?? [];
  const long = text.match(/\blong: true\b/g) ?? [];
  if (declared.length > 0 && declared.length === long.length) return false;
  const needs = text.replaceAll(/\bprobe\([^)]*\)/g, "");
  return (
    needs.includes("everyKernel: true") ||
    needs.includes("needs: []") ||
    names.some((name) => needs.includes(`"${name}"`))
  );
}
