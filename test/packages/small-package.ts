/** Makes packages that have the real templates, but only a few small files. */
import { makePackage, type PackageOptions } from "../../src/packages/make.js";
import type { Build, Recipe } from "../../src/packages/recipe.js";
import { projectFiles, sourceText } from "../sources.js";

export const VERSION = "1.2.3+20231114221320.0123456789ab";
/** A path that does not fit into a header of tar. */
export const LONG_PATH = `src/${"folder/".repeat(20)}module.js`;

/** @param more further files, and templates that replace the real ones */
export function smallPackage(
  options: Partial<PackageOptions> = {},
  version = VERSION,
  more: Partial<Pick<Recipe, "texts" | "templates">> = {},
): Promise<Buffer> {
  const templates = projectFiles("packaging").map((path) => [path.replace("packaging/", ""), sourceText(path)]);
  const build: Build = {
    version,
    code: new Map([[LONG_PATH, Buffer.from("export {};\n")]]),
    recipe: {
      release: "1.2.3",
      epochSeconds: 1_700_000_000,
      maintainer: "Packagers <packagers@example.invalid>",
      homepage: "https://example.invalid/",
      code: [LONG_PATH],
      texts: {
        "etc/default/tswarmd": "FLAGS=\n",
        "usr/lib/tswarm/bin/tsctl": "#!/bin/sh\necho it runs\n",
        ...more.texts,
      },
      links: { "usr/bin/tsctl": "../lib/tswarm/bin/tsctl" },
      templates: {
        ...Object.fromEntries(templates.filter(([path]) => /^(debian|others)\//.test(path!))),
        ...more.templates,
      },
      modules: { amd64: {}, arm64: {} },
    },
  };
  const usual = { architecture: "amd64", format: "deb", revision: "1", compression: "fast" } as const;
  return makePackage(build, new Map([["bin/node", Buffer.from("#!/bin/sh\n#")]]), { ...usual, ...options });
}
