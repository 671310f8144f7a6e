/** The link service serves the links of agents: it wraps the relay, and owns the streams, the watch on the store, and the pace of sending. */

import type { UntypedHandleCall, UntypedServiceImplementation } from "@grpc/grpc-js";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ProxyReport } from "../../api/generated/tswarm/v1/ingress.js";
import {
  AgentLinkService,
  type AgentMessage,
  type Endpoint,
  ManagerMessage,
  type NodeCall,
  type ObserveRequest,
  type ObserveResult,
  type TrafficQuery,
  type TrafficReport,
} from "../../api/generated/tswarm/v1/link.js";
import type { CheckRequest } from "../../api/generated/tswarm/v1/route_checks.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { oneLine } from "../../log/one-line.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { MAX_DRIFT_TEXT } from "../../model/network/traffic.js";
import { isDown } from "../../model/nodes/node-state.js";
import { hasSinglePrimary } from "../../model/readiness/readiness-checks.js";
import { readNodeNotes } from "../../model/status/node-notes.js";
import { bidirectional, type RequestListener, type ResponseStream } from "../../rpc/server-call.js";
import { aborted, invalidArgument, unavailable } from "../../rpc/status-error.js";
import type { StoreEvent } from "../../store/change.js";
import type { StoreReader } from "../../store/tables.js";
import type { Dependencies } from "../dependencies.js";
import { changesNodeAddresses, enforcedService, servicesWithPrivatePorts } from "../private-ports.js";
import { changesRecovery, isHeld, isUnheard, RECOVERIES } from "../recovery-holds.js";
import { storedRows } from "./absent-rows.js";
import { AgentRequests } from "./agent-requests.js";
import { Coalescer } from "./coalescer.js";
import { DockerNodeList } from "./docker-nodes.js";
import { DownNodes } from "./down-nodes.js";
import { LinkAuthorizer } from "./link-authorizer.js";
import { changesScope, nodeScope } from "./node-scope.js";
import type { PathWatch } from "./path-watch.js";
import { RefusedGateways, type RouteAccess } from "./refused-gateways.js";
import { ManagerRelayMachine } from "./relay-machine.js";
import { serviceRows } from "./service-rows.js";
import { CLAIMS, storeClaim } from "./stored-claims.js";

/** What feeds the nodes' proxies over their links. */
export interface ProxyLinks extends RouteAccess {
  linked(nodeId: string, stream: ResponseStream<ManagerMessage>): void;
  /** Called when the link's stream takes more. */
  drained(nodeId: string): void;
  reported(nodeId: string, report: ProxyReport): void;
  unlinked(nodeId: string): void;
}

/** What decides the route checks in the rows of services, and takes their results from the rows of tasks. */
export interface CheckLinks {
  requestsOf(serviceId: string): readonly CheckRequest[] | undefined;
  follow(onChange: (serviceId: string) => void): void;
  published(nodeId: string, row: Endpoint): void;
}

/** What decides for which services the proxies hold requests. */
export interface HoldLinks {
  isBetweenTasks(serviceId: string): boolean;
  /** @param onChange called when the answer has changed although the service has not */
  follow(onChange: (serviceId: string) => void): void;
}

export interface LinkServiceOptions extends Dependencies<"store" | "clock" | "identity" | "log"> {
  /** Takes the reports of broken paths. */
  readonly paths?: Pick<PathWatch, "heard" | "reported" | "forget" | "isSilent">;
  readonly proxies?: ProxyLinks | undefined;
  readonly routeChecks?: CheckLinks | undefined;
  readonly holds?: HoldLinks | undefined;
  /** Called when a node has repaired what another program had changed, with one line that says what. */
  readonly onDrift?: (nodeId: string, text: string) => void;
  /** Called when a node loses its rows because its host answers no probes. */
  readonly onSilent?: (nodeId: string) => void;
}

/** How long row changes are collected, so that a burst becomes one message at little added latency. */
const FLUSH_DELAY_MS = 3;
/** How long a new leader waits for known nodes to publish their rows before it builds them from the store. */
const TAKEOVER_TIMEOUT_MS = 15_000;

/** Further repairs of a node within this time are ignored. An agent reports one for each resync at most, so only a faulty one loses any. */
const DRIFT_INTERVAL_MS = 2000;

