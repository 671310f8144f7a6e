/** Reads from a package's file what it is. Pure. */
import { gunzipSync } from "node:zlib";
import { readTarStream } from "../tar/read.js";
import { sha256 } from "./checksums.js";
import { DEB_MAGIC, readDeb } from "./deb.js";
import { LEAD_BYTES, RPM_MAGIC, RPM_TAGS } from "./rpm.js";
import { readHeader } from "./rpm-header.js";
import { architectureOf, type PackageFormat, type PackageKind } from "./version.js";

export interface Identity extends PackageKind {
  readonly version: string;
}

/** No archive of a package is larger. */
export const MAX_PACKAGE_BYTES = 1 << 30;
const GZIP_MAGIC = "\x1f\x8b";

/** @returns undefined unless it is a whole package of tswarm */
export async function identify(file: Buffer): Promise<Identity | undefined> {
  const start = file.toString("latin1", 0, DEB_MAGIC.length);
  try {
    if (start === DEB_MAGIC) return await identifyDeb(file);
    if (start.startsWith(RPM_MAGIC)) return identifyRpm(file);
    return start.startsWith(GZIP_MAGIC) ? await identifyTar(file) : undefined;
  } catch (error) {
    // zlib's errors, a damaged archive, and reading beyond the end.
    if (error instanceof RangeError || (error as NodeJS.ErrnoException).code?.startsWith("Z_")) return undefined;
    throw error;
  }
}

async function identifyDeb(file: Buffer): Promise<Identity | undefined> {
  const members = readDeb(file);
  if (![...members.keys()].some((one) => one.startsWith("data.tar"))) return undefined;
  const zipped = members.get("control.tar.gz");
  if (!zipped) return undefined;
  const control = String((await readTar(unzip(zipped))).get("./control"));
  const field = (key: string) => new RegExp(`^${key}: (.+)$`, "m").exec(control)?.[1];
  if (field("Package") !== "tswarm") return undefined;
  return identity("deb", field("Version")?.replace(/-[^-]+$/, ""), field("Architecture"));
}

function identifyRpm(file: Buffer): Identity | undefined {
  const { strings, end } = readHeader(file, Math.ceil(readHeader(file, LEAD_BYTES).end / 8) * 8);
  if (strings.get(RPM_TAGS.name) !== "tswarm") return undefined;
  if (strings.get(RPM_TAGS.payloadDigest) !== sha256(file.subarray(end))) return undefined;
  return identity("rpm", strings.get(RPM_TAGS.version), strings.get(RPM_TAGS.architecture));
}

async function identifyTar(file: Buffer): Promise<Identity | undefined> {
  const files = await readTar(unzip(file));
  const [top = ""] = files.keys();
  const [, architecture] = /^tswarm-.+-[^-]+-linux-(\w+)\/$/.exec(top) ?? [];
  return identity("tar", files.get(`${top}VERSION`)?.toString().trim(), architecture);
}

/** Returns the contents by their names. */
async function readTar(archive: Buffer): Promise<ReadonlyMap<string, Buffer>> {
  const files = new Map<string, Buffer>();
  for await (const { path, start, size } of readTarStream([archive], (fault) => new RangeError(fault)))
    files.set(path, archive.subarray(start, start + size));
  return files;
}

function unzip(data: Buffer): Buffer {
  return gunzipSync(data, { maxOutputLength: MAX_PACKAGE_BYTES, chunkSize: 1 << 20 });
}

function identity(format: PackageFormat, version = "", machine = ""): Identity | undefined {
  const architecture = architectureOf(machine);
  return architecture && /^\d[\w.+~]*$/.test(version) ? { format, version, architecture } : undefined;
}
