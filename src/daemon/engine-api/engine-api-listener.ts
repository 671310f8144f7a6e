/** Holds the listening sockets of the Engine API, whose thread runs only while the API is used. */
import type { Log } from "../../log/log.js";
import { ThreadListener } from "../thread-listener.js";
import type { ListeningSocket } from "./listening-socket.js";
import type { ApiThreadData } from "./protocol.js";

export interface EngineApiListenerOptions extends Omit<ApiThreadData, "listeners"> {
  readonly sockets: readonly ListeningSocket[];
  readonly log: Log;
}

/**
 * The limit of the thread's old generation. A thousand clients with long requests need less; a thread that needs more has a defect, ends, and is
 * started again.
 */
const MAX_HEAP_MB = 256;
/**
 * The limit of the thread's young generation, into which V8 grows only when it has to. It holds the garbage of long lists and the objects of a
 * hundred requests that wait for the managers. With less, these objects are promoted to the old generation, and collecting them there costs more CPU
 * time than the requests themselves.
 */
const YOUNG_HEAP_MB = 24;

export class EngineApiListener extends ThreadListener {
  constructor({ sockets, log, ...data }: EngineApiListenerOptions) {
    const resourceLimits = { maxOldGenerationSizeMb: MAX_HEAP_MB, maxYoungGenerationSizeMb: YOUNG_HEAP_MB };
    super({ title: "Docker Engine API", bundle: "engine-api", sockets, data, resourceLimits, log });
  }
}
