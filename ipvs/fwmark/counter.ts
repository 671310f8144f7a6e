/**
 * Reads the counters that IPVS keeps for every destination anyway. The kernel sums them every two seconds, so they lag by as much, and the
 * last two seconds of a destination that is removed are lost.
 */
import type { IpvsStatistics } from "../../native-bindings/ipvs/objects.js";
import type { IpvsSocket } from "../../native-bindings/ipvs/socket.js";
import { KernelSockets } from "../kernel-sockets.js";
import type { VirtualService } from "../load-balancer.js";
import type { ServiceChanges } from "../service-changes.js";
import { DriverCounter, growth } from "../traffic-counter.js";
import { keyOf } from "./ipvs-state.js";
import { withUdpServices } from "./udp-services.js";

export class IpvsCounter extends DriverCounter {
  /** The counters as they were last read, by mark and address. */
  readonly #seen = new Map<number, ReadonlyMap<string, IpvsStatistics>>();
  /** The packets of each service when its destinations were last read, by mark. */
  readonly #packets = new Map<number, number>();
  /** The marks of the services whose packets had grown at the last reading. */
  #lastBusy: ReadonlySet<number> = new Set();
  /** Whether the counts of an earlier run are known, which are not counted again. */
  #hasBegun = false;

  protected beforeChange({ removed, changed }: ServiceChanges, wanted: readonly VirtualService[]): void {
    using kernel = new KernelSockets();
    if (!this.#hasBegun) this.#readAll(kernel.ipvs, wanted);
    for (const service of withUdpServices([...removed, ...changed.map(({ before }) => before)])) {
      this.#readService(kernel.ipvs, service, true);
    }
    for (const { mark } of withUdpServices(removed)) {
      this.#seen.delete(mark);
      this.#packets.delete(mark);
    }
  }

  /** A destination that returns while the kernel still has its connections also has its old counts. */
  protected override afterChange({ changed }: ServiceChanges): void {
    using kernel = new KernelSockets();
    for (const service of withUdpServices(changed.map(({ after }) => after))) {
      this.#readService(kernel.ipvs, service, false);
    }
  }

  protected read(): void {
    using kernel = new KernelSockets();
    this.#readAll(kernel.ipvs, this.services);
  }

  /** One list tells which services had traffic, so that idle ones cost no request each. */
  #readAll(socket: IpvsSocket, services: readonly VirtualService[]): void {
    const busy = new Set<number>();
    for (const { key, statistics } of socket.services()) {
      if (!("mark" in key)) continue;
      const packets = statistics.packetsIn + statistics.packetsOut;
      if (packets === (this.#packets.get(key.mark) ?? 0)) continue;
      this.#packets.set(key.mark, packets);
      busy.add(key.mark);
    }
    // The kernel sums a service and its destinations at different moments, so they are read once more when it has become idle.
    const due = new Set([...busy, ...this.#lastBusy]);
    this.#lastBusy = busy;
    for (const service of due.size > 0 ? withUdpServices(services) : []) {
      if (due.has(service.mark)) this.#readService(socket, service, this.#hasBegun);
    }
    this.#hasBegun = true;
  }

  /** @param countsNew whether a destination that was not seen before has begun at 0 */
  #readService(socket: IpvsSocket, service: VirtualService, countsNew: boolean): void {
    const before = this.#seen.get(service.mark);
    const now = new Map(socket.destinations(keyOf(service)).map(({ address, statistics }) => [address, statistics]));
    for (const [address, { connections, bytesIn, bytesOut }] of now) {
      const earlier = before?.get(address);
      if (!earlier && !countsNew) continue;
      this.sums.add(service.id, address, {
        connections: growth(earlier?.connections, connections),
        requestBytes: growth(earlier?.bytesIn, bytesIn),
        responseBytes: growth(earlier?.bytesOut, bytesOut),
      });
    }
    this.#seen.set(service.mark, now);
  }
}
