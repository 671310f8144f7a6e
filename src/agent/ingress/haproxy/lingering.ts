/**
 * Keeps some backends for a while after their last route. A request may still wait in one for its password or for the login service, and needs the
 * servers afterwards. After a reload, the old worker also asks the login service through the new one. This module is pure.
 */
import type { ProxyWanted } from "../wanted.js";
import { type Layout, taskServers } from "./layout.js";
import type { Served } from "./plan.js";
import { choiceOfName } from "./servers.js";

export class LingeringBackends {
  /** @property untilMs undefined while the backend is wanted */
  readonly #backends = new Map<string, { rules: string; servers: ReadonlySet<string>; untilMs?: number }>();

  constructor(private readonly lingerMs: number) {}

  /** @param loaded the worker's backends; no other has requests */
  addTo(layout: Layout, tasks: ProxyWanted["servers"], loaded: Served["backends"], nowMs: number): Layout {
    for (const name of layout.waiting) {
      this.#backends.set(name, { rules: layout.backends.get(name)!, servers: layout.servers.get(name)! });
    }
    if (this.#backends.size === layout.waiting.length) return layout;
    const backends = new Map(layout.backends);
    const servers = new Map(layout.servers);
    for (const [name, last] of this.#backends) {
      if (backends.has(name)) continue;
      last.untilMs ??= nowMs + this.lingerMs;
      if (nowMs >= last.untilMs || !loaded.has(name)) {
        this.#backends.delete(name);
        continue;
      }
      const choice = choiceOfName(name);
      backends.set(name, last.rules);
      servers.set(name, choice ? taskServers(tasks.get(layout.maps.services.get(name) ?? ""), choice) : last.servers);
    }
    return { ...layout, backends, servers };
  }
}
