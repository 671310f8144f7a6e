/** Draws what happens to some services that keep data. The module is pure. */
import { randomNumbers } from "../../random-numbers.js";

export const HOSTS: readonly string[] = ["host1", "host2", "host3"];
export const SERVICES = ["db", "uploads", "notes", "ledger"] as const;
export type ServiceName = (typeof SERVICES)[number];

export type Step =
  | { readonly kind: "update" | "recreate" | "crash" }
  | { readonly kind: "scale"; readonly replicas: number }
  | { readonly kind: "drain" | "power cut"; readonly host: string };

/** Returns each kind of step, and each drain, at least once, in the order that the seed chooses. */
export function drawStory(seed: number): readonly Step[] {
  const random = randomNumbers(seed);
  const below = (limit: number): number => Math.floor(random() * limit);
  const left: Step[] = [
    ...(["update", "update", "recreate", "crash"] as const).map((kind) => ({ kind })),
    ...[1, 2 + below(2), 3].map((replicas) => ({ kind: "scale", replicas }) as const),
    ...HOSTS.map((host) => ({ kind: "drain", host }) as const),
    ...[0, 1].map(() => ({ kind: "power cut", host: HOSTS[below(HOSTS.length)]! }) as const),
  ];
  return Array.from({ length: left.length }, () => left.splice(below(left.length), 1)[0]!);
}
