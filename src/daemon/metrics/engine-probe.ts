/** Asks the Docker Engine whether it answers, and where it keeps its images and containers. */
import { EngineClient } from "../../agent/engine/engine-client.js";
import type { EngineInfo } from "../../agent/engine/engine-types.js";

/** A request outlives the scrape that began it, and the next scrapes wait for the same one; this bounds how old its answer can be. */
const TIMEOUT_MS = 5000;

export class EngineProbe {
  readonly #client: EngineClient;
  #isRootCurrent = false;
  /** The engine's data root, as last known. */
  dataRoot: string | undefined;

  constructor(socket: string) {
    this.#client = new EngineClient(socket);
  }

  /** @returns undefined when the engine does not answer @throws EngineError */
  async ask(): Promise<true | undefined> {
    if (!(await this.#client.isListening(TIMEOUT_MS))) {
      this.#isRootCurrent = false;
      return undefined;
    }
    // The engine starts programs to answer /info, which is too much for every scrape.
    if (this.#isRootCurrent) return true;
    this.dataRoot = (await this.#client.json<EngineInfo>({ path: "/info", timeoutMs: TIMEOUT_MS })).DockerRootDir;
    this.#isRootCurrent = true;
    return true;
  }

  close(): void {
    this.#client.close();
  }
}
