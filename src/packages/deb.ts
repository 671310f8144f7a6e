/** Writes Debian packages, and reads their parts. See deb(5). */
import { createHash } from "node:crypto";
import { padding } from "../tar/format.js";
import { type Compression, gzip, xz } from "./compress.js";
import { compressed, type Entry, fileEntry, isFile, MODES, type PackageFacts } from "./layout.js";
import type { Recipe } from "./recipe.js";
import { completeScript } from "./scripts.js";
import { writeTar } from "./tar.js";

export const DEB_MAGIC = "!<arch>\n";
const HEADER_BYTES = 60;
const SCRIPTS = ["postinst.sh", "postrm.sh", "preinst.sh", "prerm.sh"];

export async function writeDeb(
  entries: readonly Entry[],
  facts: PackageFacts,
  templates: Recipe["templates"],
  compression: Compression,
  signal?: AbortSignal,
): Promise<Buffer> {
  const tar = (all: readonly Entry[]): Buffer =>
    writeTar(
      [fileEntry(".", "", MODES.folder), ...all.map((entry) => ({ ...entry, path: `./${entry.path}` }))],
      facts.epochSeconds,
    );
  const member = (name: string, content: Buffer): Buffer[] => {
    const fields = [name.padEnd(16), `${facts.epochSeconds}`.padEnd(12), "0     0     100644  "];
    const header = `${fields.join("")}${`${content.length}`.padEnd(10)}\`\n`;
    return [Buffer.from(header), content, padding(content.length, 2).fill("\n")];
  };
  const data = tar(entries);
  return Buffer.concat([
    Buffer.from(DEB_MAGIC),
    ...member("debian-binary", Buffer.from("2.0\n")),
    // This part always has gzip, so that tsctl can read it.
    ...member("control.tar.gz", compressed(tar(controlFiles(entries, facts, templates)))),
    ...(compression === "none"
      ? member("data.tar", data)
      : compression === "xz"
        ? member("data.tar.xz", await xz(data))
        : member("data.tar.gz", await gzip(data, compression, signal))),
  ]);
}

/** @returns the parts by their names, without one that is cut off */
export function readDeb(file: Buffer): Map<string, Buffer> {
  const members = new Map<string, Buffer>();
  for (let at = DEB_MAGIC.length; ;) {
    const header = file.toString("latin1", at, at + HEADER_BYTES);
    const size = Number.parseInt(header.slice(48, 58), 10);
    at += HEADER_BYTES;
    if (!(size >= 0 && at + size <= file.length)) return members;
    members.set(header.slice(0, 16).replace(/\/? *$/, ""), file.subarray(at, at + size));
    at += size + (size % 2);
  }
}

function controlFiles(entries: readonly Entry[], facts: PackageFacts, templates: Recipe["templates"]): Entry[] {
  const files = entries.filter(isFile);
  const isSetting = ({ path }: Entry): boolean => path.startsWith("etc/");
  // As dpkg-gencontrol counts: whole KiB for each file, and one for anything else.
  const sizeKib = entries.reduce((sum, one) => sum + (isFile(one) ? Math.ceil(one.content.length / 1024) : 1), 0);
  const settings = files.filter(isSetting).map(({ path }) => `/${path}\n`);
  const sums = files
    .filter((file) => !isSetting(file))
    .map(({ path, content }) => `${createHash("md5").update(content).digest("hex")}  ${path}\n`);
  return [
    fileEntry("conffiles", settings.join("")),
    fileEntry("control", controlText(templates["debian/control.txt"]!, facts, sizeKib)),
    fileEntry("md5sums", sums.join("")),
    ...SCRIPTS.map((name) =>
      fileEntry(name.replace(".sh", ""), completeScript(templates[`debian/${name}`]!, facts, templates), MODES.program),
    ),
    fileEntry("triggers", templates["debian/triggers.txt"]!),
  ];
}

/** @param template a text with placeholders such as @VERSION@ @throws Error for a placeholder without a value */
export function controlText(template: string, facts: PackageFacts, installedKib: number): string {
  const values: Readonly<Record<string, string>> = {
    VERSION: facts.version,
    ARCHITECTURE: facts.architecture,
    MAINTAINER: facts.maintainer,
    HOMEPAGE: facts.homepage,
    INSTALLED_SIZE: String(installedKib),
  };
  return template.replace(/@([A-Z_]+)@/g, (_, name: string) => {
    const value = values[name];
    if (value === undefined) throw new Error(`the template names @${name}@, which is nothing`);
    return value;
  });
}
