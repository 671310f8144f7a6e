/** Judges the way of an outside client through one node, up to the first step that fails. The module is pure. */

import { isIP } from "node:net";
import { NodeStatus_State as NodeState } from "../../../api/generated/docker/swarmkit/v1/types.js";
import {
  type ClientWay,
  FollowClientRequest_Delivery as Delivery,
  type FollowClientResponse,
} from "../../../api/generated/tswarm/v1/probe.js";
import { clientRefusal, hasClientList } from "../../../diagnosis/connections/lists.js";
import { isDown } from "../../../diagnosis/facts.js";
import type { Missing } from "../../../diagnosis/missing-evidence.js";
import { currentPortNote } from "../../../diagnosis/services/current-port-note.js";
import { nodeArgument } from "../../../diagnosis/wording.js";
import { type Advice, type Finding, say } from "../../../model/findings/finding.js";
import { ignoresAllowLists, isDockerNode } from "../../../model/labels/node-labels.js";
import { scopeOf } from "../../../model/network/address.js";
import { ALLOW_FROM_LABEL } from "../../../model/network/allow-lists.js";
import { transportPort } from "../../../model/network/list-ports.js";
import { hasDefaultAt, PRIVATE_CLIENTS } from "../../../model/network/private-ports.js";
import { PUBLISH_LABEL, restrictionOf } from "../../../model/ports/publish-label.js";
import { reportedAddresses } from "../../../model/ports/publish-nodes.js";
import { runsWithTraffic } from "../../../model/readiness/readiness.js";
import { isInternalOnly } from "../../../model/service-spec.js";
import { counted } from "../../../model/text/format.js";
import { nameList } from "../../../operations/name-list.js";
import { nodeName, serviceName } from "../../../operations/objects.js";
import type { ClusterSnapshot } from "../../../operations/snapshot/cluster-snapshot.js";
import {
  ADDRESS,
  BACKEND,
  FIREWALL,
  isFailed,
  isReached,
  LIST,
  liftingAdvice,
  PORT,
  ROUTE,
  routeStep,
  run,
} from "../path/hops.js";
import { runningTasks } from "../path/plan.js";
import { onwardSteps, type Surroundings, taskNames } from "./onward-steps.js";
import { type ClientQuestion, type Entrance, requestOf, withoutPort } from "./plan.js";

export function clientSteps(
  snapshot: ClusterSnapshot,
  question: ClientQuestion,
  entrance: Entrance,
  answer: FollowClientResponse | Missing,
  surroundings: Surroundings,
): readonly Finding[] {
  const onward = "missing" in answer ? [] : onwardSteps({ ...surroundings, snapshot, question, entrance, answer });
  const steps = [
    portStep(question, entrance),
    ...hostSteps(snapshot, question, entrance, answer),
    ...listSteps(question, entrance, "missing" in answer || isDown(entrance.node)),
    backendStep(snapshot, entrance, onward.length > 0 ? surroundings.samples : new Map()),
    ...onward,
  ];
  const end = steps.findIndex(isFailed);
  return end < 0 ? steps : steps.slice(0, end + 1);
}

function portStep(question: ClientQuestion, entrance: Entrance): Finding {
  const { node, service, task } = entrance;
  const name = serviceName(service);
  const absence = withoutPort(entrance);
  if (absence) return PORT.error("unpublished", absence, run("service inspect --pretty", name));
  if (hasClientList(service, question.port) && ignoresAllowLists(node.description)) {
    const found = say`the node cannot apply ${ALLOW_FROM_LABEL}, so it keeps the port closed`;
    const remedy = isDockerNode(node.description)
      ? say`run "tsctl migrate host" on ${nodeName(node)}`
      : say`use a kernel with nf_tables on ${nodeName(node)}`;
    return PORT.error("lacks-lists", found, remedy);
  }
  const isRelayed = requestOf(question, entrance).delivery === Delivery.RELAYED;
  if (isRelayed && question.port.protocol === "sctp") {
    const remedy = run("service update --label-add tswarm.ports.ipv6=native", name);
    return PORT.error(
      "not-relayed",
      "IPv6 clients reach this port through tswarm's relay, which does not support SCTP",
      remedy,
    );
  }
  const found = say`${name}, in ${task ? "host mode" : "the routing mesh"}${isRelayed ? ", through the relay for IPv6" : ""}`;
  return PORT.ok("published", found);
}

