/** Builders of wanted services for table-driven tests. */
import type { VirtualService } from "../../ipvs/load-balancer.js";

export const SOURCE = "10.77.0.10";

/** Builds an IPv4 service with the id `web<mark>` and the virtual address `10.99.0.<mark - 300>`. */
export function web(
  mark: number,
  weights: Readonly<Record<string, number>>,
  over: Partial<VirtualService> = {},
): VirtualService {
  return {
    id: `web${mark}`,
    mark,
    virtual: { address: `10.99.0.${mark - 300}`, sourceAddress: SOURCE },
    published: [],
    destinations: Object.entries(weights).map(([address, weight]) => ({ address, weight })),
    ...over,
  };
}

export const A = "10.77.0.11";
export const B = "10.77.0.12";
export const C = "10.77.0.13";
export const TCP80 = [{ protocol: "tcp", port: 80 }] as const;

export const SOURCE6 = "fd00:77::10";
export const A6 = "fd00:77::11";
export const B6 = "fd00:77::12";

/** Builds an IPv6 service with the id `web<mark>/6` and the virtual address `fd00:99::<mark - 299>`. */
export function web6(
  mark: number,
  weights: Readonly<Record<string, number>>,
  over: Partial<VirtualService> = {},
): VirtualService {
  const virtual = { address: `fd00:99::${(mark - 299).toString(16)}`, sourceAddress: SOURCE6 };
  return web(mark, weights, { id: `web${mark}/6`, virtual, ...over });
}
