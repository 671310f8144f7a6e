/**
 * Holds the listening sockets of the Engine API, whose thread runs only while the API is used. A node without clients therefore spends no memory on the
 * server.
 */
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

export class EngineApiListener extends ThreadListener {
  constructor({ sockets, log, ...data }: EngineApiListenerOptions) {
    const resourceLimits = { maxOldGenerationSizeMb: MAX_HEAP_MB };
    super({ title: "Docker Engine API", bundle: "engine-api", sockets, data, resourceLimits, log });
  }
}
