/**
 * Builds the scripts that find out which files of a volume have changed between two passes. A manifest has a line for each entry, with its type,
 * inode, change time and path; unlike size and modification time, no program can keep these while it changes a file. Manifests are sorted files in
 * the transfer's folder, so their size is not limited by memory. Pure.
 */
import { quote } from "../../shell.js";

/** The manifest of the last pass that has succeeded. */
export const SENT = "sent";
/** The manifest that becomes {@link SENT} when the current pass succeeds. */
export const SETTLED = "settled";
/** The paths of the files that have changed since {@link SENT}. */
export const CHANGED = "changed";

/** An entry that has changed this recently may change again within the same tick of its file system's clock. */
const SETTLE_SECONDS = 2;
const LINE = quote("%y %i %C@ %p\\0");
export const SORT = "sort -z -S 16M -T .";

export interface ManifestPlace {
  readonly data: string;
  /** The only entries of that folder that count, if not all do. They need not exist. */
  readonly entries?: readonly string[] | undefined;
  /** The transfer's folder. */
  readonly folder: string;
}

/**
 * Returns the script that precedes a pass while the volume is in use. A write through mmap(2) changes a file's times only when it hits a clean
 * page, so the file system is synced first, and only entries that were settled before the sync are relied on.
 */
export function liveManifestScript(place: ManifestPlace): string {
  const { folder } = place;
  const settled = quote(`${folder}/${SETTLED}`);
  return [
    `before=$(($(date +%s) - ${SETTLE_SECONDS}))`,
    enterData(place),
    "sync -f .",
    // Entries vanish under find. What it has missed is in no manifest, and so counts as changed in the next pass.
    `find "$@" -printf ${LINE} ! -newerct "@$before" -fprintf ${settled} ${LINE} >${quote(`${folder}/all`)} 2>/dev/null || :`,
    ...listChanges(folder),
    `${SORT} -o ${SETTLED} ${SETTLED}`,
  ].join("\n");
}

/** Returns the script that precedes the final pass. */
export function finalManifestScript(place: ManifestPlace): string {
  const { folder } = place;
  return [enterData(place), `find "$@" -printf ${LINE} >${quote(`${folder}/all`)}`, ...listChanges(folder)].join("\n");
}

/** Returns a script that fails, and names an entry, if the volume has changed since {@link finalManifestScript}. */
export function unchangedScript(place: ManifestPlace): string {
  const { folder } = place;
  return [
    enterData(place),
    `find "$@" -printf ${LINE} >${quote(`${folder}/after`)}`,
    `cd ${quote(folder)}`,
    `${SORT} after | comm -z -3 - all >different`,
    "[ -s different ] || exit 0",
    `echo "$(head -zn1 different | cut -zd' ' -f4- | tr -cd '[:print:]') changed while no task was running" >&2`,
    "exit 1",
  ].join("\n");
}

/** Returns commands that enter the data's folder, and set the arguments to the paths that count. */
export function enterData({ data, entries }: Omit<ManifestPlace, "folder">): string {
  const [first = ".", ...others] = entries?.map((name) => quote(`./${name}`)) ?? [];
  const optional = others.map((path) => `[ ! -f ${path} ] || set -- "$@" ${path}`);
  return [`cd ${quote(data)}`, `set -- ${first}`, ...optional].join("\n");
}

/** Paths begin with "./", so rsync takes none of them for a comment. */
function listChanges(folder: string): readonly string[] {
  return [
    `cd ${quote(folder)}`,
    `${SORT} -o all all`,
    `[ ! -e ${SENT} ] || comm -z -23 all ${SENT} >different`,
    `[ ! -e ${SENT} ] || sed -zn 's/^f [^ ]* [^ ]* //p' different >${CHANGED}`,
  ];
}
