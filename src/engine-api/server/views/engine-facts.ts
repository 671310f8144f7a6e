/** What the views of containers need from the engine beyond the answer that they edit. Each question has a fallback for an engine that does not answer. */

import { OCI_RUNTIME } from "../../../model/nodes/oci-runtime.js";
import type { InspectedContainer } from "../attached/container-json.js";
import { bodyOf } from "../backends.js";
import type { EngineProxy } from "../engine-proxy.js";

const USUAL_RUNTIME = "runc";
/** `/info` starts several programs, and the default runtime changes only with the engine's configuration. */
const RUNTIME_CACHED_MS = 30_000;
/** An inspection waits while the engine works on the container, and a list is not to wait with it for long. */
const TIMEOUT_MS = 5000;
const MAX_CONCURRENT_INSPECTIONS = 8;
/** The size at which the cache of exposed ports is cleared: several times what a node runs. */
const MAX_CACHED_CONTAINERS = 4096;

export class EngineFacts {
  readonly #engine: EngineProxy;
  readonly #exposed = new Map<string, readonly string[]>();
  #runtime: Promise<string> | undefined;

  constructor(engine: EngineProxy) {
    this.#engine = engine;
  }

  /** Returns the runtime that tswarm's passes its containers on to. */
  defaultRuntime(): Promise<string> {
    this.#runtime ??= this.#get<{ readonly DefaultRuntime?: string }>("/info").then((info) => {
      const forget = () => {
        this.#runtime = undefined;
      };
      setTimeout(forget, info ? RUNTIME_CACHED_MS : 0).unref();
      return info?.DefaultRuntime && info.DefaultRuntime !== OCI_RUNTIME ? info.DefaultRuntime : USUAL_RUNTIME;
    });
    return this.#runtime;
  }

  /** Returns the id of the network `bridge`, or of `none` on an engine without it. */
  async bridgeId(): Promise<string> {
    type Network = { readonly Id: string };
    return ((await this.#get<Network>("/networks/bridge")) ?? (await this.#get<Network>("/networks/none")))?.Id ?? "";
  }

  /** Returns the ports that containers expose, such as "80/tcp", by container id. They never change, so each container is inspected once. */
  async exposedPorts(ids: readonly string[]): Promise<ReadonlyMap<string, readonly string[]>> {
    if (this.#exposed.size > MAX_CACHED_CONTAINERS) this.#exposed.clear();
    const missing = ids.filter((id) => !this.#exposed.has(id));
    const endMs = performance.now() + TIMEOUT_MS;
    const inspectRest = async () => {
      for (let id = missing.pop(); id !== undefined && performance.now() < endMs; id = missing.pop()) {
        const found = await this.#get<InspectedContainer>(`/containers/${id}/json`);
        if (found) this.#exposed.set(id, Object.keys(found.Config.ExposedPorts ?? {}));
      }
    };
    await Promise.all(Array.from({ length: MAX_CONCURRENT_INSPECTIONS }, inspectRest));
    return this.#exposed;
  }

  #get<T>(url: string): Promise<T | undefined> {
    return this.#engine
      .request({ method: "GET", url, timeoutMs: TIMEOUT_MS })
      .then(bodyOf<T>)
      .catch(() => undefined);
  }
}
