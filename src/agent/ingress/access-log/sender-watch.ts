/**
 * Tells a load balancer that disagrees with the proxy about the PROXY protocol from a stranger, who can send the same
 * bytes. It does no I/O.
 */
import { RefusedSender_Fault as Fault, type RefusedSender } from "../../../api/generated/tswarm/v1/access_log.js";
import { MAX_REFUSED_SENDERS } from "../../../model/ingress/access-log.js";
import { isListed } from "../../../model/network/address.js";
import { isPublicAddress } from "../../../model/network/public-address.js";
import type { Sighting } from "../haproxy/failed-connections.js";
import type { ProxySettings } from "../wanted.js";

export interface WatchedSender extends RefusedSender {
  readonly count: number;
  readonly firstMs: number;
  readonly lastMs: number;
}

export interface SenderNote {
  readonly senders: readonly WatchedSender[];
  /** The proxy's routed requests, and when that number has last risen. */
  readonly requests: number;
  readonly servedMs: number;
}

/** A fault lasts when it was seen this often, over this time. */
const LASTING = { count: 3, strangerCount: 10, ms: 60_000 };
/** How long a sender has to be silent to be forgotten. An outage must not end only because its visitors give up. */
const SILENCE_MS = { served: 60_000, unserved: 5 * 60_000, outage: 24 * 3_600_000 };

export class SenderWatch {
  readonly #senders: Map<string, WatchedSender>;
  #requests: number;
  #servedMs: number;

  constructor(note?: SenderNote) {
    this.#senders = new Map(note?.senders.map((one) => [one.address, one]));
    this.#requests = note?.requests ?? 0;
    this.#servedMs = note?.servedMs ?? 0;
  }

  get note(): SenderNote {
    return { senders: [...this.#senders.values()], requests: this.#requests, servedMs: this.#servedMs };
  }

  add({ address, fault }: Sighting, nowMs: number): void {
    const known = this.#senders.get(address) ?? { address, fault, isOutage: false, count: 0, firstMs: nowMs };
    // The map is in the order of the last sightings.
    this.#senders.delete(address);
    const surest = fault === Fault.NOT_TLS ? known.fault : fault;
    this.#senders.set(address, { ...known, fault: surest, count: known.count + 1, lastMs: nowMs });
    if (this.#senders.size <= MAX_REFUSED_SENDERS) return;
    this.#senders.delete(this.note.senders.find(({ isOutage }) => !isOutage)!.address);
  }

  /** Returns the senders that the operator should know of. @param requests all that the proxy has routed */
  judge(settings: Partial<ProxySettings>, requests: number, nowMs: number): readonly RefusedSender[] {
    if (requests > this.#requests) this.#servedMs = nowMs;
    this.#requests = requests;
    return this.note.senders.flatMap((sender) => {
      const { address, fault, count, firstMs, lastMs } = sender;
      const state = this.#servedMs > lastMs ? "served" : sender.isOutage ? "outage" : "unserved";
      const isExpected = isListed(address, settings.senders);
      if (nowMs - lastMs >= SILENCE_MS[state] || isExpected !== (fault === Fault.MISSING_HEADER)) {
        this.#senders.delete(address);
        return [];
      }
      const isOurs = isExpected || !isPublicAddress(address) || isListed(address, settings.trustedProxies);
      const isAlone = this.#servedMs < Math.max(firstMs, nowMs - LASTING.ms);
      const isSure = fault !== Fault.NOT_TLS;
      const isRepeated = count >= LASTING.count;
      const isLasting = isRepeated && (isOurs || count >= LASTING.strangerCount) && lastMs - firstMs >= LASTING.ms;
      const isOutage = sender.isOutage || (isLasting && [isOurs, isAlone, isSure].filter(Boolean).length >= 2);
      this.#senders.set(address, { ...sender, isOutage });
      return isOurs || isLasting || (isAlone && (isSure || isRepeated)) ? { address, fault, isOutage } : [];
    });
  }
}
