/**
 * Names and compares what packages differ in. A version is a release, such as "0.8.0", or one of its builds: after a plus sign come the time of its
 * commit and a digest of its files, as in "0.8.0+20261228082648.1a2b3c4d5e6f". Pure.
 */

/** The architectures, by Debian's names. */
export const ARCHITECTURES = ["amd64", "arm64"] as const;
export type Architecture = (typeof ARCHITECTURES)[number];

export const FORMATS = ["deb", "rpm", "tar"] as const;
export type PackageFormat = (typeof FORMATS)[number];

export interface PackageKind {
  readonly architecture: Architecture;
  readonly format: PackageFormat;
}

/** The names that `uname -m` and rpm use. */
export const MACHINES: Readonly<Record<Architecture, string>> = { amd64: "x86_64", arm64: "aarch64" };

/** The names that Node and npm use. */
export const CPUS: Readonly<Record<Architecture, string>> = { amd64: "x64", arm64: "arm64" };

/** The folder of an installed package's programs, without the leading slash. */
export const HOME = "usr/lib/tswarm";

/** Prints the version of the files that are installed on a host, or nothing. An installation from before 0.3.0 has no file for it. */
export const INSTALLED_VERSION_SCRIPT = `cat /${HOME}/build/package/version.txt 2>/dev/null || timeout -s KILL 60 /${HOME}/bin/tswarmd --version 2>/dev/null || :`;

/** @param name as dpkg, `uname -m` or Node has it @returns undefined where tswarm has no package */
export function architectureOf(name: string): Architecture | undefined {
  return ARCHITECTURES.find((one) => [one, MACHINES[one], CPUS[one]].includes(name));
}

export function versionOf(release: string, epochSeconds: number, digest: string): string {
  const time = new Date(epochSeconds * 1000).toISOString().replace(/\D/g, "").slice(0, 14);
  return `${release}+${time}.${digest.slice(0, 12)}`;
}

export function releaseOf(version: string): string {
  return version.split("+", 1)[0]!;
}

/** Orders versions by release, then by time. @returns 0 for builds with the same files, whatever their times */
export function compareVersions(a: string, b: string): number {
  const byRelease = releaseOf(a).localeCompare(releaseOf(b), "en", { numeric: true });
  const [first = "", second = ""] = [a, b].map((version) => version.split("+")[1]);
  if (byRelease !== 0 || first.split(".")[1] === second.split(".")[1]) return byRelease;
  return first < second ? -1 : 1;
}

/**
 * Returns the releases that lie between two versions, in the order from the first to the second. Each minor version is a release. Between two major
 * versions, only the first release of the later one is known.
 */
export function releasesBetween(from: string, to: string): string[] {
  if (compareVersions(from, to) > 0) return releasesBetween(to, from).reverse();
  const [[fromMajor, fromMinor], [major, minor]] = [numbersOf(from), numbersOf(to)];
  const first = fromMajor === major ? fromMinor + 1 : 0;
  return Array.from({ length: minor - first }, (_, at) => `${major}.${first + at}.0`);
}

function numbersOf(version: string): readonly [major: number, minor: number] {
  const [major = 0, minor = 0] = version.split(".").map((part) => Number.parseInt(part, 10));
  return [major, minor];
}

/** Returns the name of a package's file. It leaves out the build, so that people can type it. */
export function packageName({ architecture, format }: PackageKind, version: string, revision: string): string {
  const short = `${releaseOf(version)}-${revision}`;
  if (format === "deb") return `tswarm_${short}_${architecture}.deb`;
  if (format === "rpm") return `tswarm-${short}.${MACHINES[architecture]}.rpm`;
  return `tswarm-${short}-linux-${architecture}.tar.gz`;
}
