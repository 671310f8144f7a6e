/** Explains why a probe did not end as it should: the hop, the object there, and what to do. These functions are pure. */

import type { TrafficPathName } from "../../../../netns/host-firewall/traffic-paths.js";
import type { NodeObservation, ObservedItem } from "../../../api/generated/tswarm/v1/link.js";
import type { RouteFault } from "../../../api/generated/tswarm/v1/network_report.js";
import { ProbeOutcome as Outcome, type ProbeResult } from "../../../api/generated/tswarm/v1/probe.js";
import { humanDuration } from "../../../api/time.js";
import { isDrifted, itemState, wholeRemedy } from "../../../diagnosis/network/drift-counts.js";
import { routeFaultText, routeRemedy } from "../../../diagnosis/network/host-route-wording.js";
import { LOST_TCP, lostTcpRemedy } from "../../../diagnosis/network/lost-tcp-wording.js";
import { type Advice, about, type Finding, say, wordsOf } from "../../../model/findings/finding.js";
import { wireguardPort } from "../../../model/network/data-path.js";
import { NO_SOURCE_PORT, SOURCE_PORT_REMEDY } from "../path/caller-step.js";
import { liftingAdvice } from "../path/hops.js";
import { lossCause, type MeasuredLoss } from "./losses.js";
import type { PlannedProbe, ProbeSubject } from "./plan.js";

/** A planned probe together with its result. */
export interface CompletedProbe extends PlannedProbe {
  readonly result: ProbeResult;
  readonly followUp?: FollowUp;
  /** What the probed node's kernel says about the routes of a probe that has failed. */
  readonly routeFault?: RouteFault | undefined;
  /** The rule by which the probed node's firewall stops a probe that has failed. */
  readonly blockedBy?: string | undefined;
  /** Whether the probed node is down. */
  readonly isToDownNode?: boolean;
}

/** The results of further tests where full packets do not pass a tunnel. */
export interface FollowUp {
  /** Whether short packets pass. */
  readonly shortPasses: boolean;
  /** Whether the hosts reach each other. */
  readonly hostAnswers: boolean;
}

interface Cause extends Finding {
  /**
   * The same for all findings that one fault of a host or a path explains. Absent for a fault of the subject itself.
   */
  readonly fault?: string;
  /** The name of the node that has the fault, where the advice has to be followed there and does not say so. */
  readonly faultAt?: string;
}

/** A finding about the way between two nodes. */
export interface ProbeFinding extends Cause {
  /** Whether the probe came from the namespace beside its host. */
  readonly isFromBeside?: boolean;
  readonly from: string;
  readonly to: string;
}

export type ProbeRow = ReturnType<typeof rowOf>;

/** Makes the words of a finding, as its row and its JSON have them. */
export function rowOf(finding: ProbeFinding) {
  const { text: found, advice: remedy } = wordsOf(finding);
  return { from: finding.from, to: finding.to, what: finding.subject, found, remedy };
}

/** Returns the advice together with the host on which to follow it. */
export function placedAdvice({ advice, faultAt }: Cause): Advice {
  return faultAt && advice ? say`on ${faultAt}: ${advice}` : advice;
}

/** Makes the finding of a failed probe, which then gets the probe's own subject. */
const cause = about("probe").error;
const NO_ANSWER = cause("no-answer", "no answer");

const MTU_REMEDY =
  "lower the MTU of the hosts' links, or create networks with --opt com.docker.network.driver.mtu=BYTES";

/** The part of a half-closed connection's conntrack lifetime that may pass during the probe itself. */
const PROBE_SECONDS = 10;

export function describeSubject(subject: ProbeSubject): string {
  switch (subject.kind) {
    case "tunnel":
      return `network ${subject.network}`;
    case "tunnel-tcp":
      return `TCP on network ${subject.network}`;
    case "port":
      return `port ${subject.port} of ${subject.service}${subject.isNative ? " over IPv6" : ""}`;
    case "same-port":
      return `port ${subject.port} of ${subject.service}, from two nodes with the same source port`;
    case "name":
      return `name on ${subject.network}`;
    case "virtual":
      return `virtual address on ${subject.network}`;
    case "half-closed":
      return `half-closed connections on ${subject.at}`;
    case "datagrams":
      return `datagrams for port ${subject.port} of ${subject.service}`;
  }
}

