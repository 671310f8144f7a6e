/** Holds what a node's proxy serves. It takes the leader's configs as the agent's proxy does, but runs no HAProxy. */
import { keepingRoutes } from "../../../src/agent/ingress/kept-routes.js";
import { ProxyFeed, type ReceivedConfig } from "../../../src/agent/ingress/proxy-feed.js";
import type { ProxySettings } from "../../../src/agent/ingress/wanted.js";
import type { LinkedProxy } from "../../../src/agent/link/relay-directory.js";
import type { Keeper } from "../../../src/agent/recovery/survivor.js";
import type { ProxyUpdate } from "../../../src/api/generated/tswarm/v1/ingress.js";

export class SimulatedProxy implements LinkedProxy, Keeper {
  served: ProxySettings | undefined;
  #feed = new ProxyFeed();
  #sent: ReceivedConfig | undefined;
  #kept: ReadonlySet<string> = new Set();

  /** @param onServed gets the revision of the leader's config */
  constructor(private readonly onServed: (revision: number) => void) {}

  linkUp(): void {
    this.#feed = new ProxyFeed();
    this.#sent = undefined;
  }

  received(update: ProxyUpdate): void {
    this.#sent = this.#feed.take(update) ?? this.#sent;
    this.#serve();
  }

  keep(serviceIds: ReadonlySet<string>): void {
    this.#kept = serviceIds;
    this.#serve();
  }

  #serve(): void {
    if (!this.#sent) return;
    const { settings, revision } = this.#sent;
    this.served = settings && this.served ? keepingRoutes(settings, this.served, this.#kept) : settings;
    this.onServed(revision);
  }
}
