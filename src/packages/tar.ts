/** Makes the tar archive of a package's entries. Pure. */
import { padding, TAR_TYPE } from "../tar/format.js";
import { tarEnd, tarHeader } from "../tar/write.js";
import { type Entry, MODES } from "./layout.js";

export function writeTar(entries: readonly Entry[], epochSeconds: number): Buffer {
  const parts = entries.flatMap(({ path, mode, content }) => {
    const isLink = mode === MODES.link;
    const isFolder = mode === MODES.folder;
    const data = isLink ? Buffer.alloc(0) : content;
    const header = tarHeader({
      path: Buffer.from(isFolder ? `${path}/` : path).toString("latin1"),
      type: isFolder ? TAR_TYPE.folder : isLink ? TAR_TYPE.symbolicLink : TAR_TYPE.file,
      mode,
      size: data.length,
      modifiedSeconds: epochSeconds,
      linkTarget: isLink ? content.toString("latin1") : "",
    });
    return [header, data, padding(data.length)];
  });
  return Buffer.concat([...parts, tarEnd()]);
}
