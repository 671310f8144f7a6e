/** Adds to a snapshot the copies of volumes that hold files. */
import { ANONYMOUS_DATA_LABEL } from "../../model/labels/node-labels.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { unlessFailed } from "../../operations/failure.js";
import { type FilledCopies, findFilledCopies, NO_COPIES } from "../../operations/volumes/filled-copies.js";
import { askForPins } from "./pins.js";
import { LEADER_TIMEOUT_MS, POLLED, type Source, whole } from "./source.js";

/** The nodes are asked only once a service has had a volume, or while there is a Compose project or a task with files in an anonymous volume. */
export const FILLED_COPIES: Source<FilledCopies> = {
  async ask({ connection, nodes, services, timeoutMs = LEADER_TIMEOUT_MS }) {
    const pins = await askForPins(connection, timeoutMs);
    if (!pins) return undefined;
    const hasProject = (await services).some(({ spec }) => hasComposeMeaning(spec?.annotations?.labels));
    const hasFiles = (await nodes).some(({ description }) => description?.engine?.labels[ANONYMOUS_DATA_LABEL]);
    if (pins.pins.length === 0 && !hasProject && !hasFiles) return NO_COPIES;
    return unlessFailed(findFilledCopies(connection, await nodes, pins.pins, timeoutMs));
  },
  forViewer: whole,
  topic: "the copies of volumes",
  ...POLLED,
};
