/** Answers `/_ping`, from whose headers clients negotiate the API version. */
import type { ServerResponse } from "node:http";
import { ApiError } from "../route.js";
import { localStateName } from "../swarm/routes/info.js";
import type { EngineProxy } from "./engine-proxy.js";
import type { NodeInfoCache } from "./node-info-cache.js";
import { NEWEST_VERSION } from "./router.js";

/** The timeout of the engine's ping. It is short, because clients ping before their commands, and those for the cluster work without the engine. */
const TIMEOUT_MS = 2000;

type Headers = Readonly<Record<string, string>>;

export class Ping {
  readonly #engine: EngineProxy;
  readonly #facts: NodeInfoCache;
  #version = NEWEST_VERSION;

  constructor(engine: EngineProxy, facts: NodeInfoCache) {
    this.#engine = engine;
    this.#facts = facts;
  }

  /** The headers that every response has. */
  get common(): Headers {
    return {
      "Api-Version": `1.${this.#version}`,
      "Docker-Experimental": "false",
      Ostype: "linux",
      Server: "tswarm (linux)",
    };
  }

  async answer(method: string, response: ServerResponse): Promise<void> {
    if (method !== "GET" && method !== "HEAD") throw new ApiError(404, "page not found");
    const [builder, swarm] = await Promise.all([this.#askEngine(), this.#swarm()]);
    const body = method === "HEAD" ? "" : "OK";
    const headers = {
      ...this.common,
      ...(builder ? { "Builder-Version": builder } : {}),
      ...(swarm ? { Swarm: swarm } : {}),
      "Cache-Control": "no-cache, no-store, must-revalidate",
      Pragma: "no-cache",
      "Content-Type": "text/plain; charset=utf-8",
      "Content-Length": body.length,
    };
    response.writeHead(200, headers).end(body);
  }

  /**
   * Reads the engine's API version. The lower version of both backends is announced, since a client uses one for both. @returns the engine's builder
   * version
   */
  async #askEngine(): Promise<string | undefined> {
    if (this.#engine.isAbsent) {
      this.#version = NEWEST_VERSION;
      return undefined;
    }
    try {
      const { headers } = await this.#engine.request({ method: "GET", url: "/_ping", timeoutMs: TIMEOUT_MS });
      const [, minor = NEWEST_VERSION] = /^1\.(\d+)$/.exec(String(headers["api-version"])) ?? [];
      this.#version = Math.min(NEWEST_VERSION, Number(minor));
      return headers["builder-version"] as string | undefined;
    } catch {
      // The cluster's routes work without the engine.
      return undefined;
    }
  }

  async #swarm(): Promise<string | undefined> {
    try {
      const info = await this.#facts.info();
      const state = localStateName(info);
      return state === "active" ? `active/${(await this.#facts.isManager()) ? "manager" : "worker"}` : state;
    } catch {
      return undefined;
    }
  }
}
