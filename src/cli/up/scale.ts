/** Applies `up --scale`, which does what `service scale` does: it changes the number of replicas, and nothing else. */
import { ownerName } from "../../model/sidecars.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { Stack } from "../../rollout/stack.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { UsageError } from "../failure.js";
import type { FlagReader } from "../flag-reader.js";
import { readScales } from "../service/scale.js";

/** @param stack the services that are deployed @throws UsageError */
export function withScales(stack: Stack, flags: FlagReader): Stack {
  // A sidecar has as many replicas as its owner.
  const sandboxOf = (one: Stack["services"][number]): string => ownerName(one.spec.task) ?? nameOf(one);
  const wanted = new Map<string, number>();
  for (const { service: name, replicas, argument } of readScales(flags.texts("--scale"))) {
    const service = stack.services.find((one) => one.name === name);
    const error = (reason: string) => new UsageError(`--scale ${argument}: ${reason}`);
    if (!service)
      throw error(
        `there is no service "${name}" to scale; the services being deployed are ${shortList(stack.services.map((one) => one.name))}`,
      );
    if (service.spec.mode?.$case !== "replicated")
      throw error(
        `cannot scale ${name}, because it is a global service or a job; change its deploy section in the Compose file instead`,
      );
    if ((wanted.get(sandboxOf(service)) ?? replicas) !== replicas)
      throw error(
        "services that share a network by network_mode need the same number of replicas; give them the same number, or scale only one of them, which scales the others too",
      );
    wanted.set(sandboxOf(service), replicas);
  }
  const services = stack.services.map((one) => {
    const replicas = wanted.get(sandboxOf(one));
    if (replicas === undefined) return one;
    return {
      ...one,
      hasReplicas: true,
      spec: { ...one.spec, mode: { $case: "replicated", value: { replicas } } as const },
    };
  });
  return { ...stack, services };
}
