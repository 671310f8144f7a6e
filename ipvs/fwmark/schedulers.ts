/** The IPVS schedulers that implement the algorithms. Each is a kernel module of its own, and skips destinations of weight 0. */
import { type IpvsFamily, type IpvsService, markService } from "../../native-bindings/ipvs/objects.js";
import type { IpvsSocket } from "../../native-bindings/ipvs/socket.js";
import { ALGORITHMS, type Algorithm, algorithmOf, MARK_MIN, type VirtualService } from "../load-balancer.js";

/**
 * Source hash is Maglev hashing (mh). The older sh deals its table out in the order in which destinations were added, so nodes
 * would disagree about most clients; with mh that order decides only the few slots that two destinations claim in the same turn.
 */
const SCHEDULERS: Readonly<Record<Algorithm, { readonly equal: string; readonly weighted: string }>> = {
  "round-robin": { equal: "rr", weighted: "wrr" },
  "source-hash": { equal: "mh", weighted: "mh" },
  "least-connections": { equal: "lc", weighted: "wlc" },
};

/** IP_VS_SVC_F_SCHED1 as mh reads it. Without this flag, mh refuses the clients of a destination whose weight has become 0. */
const MH_FALLBACK = 0x8;

export function schedulerOf(service: VirtualService): string {
  const weights = new Set(service.destinations.map(({ weight }) => weight));
  weights.delete(0);
  return SCHEDULERS[algorithmOf(service)][weights.size > 1 ? "weighted" : "equal"];
}

/** Creates a service with the flags that its scheduler needs. */
export function scheduledService(mark: number, scheduler: string, family?: IpvsFamily): IpvsService {
  return { ...markService(mark, scheduler, family), flags: scheduler === "mh" ? MH_FALLBACK : 0 };
}

/** Finds the algorithms whose schedulers the kernel has, by adding a service with each. Call it in a temporary namespace. */
export function probeAlgorithms(socket: IpvsSocket): readonly Algorithm[] {
  return ALGORITHMS.filter((algorithm) => {
    const services = Object.values(SCHEDULERS[algorithm]).map((name, index) =>
      scheduledService(MARK_MIN + index, name),
    );
    const refused = socket.write(services.map((service) => ({ kind: "add-service", service })));
    socket.flush();
    return refused.size === 0;
  });
}
