/** Writes RPM packages. The numbers are those of rpm's rpmtag.h, rpmds.h and rpmfiles.h. */
import { basename, dirname } from "node:path";
import { padding } from "../tar/format.js";
import { sha256 } from "./checksums.js";
import { type Compression, gzip } from "./compress.js";
import { DOCUMENTS, type Entry, fileEntry, isFile, MODES, type PackageFacts } from "./layout.js";
import type { Recipe } from "./recipe.js";
import { type Tag, writeHeader } from "./rpm-header.js";
import { CHECK_LEVEL, completeScript } from "./scripts.js";
import { type Architecture, HOME, MACHINES } from "./version.js";

export const RPM_MAGIC = "\xed\xab\xee\xdb";
export const LEAD_BYTES = 96;
/** The tags that tsctl also reads. */
export const RPM_TAGS = { name: 1000, version: 1001, architecture: 1022, payloadDigest: 5092 } as const;

/** The folders that belong to the package and are removed with it; all others belong to the system. */
const OWN_FOLDERS = [HOME, DOCUMENTS, "usr/share/tswarm"];
const SHA256 = 8;
const FILE_FLAGS = { keptSetting: 0x11, document: 0x2 } as const;
const RELATIONS = { any: 0, equal: 0x8, atLeast: 0xc, interpreter: 0x100, featureOfRpm: 0x100000a } as const;

type Relation = readonly [name: string, flags?: number, version?: string];

const REQUIRES: readonly Relation[] = [
  ["/bin/sh", RELATIONS.interpreter],
  ["glibc", RELATIONS.atLeast, "2.34"],
  ["kmod"],
  ["libatomic"],
  ["libstdc++"],
  ["rpmlib(CompressedFileNames)", RELATIONS.featureOfRpm, "3.0.4-1"],
  ["rpmlib(FileDigests)", RELATIONS.featureOfRpm, "4.6.0-1"],
  ["rpmlib(PayloadFilesHavePrefix)", RELATIONS.featureOfRpm, "4.0-1"],
  ["systemd"],
  ["util-linux"],
];
const RECOMMENDS: readonly Relation[] = [["haproxy", RELATIONS.atLeast, "2.4"], ["iproute"], ["restic"], ["rsync"]];

const DESCRIPTION = `Turns a set of hosts into one cluster that runs services, gives every service
a stable virtual address and name, carries the traffic of its tasks over
VXLAN, and answers published ports on every node.

tswarmd is the node daemon and tsctl is the command-line client.`;

const SETUP = `/${HOME}/bin/host-setup`;
/** What runs before and after an installation, and before and after a removal. $1 is the number of versions that will be installed. */
const SCRIPTS = [
  [1023, 1085, `${CHECK_LEVEL}check_level @VERSION@`],
  [1024, 1086, `if [ "$1" = 1 ]; then ${SETUP} start; else ${SETUP} restart; fi`],
  [1025, 1087, `if [ "$1" = 0 ]; then ${SETUP} clear; fi`],
  [1026, 1088, "[ ! -d /run/systemd/system ] || systemctl daemon-reload"],
] as const;

export async function writeRpm(
  all: readonly Entry[],
  facts: PackageFacts,
  templates: Recipe["templates"],
  compression: Compression,
  signal?: AbortSignal,
): Promise<Buffer> {
  const entries = all.filter(
    ({ path, mode }) => mode !== MODES.folder || OWN_FOLDERS.some((own) => `${path}/`.startsWith(`${own}/`)),
  );
  const archive = writeCpio(entries, facts.epochSeconds);
  const payload = await gzip(archive, compression, signal);
  const header = writeHeader(63, [
    ...packageTags(facts, templates),
    ...fileTags(entries, facts.epochSeconds),
    [1124, "string", ["cpio"]],
    [1125, "string", ["gzip"]],
    [RPM_TAGS.payloadDigest, "strings", [sha256(payload)]],
    [5093, "int32", [SHA256]],
  ]);
  const signature = writeHeader(62, [
    [273, "string", [sha256(header)]],
    [1000, "int32", [header.length + payload.length]],
    [1007, "int32", [archive.length]],
  ]);
  // The lead is obsolete but required. It says: format 3.0, a binary package, its name, for Linux, with a signature header.
  const lead = Buffer.alloc(LEAD_BYTES);
  lead.write(`${RPM_MAGIC}\x03\0\0\0\0\0tswarm-${facts.version}`, 0, 75, "latin1");
  lead.write("00010005", 76, "hex");
  return Buffer.concat([lead, signature, padding(signature.length, 8), header, payload]);
}

