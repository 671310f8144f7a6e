/** Judges the way of an outside client through one node, up to the first step that fails. The module is pure. */
import { isIP } from "node:net";
import { PortConfig_PublishMode as PublishMode } from "../../../api/generated/docker/swarmkit/v1/types.js";
import {
  type ClientWay,
  FollowClientRequest_Delivery as Delivery,
  type FollowClientResponse,
} from "../../../api/generated/tswarm/v1/probe.js";
import type { ClusterSnapshot } from "../../../client/cluster-snapshot.js";
import { clientRefusal, hasClientList } from "../../../client/connections/lists.js";
import { currentPortNote } from "../../../client/current-port-note.js";
import { nodeArgument, tsctl } from "../../../client/diagnosis/wording.js";
import type { Missing } from "../../../client/missing-evidence.js";
import { nameList } from "../../../client/name-list.js";
import { nodeName, serviceName } from "../../../client/objects.js";
import { lacksFeature } from "../../../model/labels/node-labels.js";
import { ALLOW_FROM_LABEL } from "../../../model/network/allow-lists.js";
import { transportPort } from "../../../model/network/list-ports.js";
import { PUBLISH_LABEL, restrictionOf } from "../../../model/ports/publish-label.js";
import { openAddresses, reportedAddresses } from "../../../model/ports/publish-nodes.js";
import { runsWithTraffic } from "../../../model/readiness/readiness.js";
import { isInternalOnly } from "../../../model/service-spec.js";
import { counted } from "../../../model/text/format.js";
import { failed, isFailed, isUnknown, ok, routeStep, type Step, unknown } from "../path/evidence.js";
import { runningTasks } from "../path/plan.js";
import { type ClientQuestion, type Entrance, requestOf } from "./plan.js";

/** Says why a node does not have the port, which may be intended. */
export function withoutPort({ node, service, config, task }: Entrance): string | undefined {
  const name = serviceName(service);
  if (config.publishMode === PublishMode.HOST && !task)
    return `${name} publishes it in host mode, and has no task here`;
  const { addressesOf, problem } = restrictionOf(service.spec);
  if (problem) return `all ports of ${name} are closed: ${problem}`;
  const only = addressesOf(config);
  const isClosed = only && openAddresses(node, only)?.length === 0;
  return isClosed ? `${name} publishes it only on ${nameList(only)}, which the node does not have` : undefined;
}

export function clientSteps(
  snapshot: ClusterSnapshot,
  question: ClientQuestion,
  entrance: Entrance,
  answer: FollowClientResponse | Missing,
): readonly Step[] {
  const steps = [
    portStep(question, entrance),
    ...hostSteps(snapshot, question, entrance, answer),
    ...listSteps(question, entrance),
    backendStep(snapshot, entrance),
  ];
  const end = steps.findIndex(isFailed);
  return end < 0 ? steps : steps.slice(0, end + 1);
}

function portStep(question: ClientQuestion, entrance: Entrance): Step {
  const { node, service, task } = entrance;
  const name = serviceName(service);
  const absence = withoutPort(entrance);
  if (absence) return failed("port", absence, tsctl("service inspect --pretty", name));
  if (hasClientList(service, question.port) && lacksFeature(node.description, "allow-lists")) {
    return failed(
      "port",
      `the node cannot apply ${ALLOW_FROM_LABEL}, so it keeps the port closed`,
      `upgrade ${nodeName(node)}`,
    );
  }
  const isRelayed = requestOf(question, entrance).delivery === Delivery.RELAYED;
  if (isRelayed && question.port.protocol === "sctp") {
    const remedy = tsctl("service update --label-add tswarm.ports.ipv6=native", name);
    return failed("port", "the relay for IPv6 clients does not carry SCTP", remedy);
  }
  return ok(
    "port",
    `${name}, in ${task ? "host mode" : "the routing mesh"}${isRelayed ? ", through the relay for IPv6" : ""}`,
  );
}

/** A client calls one address, so the one that gets furthest counts. */
function hostSteps(
  snapshot: ClusterSnapshot,
  { client }: ClientQuestion,
  { node, service, config, address }: Entrance,
  answer: FollowClientResponse | Missing,
): readonly Step[] {
  if (isOwnAddress(node, client)) return [ok("route", `${client} is the node itself`)];
  if ("missing" in answer) return [unknown("route", `routes and firewall were not read: ${answer.missing}`)];
  const { links, ways } = answer;
  const host = nodeName(node);
  if (links.length === 0) {
    return [failed("route", `the node has no route to ${client}`, `give ${host} an IPv${isIP(client)} route to it`)];
  }
  const doctor = tsctl("doctor --node", nodeArgument(snapshot, node));
  const all = ways.map((way) => waySteps(client, host, way, doctor));
  const best = all.find((steps) => !steps.some((one) => isFailed(one) || isUnknown(one)));
  const chosen = best ?? all.find((steps) => !steps.some(isFailed)) ?? all[0];
  if (chosen) return chosen;
  const by = `${client} arrives by ${nameList(links)}`;
  const only = restrictionOf(service.spec).addressesOf(config);
  if (!only) return [failed("address", `${by}, which has no IPv${isIP(client)} address for clients`, doctor)];
  const found = `${by}${address && ` for ${address}`}, and ${PUBLISH_LABEL} opens the port only on ${nameList(only)}`;
  return [
    failed("address", found, `if that is not intended, publish ${serviceName(service)} on ${address || links[0]} too`),
  ];
}

function waySteps(client: string, host: string, way: ClientWay, doctor: string): readonly Step[] {
  const { link, address, routeFault, blockedBy, unclearRules } = way;
  const firewall = blockedBy
    ? failed("firewall", `blocked by ${blockedBy}`, `change that on ${host}; for a default policy, see ${doctor}`)
    : unclearRules.length > 0
      ? unknown("firewall", `only a real packet shows what this does: ${unclearRules[0]}`)
      : ok("firewall", "no rule stops it");
  return [
    ok("address", `${address}, by ${link}`),
    routeFault ? routeStep(routeFault, host, client) : ok("route", "to the task, and back"),
    firewall,
  ];
}

function listSteps({ client, port }: ClientQuestion, { node, service }: Entrance): readonly Step[] {
  if (!hasClientList(service, port) || isOwnAddress(node, client)) return [];
  const refusal = clientRefusal(service, port, client);
  return [refusal ? failed("list", refusal.found, refusal.remedy) : ok("list", `${ALLOW_FROM_LABEL} allows ${client}`)];
}

function backendStep(snapshot: ClusterSnapshot, { service, config, task }: Entrance): Step {
  const name = serviceName(service);
  if (task && isInternalOnly(service.spec, [...snapshot.networks.values()])) {
    return failed(
      "backend",
      `${name} is only on internal networks`,
      tsctl("service update --network-add NETWORK", name),
    );
  }
  const tasks = task ? [task] : runningTasks(snapshot, service).filter(runsWithTraffic);
  if (tasks.length === 0) return failed("backend", `no task of ${name} gets traffic`, tsctl("why", name));
  const target = `${config.targetPort}/${transportPort(config).protocol}`;
  const { length } = tasks.filter((one) => currentPortNote(snapshot, one)?.silent.includes(target));
  if (length === 0) return ok("backend", `${counted(tasks.length, "task")} of ${name}`);
  const found = `no program can be reached on port ${target} in ${length} of ${counted(tasks.length, "task")} of ${name}`;
  return failed("backend", found, tsctl("why", name));
}

function isOwnAddress(node: Entrance["node"], client: string): boolean {
  return reportedAddresses(node)?.some(({ address }) => address === client) ?? false;
}
