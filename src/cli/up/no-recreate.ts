/** Applies `up --no-recreate`: a service that exists keeps its specification. It is only started and scaled. */

import { withoutStop } from "../../model/stacks/user-stop.js";
import { Refusal } from "../../rollout/checks/refusal.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { ServicePlan } from "../../rollout/plan/plan.js";
import { replacesTasks } from "../../rollout/plan/service-change.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { FlagReader } from "../flag-reader.js";
import { payloadsOf } from "./selection.js";
import type { SelectionFacts, StageResult } from "./stage.js";

const PAYLOAD_FIELD = /^(secret|config) (.+)$/;

/** Keeps the existing services from the later stages, which choose images and files, and adds them again at the end. */
export function keepExisting(stack: Stack, { given, live }: SelectionFacts): StageResult {
  if (!new FlagReader(given.flags).has("--no-recreate")) return { stack };
  const kept = stack.services.flatMap((service): StackService | [] => {
    const deployed = live.services.find((one) => nameOf(one) === nameOf(service))?.spec;
    if (!deployed) return [];
    const {
      name,
      dependsOn,
      spec: { mode },
    } = service;
    const started = withoutStop(deployed);
    const hasReplicas = service.hasReplicas && mode?.$case === "replicated" && started.mode?.$case === "replicated";
    return { name, dependsOn, hasReplicas, isKept: true, spec: hasReplicas ? { ...started, mode } : started };
  });
  const services = stack.services.filter(({ name }) => !kept.some((one) => one.name === name));
  const needed = services.flatMap(payloadsOf);
  const ofKept = stack.services.filter((one) => !services.includes(one)).flatMap(payloadsOf);
  const isWanted = (name: string): boolean => needed.includes(name) || !ofKept.includes(name);
  return {
    stack: {
      ...stack,
      services,
      secrets: stack.secrets.filter((spec) => isWanted(nameOf({ spec }))),
      configs: stack.configs.filter((spec) => isWanted(nameOf({ spec }))),
    },
    finish: (others) => ({ ...others, services: [...kept, ...others.services] }),
    check(plan) {
      const added = plan.services.flatMap(({ live: present, wanted }) => (present ? [] : wanted.name));
      const texts = plan.services.flatMap((one) =>
        one.live && replacesTasks(one.changes) ? replacementText(one, added) : [],
      );
      if (texts.length > 0) throw new Refusal(texts);
    },
  };
}

/** @param added the services that are not deployed yet */
function replacementText({ wanted: { name }, changes }: ServicePlan, added: readonly string[]): string {
  const fields = changes.filter((change) => replacesTasks([change])).map(({ field }) => field);
  const quoted = shortList(fields.map((field) => `"${field}"`));
  const change = `the deployment would change the ${fields.length === 1 ? "setting" : "settings"} ${quoted} of ${name}`;
  const fact = `service ${name} would be replaced despite --no-recreate`;
  const accept = `to let ${name} be replaced, leave out --no-recreate`;
  if (added.length === 0) return `${fact}; ${change}; ${accept}`;
  const services = `${added.length === 1 ? "service" : "services"} ${shortList(added)}`;
  const payloads = shortList(fields.map((field) => field.replace(PAYLOAD_FIELD, '$1 "$2"')));
  const cause = fields.every((field) => PAYLOAD_FIELD.test(field))
    ? `${name} shares ${payloads} with the new ${services}; the content of ${payloads} has changed, and a deployment of the whole project would give the new content to ${name} too`
    : change;
  return `${fact}; ${cause}; ${accept}; to add ${services} without touching ${name}, run "tsctl up --no-deps ${added.join(" ")}"`;
}

/** Refuses the flags that contradict --no-recreate or --scale. @throws UsageError */
export function refuseBesideKept(flags: FlagReader): void {
  if (flags.isSet("--images-only")) flags.refuse(["--scale", "--no-recreate"], "cannot be combined with --images-only");
  if (!flags.has("--no-recreate")) return;
  const resolves = flags.value("--resolve-image", String) === "always" ? ["--resolve-image"] : [];
  flags.refuse(
    ["--force-recreate", "--renew-anon-volumes", "--keep-images", ...resolves],
    "cannot be combined with --no-recreate",
  );
}
