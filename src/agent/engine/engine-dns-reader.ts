/** Reads the DNS settings of the node's engine from its command line and its daemon.json, because its API does not tell them. */
import { readFileSync } from "node:fs";
import { attempt } from "../../async/attempt.js";
import { DEFAULT_ENGINE_CONFIG, engineProcess } from "../../host/installed-engines.js";
import { readIfExists } from "../../host/missing-file.js";
import type { Log } from "../../log/log.js";
import { type EngineDns, parseEngineDns } from "../../model/network/engine-dns.js";
import { isMapping } from "../../model/text/decode.js";
import { chosenEngine } from "./oci-runtime.js";

const DEFAULT_PID_FILE = "/var/run/docker.pid";

export class EngineDnsReader {
  readonly #stateDir: string;
  readonly #log: Log;
  /** What daemon.json last contained. An engine keeps running while somebody breaks that file, and so do the names of new tasks. */
  #config: Readonly<Record<string, unknown>> = {};
  #problem: string | undefined;

  constructor(stateDir: string, log: Log) {
    this.#stateDir = stateDir;
    this.#log = log;
  }

  /** @returns undefined if the engine has no such settings */
  read(): EngineDns | undefined {
    const chosen = chosenEngine(this.#stateDir);
    const engine = engineProcess(Number(attempt(() => readFileSync(chosen?.pidFile ?? DEFAULT_PID_FILE, "utf8"))));
    const commandLine = engine && attempt(() => readFileSync(`/proc/${engine.pid}/cmdline`, "utf8"));
    this.#readConfig(chosen?.configFile ?? engine?.configFile ?? DEFAULT_ENGINE_CONFIG);
    return parseEngineDns(commandLine?.split("\0") ?? [], this.#config);
  }

  #readConfig(path: string): void {
    try {
      // The engine accepts an empty file, and a byte order mark, which `trim` removes.
      const config: unknown = JSON.parse(readIfExists(path)?.trim() || "{}");
      this.#config = isMapping(config) ? config : {};
      this.#problem = undefined;
    } catch (error) {
      // The message of a syntax error quotes the file, which may contain the password of a proxy.
      const cause = error instanceof SyntaxError ? "it is not valid JSON" : (error as Error).message;
      const problem = `cannot read the Docker Engine's DNS settings from ${path}: ${cause}; new containers get the settings that were last read, or else the host's; correct the file`;
      if (problem !== this.#problem) this.#log(problem, "warning");
      this.#problem = problem;
    }
  }
}
