/** Selects the services that `up SERVICE…` deploys, and applies --force-recreate. */

import { isScheduled } from "../../model/schedules/labels.js";
import { isStopped } from "../../model/stacks/handover-stop.js";
import { isScaledToZero } from "../../model/stacks/user-stop.js";
import { JOINED_LABEL, joinedMembers, joinVolumes } from "../../model/volumes/joined-volumes.js";
import { readWorkload } from "../../model/workload.js";
import { type LiveObjects, nameOf } from "../../rollout/plan/live-stack.js";
import { asOneShot } from "../../rollout/plan/one-shots.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import { withLabels } from "../../stacks/compose/meaning/changes.js";
import { readStackFiles } from "../../stacks/compose/request.js";
import { ComposeWarnings, shortList } from "../../stacks/compose/warnings.js";
import { UsageError } from "../failure.js";
import type { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";
import type { ComposeProject } from "./project.js";

/** Naming a service enables its profiles. @throws ClientError */
export function withProfilesOf(names: readonly string[], project: ComposeProject): ComposeProject {
  if (names.length === 0) return project;
  const services = new Map(readStackFiles(project, new ComposeWarnings()).root.get("services")?.entries());
  const own = names.flatMap((name) => {
    const service = services.get(name);
    if (!service)
      throw new UsageError(
        `the project ${project.name} has no service ${name}; its services are ${shortList([...services.keys()])}`,
      );
    return service.get("profiles")?.texts("orOne") ?? [];
  });
  return { ...project, profiles: [...project.profiles, ...own] };
}

/** Keeps the named services and those that they depend on; without names, all. */
export function selectServices(stack: Stack, names: readonly string[], flags: FlagReader): Stack {
  const named = stack.services.filter(({ name }) => names.length === 0 || names.includes(name));
  const kept = new Set(named.map(({ name }) => name));
  for (const name of flags.has("--no-deps") ? [] : kept) {
    for (const { service } of stack.services.find((one) => one.name === name)?.dependsOn ?? []) kept.add(service);
  }
  const chosen = stack.services.filter(({ name }) => kept.has(name));
  const others = stack.services.filter(({ name }) => !kept.has(name));
  const [needed, ofOthers] = [chosen.flatMap(payloadsOf), others.flatMap(payloadsOf)];
  const isWanted = (name: string) => needed.includes(name) || !ofOthers.includes(name);
  return {
    ...stack,
    services: chosen.map((one) => ({
      ...one,
      dependsOn: one.dependsOn.filter(({ service }) => kept.has(service)),
      // Whether it runs once depends on services that may be left out.
      spec: others.length > 0 ? asOneShot(one, stack.services) : one.spec,
      isForced: (flags.isSet("--force-recreate") || flags.isSet("--renew-anon-volumes")) && named.includes(one),
    })),
    secrets: stack.secrets.filter((spec) => isWanted(nameOf({ spec }))),
    configs: stack.configs.filter((spec) => isWanted(nameOf({ spec }))),
    inactive: [...(stack.inactive ?? []), ...others.map(nameOf)],
  };
}

/** Keeps new volumes from getting different nodes, if a service that is deployed later needs them together. */
export function withJoinedVolumes(services: readonly StackService[], whole: Stack): readonly StackService[] {
  const all = whole.services.map(({ name: id, spec }) => ({ id, spec }));
  const sets = joinVolumes(all, () => undefined).filter((set) => set.names.length > 1 && !joinedMembers(set));
  return services.map((one) => {
    const names = sets.find(({ slots }) => slots.some(({ service }) => service.id === one.name))?.names;
    return names ? withLabels(one, { [JOINED_LABEL]: names.join() }) : one;
  });
}

/** Selects what `up` deploys. The leader learns only of these services, so they name the volumes of the others. */
export function selectForUp(whole: Stack, names: readonly string[], flags: FlagReader): Stack {
  const stack = selectServices(whole, names, flags);
  if (stack.services.length === whole.services.length) return stack;
  return { ...stack, services: withJoinedVolumes(stack.services, whole) };
}

/** Starts the named services that somebody has scaled to 0, and names the others. A number in the file always applies. */
export function withScaledToZero({ args, terminal }: Invocation, stack: Stack, live: LiveObjects): Stack {
  const idle = live.services
    .filter((one) => isScaledToZero(one.spec) && !isStopped(one.spec) && !isScheduled(one))
    .map(nameOf);
  const services = stack.services.map((one) => {
    if (one.hasReplicas || one.spec.mode?.$case !== "replicated" || !idle.includes(nameOf(one))) return one;
    if (args.includes(one.name)) return { ...one, hasReplicas: true };
    printWarnings(terminal, [
      `service ${one.name} was scaled to 0 earlier, and stays at 0; to start it, run "tsctl up ${one.name}"`,
    ]);
    return one;
  });
  return { ...stack, services };
}

export function payloadsOf({ spec }: StackService): readonly string[] {
  const { secrets, configs } = readWorkload(spec.task).settings;
  return [...secrets.map(({ secretName }) => secretName), ...configs.map(({ configName }) => configName)];
}