/**
 * Tells whether a probe succeeded. For a virtual address a refusal proves the path as well as an answer does; an empty datagram seldom gets an
 * answer.
 */
export function probeSucceeded({ subject, result }: CompletedProbe): boolean {
  if (subject.kind === "name") return result.found === subject.expected;
  if (subject.kind === "virtual" || subject.kind === "tunnel-tcp") {
    return [Outcome.PROBE_ANSWERED, Outcome.PROBE_REFUSED].includes(result.outcome);
  }
  if (subject.kind === "half-closed") return isStillTracked(result);
  if (subject.kind === "datagrams") {
    return result.outcome === Outcome.PROBE_ANSWERED && staleDestinations(subject.stopped, result).length === 0;
  }
  if (subject.kind === "port" && subject.mayRefuse && result.outcome === Outcome.PROBE_REFUSED) return true;
  if (subject.kind === "port" && subject.port.endsWith("/udp")) return result.outcome === Outcome.PROBE_SILENT;
  return result.outcome === Outcome.PROBE_ANSWERED;
}

/** Whether nothing is known about a probe's way, because its node has not answered or could not begin it. */
export function isUnsent({ result }: CompletedProbe): boolean {
  return result.outcome === Outcome.PROBE_FAILED && result.errorCode === undefined;
}

/** The timeout on a node that reports no chosen one. */
const HALF_CLOSED_SECONDS = 3600;

/** Tells whether a half-closed connection is still tracked; a connection that is not tracked at all cannot be forgotten either. */
function isStillTracked({ outcome, seconds, chosenSeconds = HALF_CLOSED_SECONDS }: ProbeResult): boolean {
  const least = chosenSeconds - PROBE_SECONDS;
  return outcome === Outcome.PROBE_SILENT || (outcome === Outcome.PROBE_ANSWERED && seconds >= least);
}

/** Returns the addresses of stopping tasks to which datagrams are still forwarded. */
function staleDestinations(stopped: readonly string[], { found }: ProbeResult): readonly string[] {
  return found.split(" ").filter((address) => stopped.includes(address));
}

/**
 * Returns a finding for each probe that failed.
 * @param observations the nodes' kernel state, compared with the wanted state
 * @param dataPathPort the UDP port of the cluster's overlays
 */
export function probeFindings(
  checked: readonly CompletedProbe[],
  observations: readonly NodeObservation[],
  dataPathPort: number,
  losses: readonly MeasuredLoss[] = [],
): readonly ProbeFinding[] {
  const diagnosis = new Diagnosis(checked, observations, dataPathPort);
  const causeOf = (one: CompletedProbe) =>
    routeCause(one) || (mayBeLost(one) && lossCause(losses, one)) || diagnosis.causeOf(one);
  const failed = checked.filter((one) => !probeSucceeded(one));
  // The probe with two connections at once says nothing about a port that does not even answer one.
  const dead = new Set(failed.flatMap(({ subject }) => (subject.kind === "port" ? [subject.port] : [])));
  return failed
    .filter(({ subject }) => subject.kind !== "same-port" || !dead.has(subject.port))
    .filter((one) => one.subject.kind !== "tunnel-tcp" || !diagnosis.losesEchoes(one))
    .map((one) => ({
      ...causeOf(one),
      from: one.from,
      to: one.to,
      subject: describeSubject(one.subject),
      isFromBeside: one.probe.from === "stranger",
    }));
}

function routeCause({ routeFault, from, to }: CompletedProbe): Cause | undefined {
  if (!routeFault) return undefined;
  const found = cause("misrouted", routeFaultText(routeFault, from), say`on ${to}: ${routeRemedy(routeFault)}`);
  return { ...found, fault: `route ${to} ${routeFault.kind} ${routeFault.rulePriority}` };
}

/** A node that is down learns of no new task, so the others and it no longer agree on the way of a packet. */
function downCause({ to, toNodeId }: CompletedProbe): Cause {
  const advice = say`start tswarmd on ${to}; if it runs, see "tsctl why ${to}"`;
  return { ...cause("node-down", say`node ${to} is down`, advice), fault: `down ${toNodeId}` };
}

