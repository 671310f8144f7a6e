/**
 * Rules advise a command for one service. For a service of a stack this module translates it, since the next deployment
 * undoes such a change, and the rollback of one service leaves half a release. It is pure.
 */

import { HTTP_CERTIFICATE_LABEL, HTTP_PORT_LABEL, HTTP_WEIGHT_LABEL } from "../../model/ingress/http-routes.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { DNS_STARTING_TASKS_LABEL } from "../../model/network/service-traffic.js";
import { ALLOW_LABEL } from "../../model/rehearsal.js";
import { splitWords } from "../../model/text/split-words.js";
import type { ClusterSnapshot } from "../cluster-snapshot.js";
import { serviceName } from "../objects.js";
import type { Problem } from "./problem.js";
import { deployCommand, wayBackNotes, wayBackOf } from "./stacks.js";
import { tsctl } from "./wording.js";

interface Advice {
  readonly notes: readonly string[];
  /** Undefined where the rule's command stays. */
  readonly command?: string;
}

/** The flags that write a label, each with what it means for `deploy.labels`. */
const LABEL_EDITS: Readonly<Record<string, (value: string) => string>> = {
  "--label-add": (label) => `set "${label}" in`,
  "--label-rm": (name) => `remove ${name} from`,
  "--http-port": (port) => `set "${HTTP_PORT_LABEL}=${port}" in`,
  "--http-weight": (weight) => `set "${HTTP_WEIGHT_LABEL}=${weight}" in`,
  "--http-certificate": (source) => `set "${HTTP_CERTIFICATE_LABEL}=${source}" in`,
  "--dns-starting-tasks": () => `set "${DNS_STARTING_TASKS_LABEL}=true" in`,
};

const COMPOSE_KEYS: Readonly<Record<string, string>> = {
  "--constraint-rm": "deploy.placement.constraints",
  "--dns-rm": "dns",
  "--health-start-period": "healthcheck.start_period",
  "--init": "init",
  "--limit-cpu": "deploy.resources.limits.cpus",
  "--limit-memory": "deploy.resources.limits.memory",
  "--limit-pids": "deploy.resources.limits.pids",
  "--mount-add": "shm_size, which docker stack deploy ignores, or the tmpfs at /dev/shm,",
  "--network-add": "networks",
  "--no-healthcheck": "healthcheck",
  "--publish-rm": "ports",
  "--pull": "pull_policy",
  "--replicas": "deploy.replicas",
  "--replicas-max-per-node": "deploy.placement.max_replicas_per_node",
  "--reserve-cpu": "deploy.resources.reservations.cpus",
  "--reserve-memory": "deploy.resources.reservations.memory",
  "--restart-condition": "deploy.restart_policy.condition",
};

export function withStackAdvice(snapshot: ClusterSnapshot, problems: readonly Problem[]): readonly Problem[] {
  const stacks = new Map([...snapshot.services.values()].map((service) => [serviceName(service), stackOf(service)]));
  return problems.map((problem) => {
    const [, object, verb, ...args] = splitWords(problem.command) ?? [];
    const [name = ""] = args.at(-1)?.split("=") ?? [];
    const stack = object === "service" && !problem.hasStackAdvice && stacks.get(name);
    if (!stack) return problem;
    const advice =
      (verb === "rollback" && rollbackAdvice(snapshot, stack, name)) ||
      (verb === "scale" && changeAdvice(snapshot, stack, name, ["--replicas"])) ||
      (verb === "update" && changeAdvice(snapshot, stack, name, args));
    if (!advice) return problem;
    const { notes, command = problem.command } = advice;
    return { ...problem, cause: [problem.cause, ...notes].join("; "), command, hasStackAdvice: true };
  });
}

/** The service's own rollback stays where the stack has no release to restore, or that would not change the service. */
function rollbackAdvice(snapshot: ClusterSnapshot, stack: string, name: string): Advice {
  const wayBack = wayBackOf(snapshot, stack);
  const notes = [`correct the Compose file of ${stack} before its next deployment`, ...wayBackNotes(wayBack)];
  if (wayBack?.refusal) return { notes, command: deployCommand(snapshot, stack) };
  return wayBack?.services.includes(name) ? { notes, command: tsctl("stack rollback", stack) } : { notes };
}

function changeAdvice(
  snapshot: ClusterSnapshot,
  stack: string,
  name: string,
  [flag = "", value = ""]: readonly string[],
): Advice | undefined {
  // These belong in no file.
  if (flag === "--force" || flag === "--with-registry-auth" || value.startsWith(`${ALLOW_LABEL}=`)) return undefined;
  const place = `of ${name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name} in the Compose file`;
  const edit = LABEL_EDITS[flag]?.(value);
  if (edit) return { notes: [`${edit} deploy.labels ${place}`], command: deployCommand(snapshot, stack) };
  // A deployment keeps the count of a service whose file has none.
  if (flag === "--replicas")
    return {
      notes: [`also change deploy.replicas ${place} if it is set, or the next deployment of ${stack} scales it back`],
    };
  return {
    notes: [
      `also change ${COMPOSE_KEYS[flag] ?? "that setting"} ${place}, or the next deployment of ${stack} undoes the command`,
    ],
  };
}
