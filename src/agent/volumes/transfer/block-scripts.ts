/** Builds the scripts of a block run, which sends only the changed blocks of large files: those that choose the files, and those of both ends. Pure. */
import { bundlePath } from "../../../host/installation.js";
import { quote } from "../../shell.js";
import { CHANGED, type ManifestPlace, SORT } from "./manifest-scripts.js";
import { confined, LARGE_FILE_BYTES, type RsyncPlace } from "./rsync-scripts.js";

/** In the transfer's folder: the paths of the files for the next block run. */
export const LARGE = "large";
/** In the transfer's folder: the only folder to which the sender can write. */
export const BLOCKS = "blocks";
/** The paths of the files that the last block run has sent. */
const DONE = `${BLOCKS}/done`;

const IS_LARGE = `-type f -links 1 -size +${LARGE_FILE_BYTES}c`;
const PROGRAM = "/node /program.cjs";
const STREAMS = "3<&0 4>&1 </dev/null >&2";

/** Returns a script that chooses the large files that were written within a day. The others are unlikely to change during the move. */
export function recentLargeFilesScript(place: ManifestPlace): string {
  return choose(place, `find . ${IS_LARGE} -mtime -1 -print0`);
}

export function changedLargeFilesScript(place: ManifestPlace): string {
  const find = `find "$@" -maxdepth 0 ${IS_LARGE} -print0`;
  return choose(place, `xargs -0r sh -c ${quote(find)} sh <${quote(`${place.folder}/${CHANGED}`)}`);
}

/** Returns a script that takes the files that the block run has sent off the list of changed ones. */
export function dropSentScript({ folder }: ManifestPlace): string {
  return [
    `cd ${quote(folder)}`,
    `${SORT} -o ${DONE} ${DONE}`,
    `${SORT} -o different ${CHANGED}`,
    `comm -z -23 different ${DONE} >${CHANGED}`,
  ].join("\n");
}

/** @param folder the transfer's folder */
export function blockSenderScript(place: RsyncPlace, folder: string): string {
  const setup = [
    ...programLines(),
    showFile(`${folder}/${LARGE}`, LARGE),
    `mkdir -p ${BLOCKS} ${quote(`${folder}/${BLOCKS}`)}`,
    `mount --bind -o nosuid,nodev,noexec ${quote(`${folder}/${BLOCKS}`)} ${BLOCKS}`,
    `: >${DONE}`,
  ];
  return confined(
    place,
    "ro",
    setup,
    ["dac_override"],
    `${PROGRAM} send /volume /${BLOCKS} /${LARGE} /${DONE} ${STREAMS}`,
  );
}

/** Only a file's owner may set its time, hence fowner. */
export function blockReceiverScript(place: RsyncPlace): string {
  return confined(place, "rw", programLines(), ["dac_override", "fowner"], `${PROGRAM} receive /volume ${STREAMS}`);
}

/** A file that the search misses, because it has vanished or for any other reason, is left to rsync. */
function choose({ data, folder }: ManifestPlace, search: string): string {
  return `cd ${quote(data)}\n${search} >${quote(`${folder}/${LARGE}`)} 2>/dev/null || :`;
}

/** Neither Node.js nor tswarm need be installed among the host's programs. */
function programLines(): readonly string[] {
  return [showFile(process.execPath, "node"), showFile(bundlePath("volume-blocks"), "program.cjs")];
}

function showFile(path: string, name: string): string {
  return `: >${name}\nmount --bind -o ro ${quote(path)} ${name}`;
}
