/**
 * Remembers the labels and generic resources of an engine until the next reboot. An agent that restarts may register before its engine has answered,
 * and the leader would evict every task that depends on them.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { GenericResource } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { attempt } from "../../../async/attempt.js";
import type { Log } from "../../../log/log.js";
import type { EngineInfo } from "../../engine/engine-types.js";
import { engineLabels } from "./engine-facts.js";
import { engineResources } from "./engine-resources.js";

interface Facts {
  readonly labels: Readonly<Record<string, string>>;
  readonly generic: readonly GenericResource[];
}

const NONE: Facts = { labels: {}, generic: [] };

export class DeclaredFacts {
  readonly #file: string;
  readonly #log: Log;
  #known: Facts | undefined;

  constructor(runDir: string, log: Log) {
    this.#file = join(runDir, "engine-facts.json");
    this.#log = log;
  }

  /** What the engine said last. */
  get last(): Facts {
    this.#known ??= this.#read();
    return this.#known;
  }

  observe(info: EngineInfo): void {
    const facts = { labels: engineLabels(info), generic: engineResources(info) };
    if (isDeepStrictEqual(facts, this.last)) return;
    this.#known = facts;
    try {
      mkdirSync(dirname(this.#file), { recursive: true });
      writeFileSync(this.#file, JSON.stringify(facts));
    } catch (error) {
      this.#log(`containers: cannot record the engine's labels: ${(error as Error).message}`, "warning");
    }
  }

  #read(): Facts {
    // Most engines declare nothing, and have no file.
    return { ...NONE, ...attempt(() => JSON.parse(readFileSync(this.#file, "utf8")) as Facts) };
  }
}
