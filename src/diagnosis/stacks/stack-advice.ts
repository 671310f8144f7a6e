/**
 * Writes the commands of problems, as the last step of a diagnosis. Rules advise a change of one service. For a service
 * of a stack the advice differs, because the next deployment undoes such a change, and the rollback of one service
 * leaves half a release. This module is pure.
 */

import { HTTP_CERTIFICATE_LABEL, HTTP_PORT_LABEL, HTTP_WEIGHT_LABEL } from "../../model/ingress/http-routes.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { DNS_STARTING_TASKS_LABEL } from "../../model/network/service-traffic.js";
import { ALLOW_LABEL } from "../../model/rehearsal.js";
import { IMAGE_VOLUME_LABEL } from "../../model/volumes/image-volumes.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { commandLine } from "../next-step.js";
import type { NextStep, Problem, ServiceCommand, WordedProblem } from "../problem.js";
import { deployCommand, rollbackCommand, wayBackNotes, wayBackOf } from "./stacks.js";

interface StackAdvice {
  /** They are added to the cause. */
  readonly notes?: readonly string[];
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
  "--replicas-max-per-node": "deploy.placement.max_replicas_per_node",
  "--reserve-cpu": "deploy.resources.reservations.cpus",
  "--reserve-memory": "deploy.resources.reservations.memory",
  "--restart-condition": "deploy.restart_policy.condition",
};

/** A problem whose command is already written stays as it is. */
export function withCommands(snapshot: ClusterSnapshot, problems: readonly Problem[]): readonly WordedProblem[] {
  const stacks = new Map([...snapshot.services.values()].map((service) => [serviceName(service), stackOf(service)]));
  const stackFor = (step: NextStep): string | undefined =>
    typeof step === "string" ? undefined : stacks.get(step.service);
  const advise = (step: NextStep): Required<StackAdvice> => {
    const stack = stackFor(step);
    const advice = stack && typeof step !== "string" ? stackAdvice(snapshot, stack, step) : {};
    return { notes: advice.notes ?? [], command: advice.command ?? commandLine(step) };
  };
  const rollBackNotes = (step: NextStep): readonly string[] => {
    const stack = stackFor(step) ?? "";
    const wayBack = wayBackOf(snapshot, stack);
    const offer = wayBack?.refusal ? [] : [`to return to the previous version, run "${advise(step).command}"`];
    return [...wayBackNotes(stack, wayBack), ...offer];
  };
  return problems.map(({ rollBack, ...problem }) => {
    const { notes, command } = advise(problem.command);
    const parts = problem.parts?.map((part) => ({ ...part, command: commandLine(part.command) }));
    const cause = [problem.cause, ...notes, ...(rollBack ? rollBackNotes(rollBack) : [])].join("; ");
    return { ...problem, cause, command, parts };
  });
}

function stackAdvice(snapshot: ClusterSnapshot, stack: string, step: ServiceCommand): StackAdvice {
  const name = step.service;
  if (step.verb === "rollback") return rollbackAdvice(snapshot, stack, name);
  const place = `of ${name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name} in the Compose file`;
  if (step.verb === "scale") {
    // A deployment keeps the count of a service whose file has none.
    const note = `also change deploy.replicas ${place} if it is set, or the next deployment of ${stack} scales it back`;
    return { notes: [note] };
  }
  if (step.verb !== "update") return {};
  const [flag = "", value = ""] = step.flags;
  // These belong in no file. Without a flag, the command resumes a paused update.
  if (["", "--force", "--with-registry-auth"].includes(flag) || value.startsWith(`${ALLOW_LABEL}=`)) return {};
  // `tsctl up` keeps a mount with this label.
  if (flag === "--mount-add" && value.endsWith(`=${IMAGE_VOLUME_LABEL}`)) return {};
  const edit = LABEL_EDITS[flag]?.(value);
  if (edit) return { notes: [`${edit} deploy.labels ${place}`], command: deployCommand(snapshot, stack) };
  const key = COMPOSE_KEYS[flag] ?? "that setting";
  return { notes: [`also change ${key} ${place}, or the next deployment of ${stack} undoes the suggested command`] };
}

/** The service's own rollback stays where the stack has no release to restore, or that would not change the service. */
function rollbackAdvice(snapshot: ClusterSnapshot, stack: string, name: string): StackAdvice {
  const wayBack = wayBackOf(snapshot, stack);
  const notes = [
    `correct the program or its settings before the next deployment of ${stack}`,
    ...wayBackNotes(stack, wayBack),
  ];
  if (wayBack?.refusal) return { notes, command: deployCommand(snapshot, stack) };
  return wayBack?.services.includes(name) ? { notes, command: rollbackCommand(stack, wayBack) } : { notes };
}