interface LinkEntry {
  readonly stream: ResponseStream<ManagerMessage>;
  /** Ends the watch of the node's tasks. */
  readonly endWatch: () => void;
  hasSaidHello?: boolean;
  /** Whether the node gets neither rows nor routes yet, because it has to be heard after a recovery. */
  isUnheard: boolean;
  /** When the agent has last reported a repair. */
  driftAtMs?: number;
  /** The list of Docker's nodes that the agent has got last. */
  dockerNodes?: ManagerMessage;
}

export class LinkService {
  readonly #options: LinkServiceOptions;
  readonly #machine = new ManagerRelayMachine();
  readonly #gate = new LinkAuthorizer(this.#machine);
  readonly #dockerNodes = new DockerNodeList();
  readonly #downNodes: DownNodes;
  readonly #links = new Map<string, LinkEntry>();
  /** Linked nodes whose allowed scope must be read again from the store. */
  readonly #staleScopes = new Set<string>();
  readonly #flush = new Coalescer(FLUSH_DELAY_MS, () => this.#send());
  readonly #requests: AgentRequests;
  /** Undefined before the start. */
  #refused: RefusedGateways | undefined;
  #ingressId: string | undefined;
  /** The reason why the service has stopped. */
  #stopReason: Error | undefined;
  #endWatch: () => void = () => {};
  #cancelTakeoverTimeout: () => void = () => {};

  constructor(options: LinkServiceOptions) {
    this.#options = options;
    this.#requests = new AgentRequests(options.clock);
    this.#downNodes = new DownNodes(options.store, this.#machine, () => this.#flush.trigger());
  }

