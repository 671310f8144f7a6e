/**
 * Sees to it that the engine pulls from the agent's registries, which have no TLS. From Docker 29.10 on, an engine that has a list of insecure
 * registries accepts plain HTTP from the loopback interface only if that is in the list. The list is the operator's choice, so it is
 * extended only when an image of the cluster has to be pulled.
 */
import { BlockList, isIPv4 } from "node:net";
import type { Clock } from "../../async/clock.js";
import type { Log } from "../../log/log.js";
import { INSECURE_KEY, LOOPBACK_PREFIX, SETUP_IS_OFF } from "../../model/images/insecure-registries.js";
import type { EngineClient } from "../engine/engine-client.js";
import type { EngineInfo } from "../engine/engine-types.js";
import { LOOPBACK } from "./engine-names.js";

export type LoopbackRemedy =
  /** Extends the list and makes the engine reload. It says what it has done, or throws. */
  | { readonly apply: () => Promise<string> }
  /** Why the node must not do so, and what the operator can do. */
  | { readonly obstacle: string };

export interface LoopbackAccessOptions {
  readonly client: EngineClient;
  readonly remedy: (() => LoopbackRemedy) | undefined;
  readonly clock: Clock;
  /** Called when {@link LoopbackAccess.problem} has changed. */
  readonly onChange: () => void;
  readonly log: Log;
}

const RELOAD_TIMEOUT_MS = 20_000;
const POLL_INTERVAL_MS = 200;

const REFUSAL = `the Docker Engine's setting "${INSECURE_KEY}" does not include ${LOOPBACK_PREFIX}, which the cluster's images need`;
const NOT_LOADED = `the engine has not loaded the changed daemon.json; fix the error that "journalctl -u docker" shows, and run "systemctl reload docker"`;

export function acceptsLoopback({ RegistryConfig: config }: EngineInfo): boolean {
  if (!config) return true;
  const insecure = new BlockList();
  for (const prefix of config.InsecureRegistryCIDRs ?? []) {
    const [address = "", length] = prefix.split("/");
    if (isIPv4(address)) insecure.addSubnet(address, Number(length));
  }
  return insecure.check(LOOPBACK);
}

export class LoopbackAccess {
  readonly #options: LoopbackAccessOptions;
  /** The attempt in progress, which all pulls share. */
  #attempt: Promise<string | undefined> | undefined;
  /** Why the last attempt has failed, until the engine accepts the registries. */
  #failure: string | undefined;
  #problem: string | undefined;

  constructor(options: LoopbackAccessOptions) {
    this.#options = options;
  }

  /** Why the next pull is going to fail, and what to do. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** Takes the engine's newest description. */
  observe(info: EngineInfo): void {
    if (acceptsLoopback(info)) this.#failure = undefined;
    const remedy = acceptsLoopback(info) ? undefined : this.#remedy();
    const obstacle = remedy && "obstacle" in remedy ? remedy.obstacle : this.#failure;
    const problem = obstacle && `${REFUSAL}; ${obstacle}`;
    if (problem === this.#problem) return;
    this.#problem = problem;
    this.#options.onChange();
  }

  /** Extends the list if that is needed. @returns the {@link problem} that remains @throws EngineError */
  obtain(): Promise<string | undefined> {
    this.#attempt ??= this.#try().finally(() => {
      this.#attempt = undefined;
    });
    return this.#attempt;
  }

  async #try(): Promise<string | undefined> {
    const { client, clock, log } = this.#options;
    const ask = () => client.json<EngineInfo>({ path: "/info" });
    let info = await ask();
    const remedy = acceptsLoopback(info) ? undefined : this.#remedy();
    if (remedy && "apply" in remedy) {
      const outcome = await remedy.apply().catch((error: Error) => error);
      if (typeof outcome === "string") {
        const advice = `if a configuration tool rewrites daemon.json, make the tool keep ${LOOPBACK_PREFIX}`;
        log(`containers: the Docker Engine refused the cluster's images: ${outcome}; ${advice}`, "warning");
        const endMs = clock.steady() + RELOAD_TIMEOUT_MS;
        while (!acceptsLoopback(info) && clock.steady() < endMs) {
          await clock.pause(POLL_INTERVAL_MS);
          info = await ask();
        }
      }
      this.#failure = typeof outcome === "string" ? NOT_LOADED : outcome.message;
    }
    this.observe(info);
    return this.#problem;
  }

  #remedy(): LoopbackRemedy {
    return this.#options.remedy?.() ?? { obstacle: SETUP_IS_OFF };
  }
}
