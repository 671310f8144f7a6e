/** Finds the services that a failing service connects to, because the fault may be theirs. This module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { readWorkload } from "../../model/workload.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { Cause, ServiceCase } from "../facts.js";
import { missedNamesOf, namesFor } from "../network/service-names.js";
import type { NextStep } from "../problem.js";
import { tsctl } from "../wording.js";
import { hasRuns, surveySlots } from "./slots.js";

/** More services than this on a network say nothing about which of them are used. */
const MAX_NEIGHBOURS = 10;

/** Matches a variable such as POSTGRES_USER=shop, whose value is often the name of the application's service too. */
const NO_HOST = /^(?:[^=]*_)?(?:USER|USERNAME|NAME|DB|DATABASE|PASSWORD)=[\w-]*$/;

const words = new WeakMap<Service, ReadonlySet<string>>();

/**
 * Adds the services that it calls to the cause of a failure, and chooses the command.
 * @param rollBack the command for a revision that has never run well. It is advised unless a service that is known to
 * be called has a problem too
 */
export function withCallees(serviceCase: ServiceCase, cause: Cause, rollBack: NextStep | undefined): Cause {
  const { snapshot, service } = serviceCase;
  const peers = [...snapshot.services.values()].filter(
    (one) => one !== service && namesFor(service, one).length > 0 && !hasRuns(one),
  );
  const named = peers.filter((one) => uses(snapshot, service, one));
  const guessed = peers.filter((one) => stackOf(one) === stackOf(service) && !uses(snapshot, one, service));
  const candidates = named.length > 0 ? named : guessed.length <= MAX_NEIGHBOURS ? guessed : [];
  const callees = candidates
    .map((one) => ({ one, slots: surveySlots({ ...serviceCase, service: one }) }))
    .filter(({ slots }) => slots.length === 0 || slots.some(({ state }) => state !== "done"));
  const unwell = callees.find(({ slots }) => slots.some(({ symptom }) => symptom))?.one;
  const isToBlame = unwell !== undefined && named.length > 0 && !uses(snapshot, unwell, service);
  if (rollBack && !isToBlame) return { ...cause, command: rollBack };
  if (callees.length === 0) return cause;
  const whom = unwell
    ? `${serviceName(unwell)}, which has a problem too`
    : `${nameList(callees.map(({ one }) => serviceName(one)))}, so the fault may be there`;
  const text = `${cause.text}; it ${named.length > 0 ? "connects to" : "shares a network with"} ${whom}`;
  return { ...cause, text, command: isToBlame ? tsctl("why", serviceName(unwell)) : cause.command };
}

/** Whether a service has another's name in its variables or arguments, or has looked it up in vain. */
export function uses(snapshot: ClusterSnapshot, caller: Service, callee: Service): boolean {
  const missed = missedNamesOf(snapshot).filter(({ serviceId }) => serviceId === caller.id);
  return namesFor(caller, callee).some((name) => wordsOf(caller).has(name) || missed.some((one) => one.name === name));
}

/** Returns the words of a service's variables and arguments that may be host names. */
export function wordsOf(service: Service): ReadonlySet<string> {
  return getOrAdd(words, service, () => {
    const workload = readWorkload(service.spec?.task);
    if (workload.kind === "other") return new Set();
    const { env, command } = workload.spec;
    const args = workload.kind === "container" ? workload.spec.args : [];
    const values = env.flatMap((variable) => (NO_HOST.test(variable) ? [] : variable.slice(variable.indexOf("=") + 1)));
    const texts = [...values, ...command, ...args];
    // The scheme and the user of a URL, and the parts of a path, are no host names.
    const hosts = texts.join(" ").replace(/:\/\/(?:[^\s/@]*@)?|(?<![\w+])[\w+]+(?=:\/\/)|\/[\w.-]*/g, " ");
    return new Set(hosts.toLowerCase().split(/[^\w.-]+/));
  });
}