  start(): void {
    const { store, clock } = this.#options;
    const { end } = store.viewAndWatch(
      (read) => this.#begin(read),
      [{ kind: "service" }, { kind: "node" }, { kind: "network" }, CLAIMS.selector, RECOVERIES.selector],
      (events) => {
        for (const event of events) this.#handleEvent(event);
        this.#flush.trigger();
      },
    );
    this.#endWatch = end;
    this.#options.routeChecks?.follow((serviceId) => this.#refreshService(serviceId));
    this.#options.holds?.follow((serviceId) => {
      this.#refreshService(serviceId);
      // The same transaction may have told the old task to stop, and its node must not hear of that first.
      this.#send();
    });
    this.#options.proxies?.followAccess(() => this.#flush.trigger());
    this.#cancelTakeoverTimeout = clock.after(TAKEOVER_TIMEOUT_MS, () => {
      for (const nodeId of [...this.#machine.expected]) this.#machine.standIn(nodeId, this.#storedRows(nodeId));
      this.#flush.trigger();
    });
  }

  /** Stops the service at once; it accepts nothing afterwards. */
  stop(reason: Error = unavailable("the manager is stopping")): void {
    this.#stopReason = reason;
    this.#endWatch();
    this.#cancelTakeoverTimeout();
    this.#flush.stop();
    this.#downNodes.stop();
    this.#refused?.stop();
    for (const nodeId of [...this.#links.keys()]) this.#close(nodeId, reason);
    this.#requests.stop();
  }

  /** Creates the handlers of the gRPC service that {@link LINK_SERVICE} defines. */
  handlers(): UntypedServiceImplementation {
    const accept = (stream: ResponseStream<ManagerMessage>) => this.#accept(stream);
    return { link: bidirectional(accept, this.#options.log) as UntypedHandleCall };
  }

  isLinked(nodeId: string): boolean {
    return this.#links.has(nodeId);
  }

  /** Whether a node may still answer clients. One that is down keeps its rows for as long as its host answers probes. */
  mayAnswer(nodeId: string): boolean {
    return this.#machine.expected.has(nodeId) || this.#machine.rows.endpointsOfNode(nodeId).length > 0;
  }

  /** Whether a node may admit clients to a service's ports in the mesh, or to its routes, by earlier rules. */
  hasMissedLimits(nodeId: string, serviceId: string): boolean {
    return this.#refused?.hasMissed(nodeId, serviceId) ?? true;
  }

  /** Sends the changes that have been collected, without the usual delay. */
  flush(): void {
    if (!this.#stopReason) this.#send();
  }

  /** Removes what is left of a node that is down, because its host answers no probes. */
  hostSilent(nodeId: string): void {
    if (this.#downNodes.release(nodeId)) this.#machine.nodeGone(nodeId);
  }

  ping(nodeId: string): void {
    this.#requests.ping(nodeId);
  }

  observe(nodeId: string, request: ObserveRequest, timeoutMs: number): Promise<ObserveResult> {
    return this.#requests.observe(nodeId, request, timeoutMs);
  }

  traffic(nodeId: string, query: Omit<TrafficQuery, "requestId">, timeoutMs: number): Promise<TrafficReport | string> {
    return this.#requests.traffic(nodeId, query, timeoutMs);
  }

  call(nodeId: string, call: NodeCall, timeoutMs: number): Promise<"told" | "away"> {
    return this.#requests.call(nodeId, call, timeoutMs);
  }

  #begin(read: StoreReader): void {
    const { store, proxies: routes, log } = this.#options;
    this.#refused = new RefusedGateways(read, { store, routes, log, onChange: (id) => this.#refreshService(id) });
    this.#ingressId = read.all("network").find((network) => network.spec?.ingress)?.id;
    for (const service of read.all("service")) this.#serviceChanged(service);
    for (const node of read.all("node")) this.#dockerNodes.put(node.id, node);
    // A node that has never connected has published nothing. Docker's CA gives it a status, but only its agent describes it.
    for (const node of read.all("node").filter(({ status, description }) => status && description)) {
      if (isDockerNode(node.description)) continue;
      const { kind } = readNodeNotes(node.status);
      if (isDown(node)) this.#downNodes.keep(node.id, this.#storedRows(node.id), this.#refused.wasKept(node.id));
      else if (kind === "restarting") this.#machine.standIn(node.id, this.#storedRows(node.id));
      else this.#machine.expect([node.id]);
    }
  }

  #storedRows(nodeId: string): readonly Endpoint[] {
    return this.#options.store.view((read) => storedRows(read, nodeId, this.#ingressId));
  }

  /**
   * Takes a node's rows from its agent, because it is down, removed or Docker's.
   * @param mayServe whether its tasks may still run
   * @param reason for the log of that node
   */
  #nodeLost(nodeId: string, mayServe: boolean, reason: string): void {
    const { paths } = this.#options;
    const { rows, expected } = this.#machine;
    if (mayServe && !paths?.isSilent(nodeId)) {
      const published = rows.endpointsOfNode(nodeId).map((id) => rows.endpoints.get(id)!);
      this.#downNodes.keep(nodeId, expected.has(nodeId) ? this.#storedRows(nodeId) : published);
    } else {
      this.#downNodes.release(nodeId);
      this.#machine.nodeGone(nodeId);
      if (mayServe) this.#options.onSilent?.(nodeId);
    }
    paths?.forget(nodeId);
    // A link that is still open must begin anew, so that its agent publishes all its rows again.
    this.#close(nodeId, unavailable(reason));
  }

  #handleEvent(event: StoreEvent): void {
    if (event.kind === "service") {
      if (event.action === "remove") {
        this.#machine.serviceChanged(event.object.id, []);
        this.#refused?.serviceRemoved(event.object.id);
      } else this.#serviceChanged(event.object);
    } else if (changesRecovery(event)) {
      this.#recoveryChanged();
    } else if (event.kind === "resource") {
      this.#refreshService(CLAIMS.of(event.object).serviceId);
    } else if (event.kind === "node") {
      this.#dockerNodes.put(event.object.id, event.action === "remove" ? undefined : event.object);
      this.#refused?.nodeChanged(event);
      if (changesNodeAddresses(event))
        for (const service of this.#options.store.view(servicesWithPrivatePorts)) this.#serviceChanged(service);
      const { object: node, previous } = event;
      // A node that returns to Docker keeps its id and its addresses, and gossips rows of its own for them.
      const isDockerNow = isDockerNode(node.description) && !isDockerNode(previous?.description);
      if (event.action === "remove") {
        this.#nodeLost(node.id, false, "this node was removed from the cluster");
      } else if (isDockerNow) {
        this.#nodeLost(node.id, false, "Docker has connected to the leader with this node's ID");
      } else if (isDown(node) && !isDown(previous)) {
        this.#nodeLost(node.id, true, "the leader has marked this node as down");
      } else if (previous?.attachments !== node.attachments && this.#links.has(node.id)) {
        this.#staleScopes.add(node.id);
      }
      if (!isDown(node)) this.#downNodes.release(node.id);
    } else if (event.kind === "network" && event.object.spec?.ingress) {
      const ingressId = event.action === "remove" ? undefined : event.object.id;
      // The allocator updates the ingress network now and then, which changes nothing here.
      if (ingressId === this.#ingressId) return;
      this.#ingressId = ingressId;
      for (const service of this.#options.store.view((read) => read.all("service"))) this.#serviceChanged(service);
      for (const nodeId of this.#links.keys()) this.#staleScopes.add(nodeId);
    }
  }

  #recoveryChanged(): void {
    const { store, proxies } = this.#options;
    for (const service of store.view((read) => read.all("service"))) this.#serviceChanged(service);
    for (const [nodeId, link] of this.#links) {
      if (!link.isUnheard || store.view((read) => isUnheard(read, nodeId))) continue;
      link.isUnheard = false;
      this.#machine.blocked(nodeId, link.stream.blocked);
      if (link.hasSaidHello) proxies?.linked(nodeId, link.stream);
    }
  }

  #tasksChanged(nodeId: string, events: readonly StoreEvent[]): void {
    const concerns = (event: StoreEvent) =>
      event.kind === "task" && changesScope(event.object, event.action === "update" ? event.previous : undefined);
    if (!events.some(concerns)) return;
    this.#staleScopes.add(nodeId);
    this.#flush.trigger();
  }

  #refreshService(serviceId: string): void {
    const service = this.#options.store.view((read) => read.get("service", serviceId));
    if (service) this.#serviceChanged(service);
    this.#flush.trigger();
  }

  #serviceChanged(service: Service): void {
    const { id, spec } = service;
    const claim = hasSinglePrimary(spec?.task) && this.#options.store.view((read) => CLAIMS.get(read, id)?.claim);
    const { routeChecks, holds } = this.#options;
    const enforced = this.#options.store.view((read) => enforcedService(read, service));
    const plain = this.#options.store.view((read) => isHeld(read, id))
      ? []
      : serviceRows(enforced, this.#ingressId, routeChecks?.requestsOf(id), holds?.isBetweenTasks(id));
    const ofMesh = plain.find(({ networkId }) => networkId === this.#ingressId);
    this.#refused?.serviceChanged(id, ofMesh, this.#machine.revision + 1);
    const rows = plain.map((row) => (row === ofMesh && this.#refused?.amend(row)) || row);
    this.#machine.serviceChanged(id, claim ? rows.map((row) => ({ ...row, claim })) : rows);
  }

  #storeClaims(published: readonly Endpoint[]): void {
    const { store, log } = this.#options;
    for (const { id, rotation } of published) {
      const accepted = rotation?.claim && this.#machine.rows.endpoints.get(id);
      if (!accepted) continue;
      // The next leader gets the row again.
      storeClaim(store, accepted).catch((error: Error) => log(`cannot store a new primary: ${error.message}`));
    }
  }

  #accept(stream: ResponseStream<ManagerMessage>): RequestListener<AgentMessage> {
    if (this.#stopReason) throw this.#stopReason;
    const { nodeId } = this.#options.identity.identify(stream.context);
    this.#close(nodeId, aborted("the node opened a new link"));
    const { seen: scope, end: endWatch } = this.#options.store.viewAndWatch(
      (read) => nodeScope(read, nodeId, this.#ingressId),
      [{ kind: "task", index: "node", key: nodeId }],
      (events) => this.#tasksChanged(nodeId, events),
    );
    const waits = this.#options.store.view((read) => isUnheard(read, nodeId));
    const link: LinkEntry = { stream, endWatch, isUnheard: waits };
    this.#links.set(nodeId, link);
    this.#requests.linked(nodeId, stream);
    this.#gate.linkUp(nodeId, scope);
    this.#machine.blocked(nodeId, waits);
    const isCurrent = () => this.#links.get(nodeId) === link;
    stream.onClose(() => {
      if (isCurrent()) this.#drop(nodeId);
    });
    stream.onDrain(() => {
      if (!isCurrent() || link.isUnheard) return;
      this.#machine.blocked(nodeId, false);
      this.#options.proxies?.drained(nodeId);
      this.#flush.trigger();
    });
    return {
      received: (message) => {
        if (!isCurrent()) return;
        this.#options.paths?.heard(nodeId);
        this.#receive(nodeId, link, message);
        this.#flush.trigger();
      },
      ended: () => stream.end(),
    };
  }

  #receive(nodeId: string, link: LinkEntry, { message }: AgentMessage): void {
    switch (message?.$case) {
      case "hello":
        if (message.value.nodeId !== nodeId) {
          throw invalidArgument(
            `the connection is refused, because the agent has the certificate of node ${nodeId} but claims to be node ${message.value.nodeId}`,
          );
        }
        link.hasSaidHello = true;
        if (!link.isUnheard) this.#options.proxies?.linked(nodeId, link.stream);
        this.#requests.greeted(nodeId);
        return;
      case "subscription":
        this.#gate.subscribe(nodeId, message.value.networkIds);
        return;
      case "update":
        this.#downNodes.release(nodeId);
        this.#gate.update(nodeId, message.value);
        this.#storeClaims(message.value.endpoints);
        for (const row of message.value.endpoints)
          if (row.networkId === this.#ingressId) this.#options.routeChecks?.published(nodeId, row);
        return;
      case "applied":
        this.#machine.applied(nodeId, message.value.revision);
        this.#refused?.applied(nodeId, message.value.revision);
        return;
      case "observed":
      case "traffic":
        this.#requests.answered(nodeId, message);
        return;
      case "drift":
        this.#repaired(nodeId, link, message.value.text);
        return;
      case "paths":
        this.#options.paths?.reported(nodeId, message.value);
        return;
      case "proxy":
        this.#options.proxies?.reported(nodeId, message.value);
        return;
      default:
      // Any other message comes from a newer agent, and is ignored.
    }
  }

  #repaired(nodeId: string, link: LinkEntry, text: string): void {
    const nowMs = this.#options.clock.now();
    if (link.driftAtMs !== undefined && nowMs - link.driftAtMs < DRIFT_INTERVAL_MS) return;
    link.driftAtMs = nowMs;
    this.#options.onDrift?.(nodeId, oneLine(text, MAX_DRIFT_TEXT));
  }

  #send(): void {
    this.#downNodes.resync();
    this.#refused?.resync(this.#links.keys(), this.#downNodes.gatewayNodeIds);
    for (const nodeId of this.#staleScopes) {
      this.#gate.scopeChanged(
        nodeId,
        this.#options.store.view((read) => nodeScope(read, nodeId, this.#ingressId)),
      );
    }
    this.#staleScopes.clear();
    this.#sendDockerNodes();
    for (const { nodeId, message } of this.#machine.flush()) {
      const stream = this.#links.get(nodeId)?.stream;
      if (!stream) continue;
      stream.send(message);
      if (stream.blocked) this.#machine.blocked(nodeId, true);
    }
  }

  #sendDockerNodes(): void {
    const { message } = this.#dockerNodes;
    if (!message) return;
    for (const link of this.#links.values()) {
      if (link.dockerNodes === message) continue;
      link.dockerNodes = message;
      link.stream.send(message);
    }
  }

  #close(nodeId: string, reason: Error): void {
    const link = this.#links.get(nodeId);
    if (!link) return;
    this.#drop(nodeId);
    link.stream.end(reason);
  }

  #drop(nodeId: string): void {
    const link = this.#links.get(nodeId)!;
    link.endWatch();
    this.#links.delete(nodeId);
    this.#staleScopes.delete(nodeId);
    this.#gate.linkDown(nodeId);
    this.#options.proxies?.unlinked(nodeId);
    this.#requests.unlinked(nodeId);
    this.#flush.trigger();
  }
}

const encoded = new WeakMap<ManagerMessage, Buffer>();

/** The service definition of the agents' link. It encodes a message once, even when many agents get it. */
export const LINK_SERVICE = {
  link: {
    ...AgentLinkService.link,
    responseSerialize: (message: ManagerMessage): Buffer => {
      return getOrAdd(encoded, message, () => Buffer.from(ManagerMessage.encode(message).finish()));
    },
  },
};
