/** Chooses and checks the package that the user has named: a file, or the folder of a release. */
import { readFileSync, statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { ClientError } from "../operations/failure.js";
import { CHECKSUMS_FILE, readChecksums, sha256 } from "./checksums.js";
import { type Identity, identify, MAX_PACKAGE_BYTES } from "./identify.js";
import { compareVersions, type PackageKind, packageName } from "./version.js";

export interface FoundPackage extends Identity {
  readonly path: string;
  readonly sha256: string;
  readonly sizeBytes: number;
  /** Says that the package is of another build than tsctl. */
  readonly warning?: string;
}

/** @param own tsctl's version @throws ClientError unless it is a whole package of that kind, with the checksum that its folder lists */
export async function givenPackage(source: string, kind: PackageKind, own: string): Promise<FoundPackage> {
  const stat = statSync(source, { throwIfNoEntry: false });
  if (!stat) throw new ClientError(`--package ${source}: no such file or folder`);
  const path = stat.isDirectory() ? join(source, chooseName(source, kind)) : source;
  const refusal = (reason: string): ClientError => new ClientError(`--package ${path}: ${reason}`);
  const fileStat = statSync(path, { throwIfNoEntry: false });
  if (!fileStat)
    throw refusal(
      `${CHECKSUMS_FILE} lists this file, but it is missing; copy the package into the folder that has ${CHECKSUMS_FILE}`,
    );
  const file = fileStat.isFile() && fileStat.size <= MAX_PACKAGE_BYTES ? readFileSync(path) : Buffer.alloc(0);
  const checksum = sha256(file);
  if (checksum !== (readChecksums(dirname(path))?.get(basename(path)) ?? checksum)) {
    throw refusal(
      `its checksum is not the one in ${CHECKSUMS_FILE}; download or build the package and ${CHECKSUMS_FILE} again`,
    );
  }
  const found = await identify(file);
  if (!found) throw refusal("not a complete deb, rpm or tar.gz package of tswarm; download the package again");
  if (found.architecture !== kind.architecture || found.format !== kind.format) {
    const advice = 'name the folder that "npm run release" writes, or leave out --package';
    throw refusal(`this is the ${describe(found)}, but a host needs the ${describe(kind)}; ${advice}`);
  }
  const isOwn = compareVersions(found.version, own) === 0;
  const warning = isOwn ? {} : { warning: `--package has tswarm ${found.version}, but tsctl is ${own}` };
  return { ...found, path: resolve(path), sha256: checksum, sizeBytes: file.length, ...warning };
}

function chooseName(folder: string, kind: PackageKind): string {
  const refusal = (reason: string): ClientError => new ClientError(`--package ${folder}: ${reason}`);
  const checksums = readChecksums(folder);
  if (!checksums) {
    throw refusal(
      `the folder has no ${CHECKSUMS_FILE}; name a package's file, or the folder that "npm run release" writes`,
    );
  }
  const [start = "", end = ""] = packageName(kind, "*", "*").split("*-*");
  const [name, other] = [...checksums.keys()].filter((one) => one.startsWith(start) && one.endsWith(end));
  if (name === undefined)
    throw refusal(
      `${CHECKSUMS_FILE} lists no ${describe(kind)}; put that package into the folder and add its checksum to ${CHECKSUMS_FILE}, or leave out --package`,
    );
  if (other !== undefined) throw refusal(`the folder has both ${name} and ${other}; name one of them`);
  return name;
}

export function describe({ architecture, format }: PackageKind): string {
  return `${format} package for ${architecture}`;
}
