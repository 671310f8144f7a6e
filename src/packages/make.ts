/**
 * Makes a package of any format from a build. The same build gives the same bytes. The formats are written here, in
 * memory, because tsctl makes packages on laptops that have no root, and neither dpkg nor rpm.
 */
import { type Compression, gzip } from "./compress.js";
import { writeDeb } from "./deb.js";
import type { Dependencies } from "./dependencies.js";
import { fileEntry, layOut, MODES, withFolders } from "./layout.js";
import type { Build } from "./recipe.js";
import { writeRpm } from "./rpm.js";
import { completeScript } from "./scripts.js";
import { writeTar } from "./tar.js";
import { type PackageKind, packageName } from "./version.js";

export interface PackageOptions extends PackageKind {
  /** The last part of the package's version. */
  readonly revision: string;
  readonly compression: Compression;
  readonly signal?: AbortSignal | undefined;
}

export function makePackage(build: Build, dependencies: Dependencies, options: PackageOptions): Promise<Buffer> {
  const { architecture, format, revision, compression, signal } = options;
  const { epochSeconds, maintainer, homepage, templates } = build.recipe;
  const facts = { version: `${build.version}-${revision}`, architecture, epochSeconds, maintainer, homepage };
  const entries = layOut(build, dependencies, facts, format);
  if (format === "deb") return writeDeb(entries, facts, templates, compression, signal);
  if (format === "rpm") return writeRpm(entries, facts, templates, compression, signal);
  const top = packageName(options, build.version, revision).replace(/\.tar\.gz$/, "");
  const files = [
    fileEntry("VERSION", `${build.version}\n`),
    fileEntry("install.sh", completeScript(templates["others/install.sh"]!, facts, templates), MODES.program),
    ...entries.filter(({ mode }) => mode !== MODES.folder).map((entry) => ({ ...entry, path: `root/${entry.path}` })),
  ].map((entry) => ({ ...entry, path: `${top}/${entry.path}` }));
  return gzip(writeTar(withFolders(files), epochSeconds), compression, signal);
}
