/** Judges the look-up of the name, and says why it has given no address. The module is pure. */
import { isIP } from "node:net";
import type { Network, Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { ResolveResponse_Outcome as Outcome } from "../../../api/generated/tswarm/v1/connection_check.js";
import { endText } from "../../../diagnosis/connections/calls.js";
import { listOwner } from "../../../diagnosis/connections/lists.js";
import { DESKTOP_NAME, isUnlistedName, lookUpRefusal } from "../../../diagnosis/connections/outside-names.js";
import { completionRefusal, nameRefusal } from "../../../diagnosis/connections/unresolved.js";
import { nameServerProblems, serverCheck } from "../../../diagnosis/network/name-servers.js";
import { commandLine } from "../../../diagnosis/next-step.js";
import { hostOf, onHost, tsctl } from "../../../diagnosis/wording.js";
import { type Advice, type Finding, type Phrase, say } from "../../../model/findings/finding.js";
import { stackOf } from "../../../model/labels/stack-labels.js";
import { hasClosedDns } from "../../../model/network/internal-dns.js";
import { nodeLocalDriver } from "../../../model/network/node-local-networks.js";
import { serviceNetworks } from "../../../model/service-spec.js";
import { isNear } from "../../../model/text/is-near.js";
import { readWorkload } from "../../../model/workload.js";
import { nameList } from "../../../operations/name-list.js";
import { networkName, serviceName } from "../../../operations/objects.js";
import { NO_SOURCE_PORT, SOURCE_PORT_REMEDY } from "./caller-step.js";
import type { Evidence } from "./evidence.js";
import { LIST, NAME, NETWORK, run } from "./hops.js";
import { fullTable, internalOnly } from "./lost-steps.js";
import {
  askedName,
  callerName,
  callerNetworks,
  hasNames,
  holdersOf,
  isShared,
  type Question,
  type ServiceName,
  serviceNames,
  visibleHolders,
} from "./plan.js";
import { withoutBackends } from "./service-steps.js";

const SLOW_MS = 1000;

/** Tells what a name has resolved to. */
export function foundName(evidence: Evidence): readonly Finding[] {
  const { to, resolved, addresses, target } = evidence;
  if (isIP(to.host) !== 0) return [];
  const source = resolved?.outcome === Outcome.IN_HOSTS_FILE ? ", by the task's hosts file" : "";
  const found = say`${resolved?.fullName ?? to.host} is ${nameList(addresses)}${source}`;
  const stack = evidence.service && stackOf(evidence.service);
  const holders = [...new Set(visibleHolders(evidence).map(({ service }) => service))];
  if (holders.length > 1 && target.services.length > 0 && !holders.some((one) => stack && stackOf(one) === stack)) {
    const others = say`${found}, but several services have this name: ${nameList(holders.map(serviceName))}`;
    return [NAME.warning("ambiguous", others, "use the full name of the service that you mean")];
  }
  if (!resolved || resolved.elapsedMs < SLOW_MS) return [NAME.ok("resolved", found)];
  const slow = say`${found}, after ${resolved.elapsedMs} ms`;
  const fault = nameServerFault(evidence);
  return [NAME.warning("slow", fault ? say`${slow}: ${fault.cause}` : slow, fault && { command: fault.command })];
}

/** Explains a name without addresses. A caller without a task has only the cluster's objects to go by. */
export function missedName(evidence: Evidence): readonly Finding[] {
  const { to, resolved, service } = evidence;
  const asked = askedName(evidence);
  const errorCode = resolved?.errorCode;
  if (errorCode) {
    const isStarved = NO_SOURCE_PORT.includes(errorCode);
    const found = say`${callerName(evidence)} ${isStarved ? "has no free source port" : "gets no socket"} to look up ${to.host}`;
    return [NAME.error("no-socket", say`${found} (${errorCode})`, isStarved ? SOURCE_PORT_REMEDY : "")];
  }
  const known = (one: ServiceName) => NAME.ok("known", say`${to.host} belongs to service ${serviceName(one.service)}`);
  const [visible] = visibleHolders(evidence);
  if (visible) {
    const none = withoutBackends(evidence, visible.service, visible.network!);
    if (none) return [known(visible), NETWORK.ok("shared", say`both are on ${networkName(visible.network!)}`), none];
    const found = say`${to.host} is a service's name, but the task's resolver gives no address`;
    const inspect = run("net inspect", serviceName(visible.service));
    return [fullTable(evidence, NAME) ?? NAME.error("no-address", found, inspect)];
  }
  const holder = nearest(evidence, holdersOf(evidence));
  if (holder) return withCompletion(evidence, holder, [known(holder)], notShared(evidence, holder));
  if (DESKTOP_NAME.test(asked)) {
    const remedy = service && run("service update --host-add", `${asked}:host-gateway`, callerName(evidence));
    return [
      NAME.error(
        "desktop-only",
        say`${asked} is a name that only Docker Desktop defines; on other hosts, add the name to the service with extra_hosts or --host-add`,
        remedy,
      ),
    ];
  }
  const name = to.host.toLowerCase().replace(/\.$/, "");
  if (
    service &&
    (!resolved || resolved.outcome === Outcome.NOT_FOUND) &&
    isUnlistedName(evidence.snapshot, service, name)
  ) {
    const { found, remedy } = lookUpRefusal(evidence.snapshot, service, [name], to.port);
    return [LIST.error("name-not-listed", found, remedy)];
  }
  const isUnanswered = resolved?.outcome === Outcome.SERVER_FAILED || resolved?.outcome === Outcome.TIMED_OUT;
  const isShort = !asked.includes(".");
  const meant = nearest(evidence, meantNames(evidence, resolved?.outcome === Outcome.NOT_FOUND));
  if (meant) return withCompletion(evidence, meant, [], mistaken(evidence, meant));
  const refusal = !isShort && nameRefusal(evidence.snapshot, service, name, [to.port]);
  if (refusal) return [LIST.error("not-allowed", say`${to.host} is not resolved: ${refusal.found}`, refusal.remedy)];
  const listing = 'compare the name with those in "tsctl service ls"';
  const ofList = completionOf(evidence);
  if (ofList) {
    const found = say`no service is called ${asked}, and ${ofList.found}`;
    return [LIST.error("not-completed", found, say`${ofList.remedy}; if it is a service, ${listing}`)];
  }
  if (!resolved) return [];
  if (isShort) {
    const outside = isUnanswered ? "the name servers give no answer for it" : "no name server knows it";
    return [NAME.error("no-service", say`no service is called ${asked}, and ${outside}`, listing)];
  }
  const closed = evidence.task && hasClosedDns(evidence.task) && internalOnly(evidence, NAME, "no outside names");
  if (closed) return [closed];
  if (isUnanswered) return [fullTable(evidence, NAME) ?? unanswered(evidence)];
  const found = resolved.outcome === Outcome.NO_ADDRESS ? "has no address" : "does not exist";
  const remedy =
    "check its spelling and its DNS records; if only another name server resolves the name, set that server with --dns";
  return [NAME.error("outside-unknown", say`the name servers say that ${asked} ${found}`, remedy)];
}

function completionOf({ snapshot, service, to, resolved }: Evidence): ReturnType<typeof completionRefusal> {
  return completionRefusal(snapshot, service, to.host.toLowerCase(), [to.port], resolved?.searchDomains);
}

/**
 * A short name may mean a service, or an outside host that the caller's list refuses. The list comes first if the
 * service only happens to have such a name in another stack.
 * @param before the steps that lead to `cause`, which is about that service
 */
function withCompletion(
  evidence: Evidence,
  { service, network }: ServiceName,
  before: readonly Finding[],
  cause: Finding,
): readonly Finding[] {
  const ofList = completionOf(evidence);
  if (!ofList) return [...before, cause];
  const [asked, callee] = [askedName(evidence), serviceName(service)];
  const ownStack = stackOf(listOwner(evidence.snapshot, evidence.service)!);
  const isForeign = ![undefined, ownStack].includes(stackOf(service)) && asked !== callee.toLowerCase();
  if (isForeign && !(hasNames(network) && isShared(evidence, network))) {
    const found = say`no service on the networks of ${callerName(evidence)} is called ${asked}, and ${ofList.found}`;
    return [LIST.error("not-completed", found, say`${ofList.remedy}; if it means ${callee}: ${cause.advice}`)];
  }
  if (!ofList.command) return [...before, cause];
  return [...before, { ...cause, advice: say`${cause.advice}. Also, ${ofList.found}; ${ofList.remedy}` }];
}

/** Says how to bring the caller and a service onto one network. */
export function notShared(question: Question, { service, name, network }: ServiceName): Finding {
  const [caller, callee] = [callerName(question), serviceName(service)];
  const own = callerNetworks(question);
  const attach = (to: string, whom: string) => tsctl("service update --network-add", to, whom);
  const local = (networks: readonly (Network | undefined)[]) =>
    networks.some(hasNames) ? undefined : networks.find((one) => nodeLocalDriver(one) !== undefined);
  const ofNode = local([network]) ?? local(own);
  if (ofNode) {
    const whom = ofNode === network ? callee : caller;
    const found = say`${whom} is on its node's network ${networkName(ofNode)}, where service names do not resolve`;
    const advice = say`use a node's address and a port that ${callee} publishes there, or attach both services to an overlay network`;
    return NETWORK.error("node-local", found, advice);
  }
  const theirs = serviceNetworks(service.spec).flatMap(({ target }) => question.snapshot.networks.get(target) ?? []);
  const common = theirs.find((one) => hasNames(one) && isShared(question, one));
  if (common && network) {
    const found = say`${name} belongs to ${callee} only on network ${networkName(network)}, which ${caller} is not on`;
    return NETWORK.error("other-network", found, say`connect to ${endText(callee, question.to.port)}`);
  }
  const isOnIngress = own.some(({ id, spec }) => spec?.ingress && hasVirtualIp(service, id));
  const list = (networks: readonly Network[]) => nameList(networks.filter(hasNames).map(networkName)) || "none";
  const found = isOnIngress
    ? say`${caller} and ${callee} share only the ingress network, which carries only published ports and resolves no service names`
    : say`${caller} and ${callee} share no network; the service ${caller} is on ${list(own)}, and ${callee} is on ${list(theirs)}`;
  const mine = own.find(hasNames);
  const fresh = `${callee}-net`;
  const commands = hasNames(network)
    ? [attach(networkName(network!), caller)]
    : mine
      ? [attach(networkName(mine), callee)]
      : [tsctl("network create", fresh), attach(fresh, callee), attach(fresh, caller)];
  const command = commands.join(" && ");
  const isInStack = stackOf(question.service ?? service) !== undefined;
  const advice = isInStack ? say`${command} (add it in the Compose file too)` : { command };
  return NETWORK.error("not-shared", found, advice);
}

function hasVirtualIp({ endpoint }: Service, id: string): boolean {
  return endpoint?.virtualIps.some(({ networkId }) => networkId === id) ?? false;
}

/** Prefers a name that the caller can use, and then one of its own stack. */
export function nearest(question: Question, names: readonly ServiceName[]): ServiceName | undefined {
  const stack = question.service && stackOf(question.service);
  return (
    names.find(({ network }) => hasNames(network) && isShared(question, network)) ??
    names.find(({ service }) => stackOf(service) === stack) ??
    names[0]
  );
}

/** Finds the names that a mistaken one may stand for. @param isUnknown whether name servers have denied the name */
function meantNames(question: Question, isUnknown: boolean): readonly ServiceName[] {
  const asked = askedName(question);
  const all = serviceNames(question.snapshot);
  const [label = "", ...domain] = asked.split(".");
  // Compose calls a container PROJECT-SERVICE-1, and earlier PROJECT_SERVICE_1.
  const unnumbered = asked.replace(/[-_.]\d+$/, "");
  const likenesses: readonly ((name: string) => boolean)[] =
    domain.length > 0
      ? [(name) => isUnknown && name === label, (name) => isUnknown && isNear(asked, name)]
      : [
          (name) => isNear(asked, name) || isNear(name, asked) || isShortTypo(asked, name),
          (name) => name.endsWith(`_${asked}`),
          (name) => isNear(unnumbered, name),
          (name) => unnumbered.split(/[-_]/).includes(name),
        ];
  const matches = likenesses.map((isLike) => all.filter(({ name }) => isLike(name.toLowerCase())));
  return matches.find((some) => some.length > 0) ?? [];
}

/** Names of two letters, such as "db", are too short for {@link isNear}. */
function isShortTypo(asked: string, name: string): boolean {
  return asked.length === 2 && name.length === 2 && [...asked].some((letter) => name.includes(letter));
}

function mistaken(question: Question, { service, name, network }: ServiceName): Finding {
  const { host, port } = question.to;
  const asked = askedName(question);
  const isUsable = hasNames(network) && isShared(question, network);
  const elsewhere = isUsable ? "" : `, on a network that ${callerName(question)} is not on`;
  const found = say`no service is called ${asked}; the nearest name is ${name}${elsewhere}`;
  const use = say`connect to ${endText(/^tasks\./i.test(host) ? `tasks.${name}` : name, port)}`;
  if (!isUsable)
    return NAME.error("mistaken", found, say`${use}, after ${notShared(question, { service, name, network }).advice}`);
  const alias = `, or give ${serviceName(service)} the alias ${asked} on network ${networkName(network)}`;
  const note = stackOf(service) === undefined || asked.includes(".") ? "" : "; a stack ignores container_name";
  const isTypo = (isNear(asked, name) || asked.length < 3) && !/[-_]\d+$/.test(asked);
  return NAME.error("mistaken", found, isTypo ? use : say`${use}${alias}${note}`);
}

function nameServerFault({ snapshot, service, task }: Evidence) {
  const hasOwn = readWorkload(task?.spec).settings.dns.nameservers.length > 0;
  const reports = new Map([...snapshot.reports].filter(([id]) => id === task?.nodeId));
  const key = hasOwn ? `service/${service?.id}/name-server` : "cluster/name-server";
  const found = nameServerProblems({ ...snapshot, reports }, 0).find((problem) => problem.key === key);
  return found && { ...found, command: commandLine(found.command) };
}

function unanswered(evidence: Evidence): Finding {
  const { snapshot, to, resolved } = evidence;
  const task = evidence.task!;
  const { nameservers } = readWorkload(task.spec).settings.dns;
  const whose =
    nameservers.length > 0 ? say`${callerName(evidence)} (${nameList(nameservers)})` : hostOf(snapshot, task.nodeId);
  const how = resolved!.outcome === Outcome.TIMED_OUT ? "do not answer" : "fail or cannot be reached";
  const node = snapshot.nodes.get(task.nodeId);
  const failure = (cause: Phrase, advice: Advice): Finding =>
    NAME.error("no-answer", say`${to.host} is not resolved: ${cause}`, advice);
  const fault = nameServerFault(evidence);
  if (fault) return failure(fault.cause, { command: fault.command });
  const cause = say`the name servers of ${whose} ${how}`;
  const [server] = nameservers;
  if (node && server === undefined) return failure(cause, { command: onHost(node, "cat /etc/resolv.conf") });
  const owner = listOwner(snapshot, evidence.service);
  const removal = tsctl(
    "service update --dns-rm",
    server ?? "SERVER",
    owner ? serviceName(owner) : callerName(evidence),
  );
  const check = node && serverCheck(snapshot, node, server!);
  if (!check) return failure(cause, { command: removal });
  return failure(
    cause,
    say`check that name server first: ${check}; if that server is gone for good, remove it from the service: ${removal}`,
  );
}