/** A client calls one address, so the one that gets furthest counts. */
function hostSteps(
  snapshot: ClusterSnapshot,
  question: ClientQuestion,
  { node, service, config, address }: Entrance,
  answer: FollowClientResponse | Missing,
): readonly Finding[] {
  const host = nodeName(node);
  if ("missing" in answer) {
    const advice = node.status?.state === NodeState.READY ? "" : run("why", nodeArgument(snapshot, node));
    return [ROUTE.unknown("unread", say`routes and firewall were not read: ${answer.missing}`, advice)];
  }
  const { links, ways, client = question.client } = answer;
  if (isOwnAddress(node, client)) return [ROUTE.ok("own-address", say`${client} is the node itself`)];
  const only = restrictionOf(service.spec).addressesOf(config);
  if (question.isAnyClient && only && ways.length === 0) {
    const isMeant = only.every((one) => isIP(one) !== 0 && scopeOf(one) !== "global");
    return [ADDRESS[isMeant ? "ok" : "warning"]("no-client", say`no other machine can call ${nameList(only)}`)];
  }
  if (links.length === 0) {
    const advice = say`give ${host} an IPv${isIP(client)} route to it`;
    return [ROUTE.error("no-route", say`the node has no route to ${client}`, advice)];
  }
  const doctor = run("doctor --node", nodeArgument(snapshot, node));
  const shown = question.isAnyClient ? undefined : client;
  const all = ways.map((way) => waySteps(snapshot, shown, host, way, doctor));
  const best = all.find(isReached);
  const chosen = best ?? all.find((steps) => !steps.some(isFailed)) ?? all[0];
  if (chosen) return chosen;
  const by = say`${client} arrives by ${nameList(links)}`;
  if (!only)
    return [ADDRESS.error("no-address", say`${by}, which has no IPv${isIP(client)} address for clients`, doctor)];
  const found = say`${by}${address && say` for ${address}`}, and ${PUBLISH_LABEL} opens the port only on ${nameList(only)}`;
  const advice = say`if that is not intended, publish ${serviceName(service)} on ${address || links[0]!} too`;
  return [ADDRESS.error("not-opened", found, advice)];
}

function waySteps(
  snapshot: ClusterSnapshot,
  client: string | undefined,
  host: string,
  way: ClientWay,
  doctor: Advice,
): readonly Finding[] {
  const { link, address, routeFault, blockedBy, unclearRules, stoppedTaskIds, remedy, isByRule } = way;
  const partly = (step: Finding): Finding =>
    stoppedTaskIds.length > 0 && isFailed(step)
      ? { ...step, message: say`for the connections to ${taskNames(snapshot, stoppedTaskIds)}: ${step.message}` }
      : step;
  const advice = remedy
    ? say`on ${host}, run ${remedy}`
    : isByRule
      ? liftingAdvice(host)
      : say`change the firewall on ${host}; if its default policy is the cause, see ${doctor}`;
  const firewall = blockedBy
    ? FIREWALL.error("blocked", say`blocked by ${blockedBy}`, advice)
    : unclearRules.length > 0
      ? FIREWALL.unknown(
          "unclear",
          say`tsctl cannot tell whether this firewall rule blocks the connection: ${unclearRules[0]!}`,
        )
      : FIREWALL.ok("open", "no rule stops it");
  return [
    ADDRESS.ok("reached", say`${address}, by ${link}`),
    routeFault ? routeStep(routeFault, host, client) : ROUTE.ok("routed", "to the task, and back"),
    firewall,
  ].map(partly);
}

/** @param isUnread whether the node may have missed a change of the list */
function listSteps(
  { client, port, isAnyClient }: ClientQuestion,
  { node, service }: Entrance,
  isUnread: boolean,
): readonly Finding[] {
  if (!hasClientList(service, port) || isOwnAddress(node, client)) return [];
  const refusal = clientRefusal(service, port, client);
  if (isUnread) {
    const wanted = refusal?.found ?? say`${ALLOW_FROM_LABEL} allows ${client}`;
    const found = say`${nodeName(node)} enforces the last allow list that it received, which may be out of date; in the current list, ${wanted}`;
    return [LIST.unknown("unread", found)];
  }
  if (!refusal && hasDefaultAt(service, port))
    return [LIST.ok(isAnyClient ? "restricted" : "allowed", say`a database's port admits only ${PRIVATE_CLIENTS}`)];
  if (isAnyClient && !refusal) return [LIST.ok("restricted", say`only for the clients in ${ALLOW_FROM_LABEL}`)];
  // A port may be published only for the programs of the nodes.
  if (isAnyClient && !refusal?.isMistake)
    return [LIST.warning("closed", say`${ALLOW_FROM_LABEL} allows no outside client`)];
  if (refusal) return [LIST.error("not-allowed", refusal.found, refusal.remedy)];
  return [LIST.ok("allowed", say`${ALLOW_FROM_LABEL} allows ${client}`)];
}

/** @param samples the sockets that a later step judges, which are newer than what the tasks have reported */
function backendStep(
  snapshot: ClusterSnapshot,
  { service, config, task }: Entrance,
  samples: Surroundings["samples"],
): Finding {
  const name = serviceName(service);
  if (task && isInternalOnly(service.spec, [...snapshot.networks.values()])) {
    const advice = run("service update --network-add NETWORK", name);
    return BACKEND.error("internal-only", say`${name} is only on internal networks`, advice);
  }
  const tasks = task ? [task] : runningTasks(snapshot, service).filter(runsWithTraffic);
  if (tasks.length === 0) return BACKEND.error("no-task", say`no task of ${name} gets traffic`, run("why", name));
  const target = `${config.targetPort}/${transportPort(config).protocol}`;
  const unread = tasks.filter(({ id }) => samples.get(id)?.error !== "");
  const { length } = unread.filter((one) => currentPortNote(snapshot, one)?.silent.includes(target));
  if (length === 0) return BACKEND.ok("serving", say`${counted(tasks.length, "task")} of ${name}`);
  const found = say`no program can be reached on port ${target} in ${length} of ${counted(tasks.length, "task")} of ${name}`;
  return BACKEND.error("not-listening", found, run("why", name));
}

function isOwnAddress(node: Entrance["node"], client: string): boolean {
  return reportedAddresses(node)?.some(({ address }) => address === client) ?? false;
}