function packageTags(facts: PackageFacts, templates: Recipe["templates"]): Tag[] {
  const [version = "", revision = ""] = facts.version.split("-");
  const relations = (names: number, flags: number, versions: number, all: readonly Relation[]): Tag[] => [
    [names, "strings", all.map((one) => one[0])],
    [flags, "int32", all.map((one) => one[1] ?? RELATIONS.any)],
    [versions, "strings", all.map((one) => one[2] ?? "")],
  ];
  return [
    [100, "strings", ["C"]], // the languages of the texts
    [RPM_TAGS.name, "string", ["tswarm"]],
    [RPM_TAGS.version, "string", [version]],
    [1002, "string", [revision]],
    [1004, "text", ["Swarm mode for Linux hosts"]],
    [1005, "text", [DESCRIPTION]],
    [1006, "int32", [facts.epochSeconds]],
    [1007, "string", ["localhost"]], // where it was built
    [1014, "string", ["Apache-2.0"]],
    [1015, "string", [facts.maintainer]],
    [1016, "text", ["Unspecified"]], // its group
    [1020, "string", [facts.homepage]],
    [1021, "string", ["linux"]],
    [RPM_TAGS.architecture, "string", [MACHINES[facts.architecture as Architecture]]],
    [1044, "string", [`tswarm-${facts.version}.src.rpm`]], // without this, rpm takes it for a source package
    ...SCRIPTS.flatMap(([script, interpreter, text]): Tag[] => [
      [script, "string", [completeScript(text, facts, templates)]],
      [interpreter, "string", ["/bin/sh"]],
    ]),
    ...relations(1047, 1112, 1113, [["tswarm", RELATIONS.equal, facts.version]]),
    ...relations(1049, 1048, 1050, REQUIRES),
    ...relations(5046, 5048, 5047, RECOMMENDS),
  ];
}

function fileTags(entries: readonly Entry[], epochSeconds: number): Tag[] {
  const folderOf = ({ path }: Entry): string => `/${dirname(path)}/`;
  const folders = [...new Set(entries.map(folderOf))];
  const flagsOf = (entry: Entry): number => {
    if (entry.path.startsWith("etc/")) return FILE_FLAGS.keptSetting;
    return isFile(entry) && /^usr\/share\/(doc|man)\//.test(entry.path) ? FILE_FLAGS.document : 0;
  };
  return [
    [1009, "int32", [entries.reduce((sum, { content }) => sum + content.length, 0)]],
    [1028, "int32", entries.map(({ content }) => content.length)],
    [1030, "int16", entries.map(({ mode }) => mode)],
    [1033, "int16", entries.map(() => 0)], // the numbers of device files
    [1034, "int32", entries.map(() => epochSeconds)],
    [1035, "strings", entries.map((entry) => (isFile(entry) ? sha256(entry.content) : ""))],
    [1036, "strings", entries.map(({ mode, content }) => (mode === MODES.link ? String(content) : ""))],
    [1037, "int32", entries.map(flagsOf)],
    [1039, "strings", entries.map(() => "root")],
    [1040, "strings", entries.map(() => "root")],
    [1045, "int32", entries.map(() => -1)], // rpm --verify checks everything
    [1095, "int32", entries.map(() => 1)], // one device and different inodes: there are no hard links
    [1096, "int32", entries.map((_, at) => at + 1)],
    [1097, "strings", entries.map(() => "")], // their languages
    [1116, "int32", entries.map((entry) => folders.indexOf(folderOf(entry)))],
    [1117, "strings", entries.map(({ path }) => basename(path))],
    [1118, "strings", folders],
    [5011, "int32", [SHA256]],
  ];
}

/** Writes the "new ASCII" format of cpio(5). */
function writeCpio(entries: readonly Entry[], epochSeconds: number): Buffer {
  const all = [...entries.map((entry) => ({ ...entry, path: `./${entry.path}` })), fileEntry("TRAILER!!!", "", 0)];
  return Buffer.concat(
    all.flatMap(({ path, mode, content }, at) => {
      const fields = [at + 1, mode, 0, 0, 1, epochSeconds, content.length, 0, 0, 0, 0, Buffer.byteLength(path) + 1, 0];
      const header = Buffer.from(`070701${fields.map((one) => one.toString(16).padStart(8, "0")).join("")}${path}\0`);
      return [header, padding(header.length, 4), content, padding(content.length, 4)];
    }),
  );
}
