/** Draws what happens to some services that keep data. The module is pure. */
import { randomNumbers } from "../../random-numbers.js";

export const HOSTS: readonly string[] = ["host1", "host2", "host3"];
export const SERVICES = ["db", "uploads", "notes", "ledger"] as const;
export type ServiceName = (typeof SERVICES)[number];

export type Step =
  | { readonly kind: "update" | "recreate" | "crash" }
  | { readonly kind: "scale"; readonly replicas: number }
  | { readonly kind: "drain" | "power cut"; readonly host: string };

/** Returns each kind of step in the order that the seed chooses. Each host is drained and loses its power, so no service is spared. */
export function drawStory(seed: number): readonly Step[] {
  const random = randomNumbers(seed);
  const below = (limit: number): number => Math.floor(random() * limit);
  // In this order, each scaling changes the number, and one of them lowers it.
  const replicas = [2 + below(2), 1, 3];
  const left: Step[] = [
    ...(["update", "update", "recreate", "crash"] as const).map((kind) => ({ kind })),
    ...replicas.map((count) => ({ kind: "scale", replicas: count }) as const),
    ...(["drain", "power cut"] as const).flatMap((kind) => HOSTS.map((host) => ({ kind, host }))),
  ];
  const steps = Array.from({ length: left.length }, () => left.splice(below(left.length), 1)[0]!);
  return steps.map((step) => (step.kind === "scale" ? { ...step, replicas: replicas.shift()! } : step));
}