/** Whether a probe has crossed the network in vain, and nothing else is known to stop it. */
function mayBeLost({ subject, result }: CompletedProbe): boolean {
  const canPass =
    subject.kind === "port"
      ? !subject.isInternal
      : ["tunnel", "tunnel-tcp", "same-port", "virtual"].includes(subject.kind);
  return canPass && result.outcome === Outcome.PROBE_SILENT;
}

/** How a tunnel's packets get from host to host. */
interface Transport {
  /** The traffic paths through a host's own firewall that these packets take. */
  readonly trafficPaths: readonly TrafficPathName[];
  /** What a firewall sees of them. */
  readonly packets: string;
  readonly advice?: string;
}

const ESP_ADVICE =
  " (on a Linux router: iptables -I FORWARD -p esp -j ACCEPT); networks created with --opt encryption=wireguard need only UDP";

class Diagnosis {
  readonly #checked: readonly CompletedProbe[];
  readonly #items: ReadonlyMap<string, readonly ObservedItem[]>;
  readonly #dataPathPort: number;
  /** The tunnels in which an echo request has failed. */
  readonly #withoutEchoes: ReadonlySet<string>;
  /** The TCP probes that are lost in other tunnels. */
  readonly #lostTcp: readonly CompletedProbe[];

  constructor(checked: readonly CompletedProbe[], observations: readonly NodeObservation[], dataPathPort: number) {
    this.#checked = checked;
    this.#dataPathPort = dataPathPort;
    this.#items = new Map(observations.map(({ nodeId, result }) => [nodeId, (result?.items ?? []).filter(isDrifted)]));
    const echoes = checked.filter(({ subject }) => subject.kind === "tunnel");
    // Where only large packets are lost, a SYN is small enough.
    const failed = echoes.filter((one) => !probeSucceeded(one) && !one.followUp?.shortPasses);
    this.#withoutEchoes = new Set(failed.map(tunnelKey));
    this.#lostTcp = checked.filter(
      (one) =>
        one.subject.kind === "tunnel-tcp" && one.result.outcome === Outcome.PROBE_SILENT && !this.losesEchoes(one),
    );
  }

  /** Whether ICMP fails in a probe's tunnel too, in either direction, which has its own finding. */
  losesEchoes(one: CompletedProbe): boolean {
    return this.#withoutEchoes.has(tunnelKey(one));
  }

  causeOf(one: CompletedProbe): Cause {
    const { result, subject } = one;
    const { errorCode = "" } = result;
    if (NO_SOURCE_PORT.includes(errorCode)) {
      return cause("no-source-port", say`the caller has no free source port (${errorCode})`, SOURCE_PORT_REMEDY);
    }
    if (result.outcome === Outcome.PROBE_FAILED) return cause("not-sent", say`not sent: ${result.found}`);
    if (one.isToDownNode && subject.kind !== "tunnel") return this.#behindTunnel(one) ?? downCause(one);
    switch (subject.kind) {
      case "tunnel":
        return this.#tunnel(one);
      case "tunnel-tcp":
        return this.#lostTcp.includes(one) ? this.#onlyTcp(one) : this.#lost(one);
      case "port":
        return this.#port(one, subject);
      case "same-port": {
        const advice = "load balancing needs the nf_tables packet filter, so start tswarmd with --packet-filter auto";
        return this.#behindTunnel(one) ?? cause("port-clash", "no answer on one of two connections", advice);
      }
      case "name":
        return result.outcome === Outcome.PROBE_SILENT
          ? cause(
              "no-resolver",
              "the resolver does not answer",
              placedAdvice(this.#drift(one.nodeId, one.from) ?? NO_ANSWER),
            )
          : cause("wrong-address", say`${result.found || "no address"} instead of ${subject.expected}`);
      case "virtual":
        return this.#behindTunnel(one, subject.network) ?? this.#lost(one);
      case "half-closed": {
        const found = say`expire after ${humanDuration(result.seconds * 1000)}, so slower responses are lost`;
        const advice = "use the nf_tables load balancer: tsctl update --load-balancer nftables";
        return this.#lost(one, cause("expire-early", found, advice));
      }
      case "datagrams": {
        const stale = staleDestinations(subject.stopped, result).join(", ");
        return this.#lost(one, cause("stale", say`still forwarded to ${stale}, which is stopping`));
      }
    }
  }

  #tunnel(one: CompletedProbe): Cause {
    const { result, followUp, from, to } = one;
    if (result.outcome === Outcome.PROBE_TOO_LONG || followUp?.shortPasses) {
      const found = say`packets of ${result.bytes} bytes are lost, but small ones pass`;
      return { ...cause("black-hole", found, MTU_REMEDY), fault: "mtu" };
    }
    if (followUp && !followUp.hostAnswers) {
      const advice = say`check the network between the hosts: ping ${to}`;
      return { ...cause("host-unreachable", say`host ${to} is unreachable from ${from}`, advice), fault: "hosts" };
    }
    if (one.isToDownNode) return downCause(one);
    const { trafficPaths, packets, advice = "" } = this.#transportOf(one.subject);
    const blocked = trafficPaths.map((name) => this.#firewall(one, name)).find(Boolean);
    if (blocked) return blocked;
    const open = this.#openTunnelBeside(one);
    const found = open
      ? say`no packets pass the tunnel, though the tunnel of ${describeSubject(open)} works; something between the hosts therefore drops ${packets}`
      : "no packets pass the tunnel";
    const allow = say`allow ${packets} between the hosts, in both directions${advice}`;
    return this.#lost(one, { ...cause("tunnel-closed", found, allow), fault: `tunnel ${packets}` });
  }

  #onlyTcp({ from, subject, result: { linkName } }: CompletedProbe): Cause {
    const isEncrypted = "encryption" in subject;
    const remedy = lostTcpRemedy({ node: from, linkName, dataPathPort: this.#dataPathPort, isEncrypted });
    return { ...cause("tcp-lost", LOST_TCP, remedy), fault: `tcp ${from}` };
  }

  /**
   * Explains a silent connection by a tunnel of the node that it enters.
   * @param network the only one that it crosses
   */
  #behindTunnel(one: CompletedProbe, network?: string): Cause | undefined {
    const { nodeId, toNodeId = nodeId, result } = one;
    const tunnel = this.#checked.find(
      (other) =>
        other.subject.kind === "tunnel" &&
        // The other nodes send no connections to the tasks of a node that is down.
        (!other.isToDownNode || other.toNodeId === toNodeId) &&
        (!network || other.subject.network === network) &&
        !probeSucceeded(other) &&
        !isUnsent(other) &&
        [other.nodeId, other.toNodeId].includes(toNodeId),
    );
    if (!tunnel || result.outcome === Outcome.PROBE_REFUSED) return this.#behindLostTcp(one, network);
    const found = this.#tunnel(tunnel);
    const message = say`no answer: the tunnel between ${tunnel.from} and ${tunnel.to} is blocked`;
    return found.code === "node-down" ? found : { ...found, message };
  }

  /** Explains a silent connection by a tunnel that loses TCP: one of the node that it enters, or one that leads there. */
  #behindLostTcp({ nodeId, toNodeId = nodeId, result }: CompletedProbe, network?: string): Cause | undefined {
    if (result.outcome !== Outcome.PROBE_SILENT) return undefined;
    const lost = this.#lostTcp.filter(
      ({ subject }) => !network || ("network" in subject && subject.network === network),
    );
    const tunnel = lost.find((one) => one.nodeId === toNodeId) ?? lost.find((one) => one.toNodeId === toNodeId);
    if (!tunnel) return undefined;
    const message = say`no answer: the tunnel from ${tunnel.from} to ${tunnel.to} drops TCP packets`;
    return { ...this.#onlyTcp(tunnel), message };
  }

  #transportOf(subject: ProbeSubject): Transport {
    switch (subject.kind === "tunnel" ? subject.encryption : undefined) {
      case "ipsec":
        return { trafficPaths: ["IPsec", "tunnels"], packets: "IP protocol 50 (ESP)", advice: ESP_ADVICE };
      case "wireguard":
        return { trafficPaths: ["WireGuard"], packets: `UDP port ${wireguardPort(this.#dataPathPort)}` };
      case undefined:
        return { trafficPaths: ["tunnels"], packets: `UDP port ${this.#dataPathPort}` };
    }
  }

  /** Finds a tunnel between the same nodes that works, and whose packets are of another kind. */
  #openTunnelBeside({ nodeId, toNodeId, subject }: CompletedProbe): ProbeSubject | undefined {
    const { packets } = this.#transportOf(subject);
    const beside = this.#checked.find(
      (other) =>
        other.subject.kind === "tunnel" &&
        this.#transportOf(other.subject).packets !== packets &&
        [other.nodeId, other.toNodeId].includes(nodeId) &&
        [other.nodeId, other.toNodeId].includes(toNodeId) &&
        probeSucceeded(other),
    );
    return beside?.subject;
  }

  #port(
    one: CompletedProbe,
    { service, port, target, isInternal, isNative }: Extract<ProbeSubject, { readonly kind: "port" }>,
  ): Cause {
    if (isInternal) {
      const command = say`tsctl service update --network-add NETWORK ${service}`;
      return cause("internal-only", "no task is reachable: the service is only on internal networks", { command });
    }
    const blocked = this.#firewall(one, "to tasks");
    // Where a firewall stops all forwarding, the node knows the command that ends it.
    if (one.blockedBy && !blocked) {
      const found = cause("firewall", say`blocked by ${one.blockedBy}`, liftingAdvice(one.to));
      return { ...found, fault: `rule ${one.toNodeId} ${one.blockedBy}` };
    }
    if (one.result.outcome === Outcome.PROBE_REFUSED) {
      return cause("refused", "refused", say`the task must listen on ${isNative ? "[::]" : "0.0.0.0"}:${target}`);
    }
    if (one.result.outcome === Outcome.PROBE_RESET)
      return this.#lost(one, cause("reset", "a late TCP segment resets connections"));
    if (isNative) {
      const advice = say`check the IPv6 route from ${one.from}, and run "tsctl doctor" on ${one.to}`;
      return this.#lost(one, { ...NO_ANSWER, advice });
    }
    if (blocked) return blocked;
    const tunnel = this.#behindTunnel(one);
    if (tunnel) return tunnel;
    const localProbe = this.#checked.find(
      (other) =>
        other !== one && other.toNodeId === one.toNodeId && other.nodeId === one.toNodeId && isSamePort(other, port),
    );
    if (localProbe && probeSucceeded(localProbe) && one.nodeId !== one.toNodeId) {
      const advice = say`allow TCP port ${port.split("/")[0]!} between the hosts; "tsctl net check CLIENT ${one.to}:${one.probe.port}" shows whether a rule on the host itself blocks the port`;
      return cause("port-closed", "no answer, though the port works from the host itself", advice);
    }
    return this.#lost(one);
  }

  #firewall({ nodeId, toNodeId = nodeId, from, to }: CompletedProbe, path: TrafficPathName): Cause | undefined {
    for (const id of new Set([toNodeId, nodeId])) {
      const items = this.#items.get(id) ?? [];
      const blocked = items.find(({ kind, key }) => kind === "firewall" && key === path);
      if (!blocked) continue;
      const found = cause("firewall", blocked.found, wholeRemedy(blocked, items));
      return { ...found, fault: `firewall ${id} ${path}`, faultAt: id === toNodeId ? to : from };
    }
    return undefined;
  }

  /** Describes a lost packet. Objects that differ from the wanted state are the most likely cause. */
  #lost({ nodeId, toNodeId, from, to }: CompletedProbe, symptom: Cause = NO_ANSWER): Cause {
    const drift = (toNodeId === undefined ? undefined : this.#drift(toNodeId, to)) ?? this.#drift(nodeId, from);
    return drift ? { ...drift, message: say`${symptom.message}: ${drift.message}` } : symptom;
  }

  #drift(nodeId: string, host: string): Cause | undefined {
    const items = this.#items.get(nodeId) ?? [];
    const [first, ...others] = items;
    if (!first) return undefined;
    const more = others.length > 0 ? say` and ${others.length} more` : "";
    const inspect =
      '"tsctl net inspect" shows each node\'s kernel state; a node normally repairs wrong kernel state by itself within seconds';
    const remedy = wholeRemedy(first, items);
    const found = say`${first.kind} ${first.key} is ${itemState(first)}${more}`;
    return { ...cause("drift", found, remedy || inspect), fault: `drift ${nodeId}`, ...(remedy && { faultAt: host }) };
  }
}

function tunnelKey({ nodeId, toNodeId, subject }: CompletedProbe): string {
  return `${[nodeId, toNodeId].sort()} ${"network" in subject ? subject.network : ""}`;
}

function isSamePort({ subject }: CompletedProbe, port: string): boolean {
  return subject.kind === "port" && subject.port === port;
}
