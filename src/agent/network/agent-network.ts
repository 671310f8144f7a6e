/**
 * Takes each task of a node through its network's steps: connect, activate, drain, release. The agent's worker says how
 * far a task has come, and the order here ensures that no packet meets a half-built path.
 */
import { isDeepStrictEqual } from "node:util";
import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { PortStatus } from "../../api/generated/docker/swarmkit/v1/types.js";
import { EndpointState } from "../../api/generated/tswarm/v1/link.js";
import type { CheckResult } from "../../api/generated/tswarm/v1/route_checks.js";
import { KeyedQueue } from "../../async/keyed-queue.js";
import { storedResults } from "../../model/ingress/check-results.js";
import { withPrefixLength } from "../../model/network/address.js";
import { ALLOW_TO_LABEL } from "../../model/network/allow-lists.js";
import { type EngineDns, usesEngineDns } from "../../model/network/engine-dns.js";
import { ingressAttachment } from "../../model/network/ingress-attachment.js";
import { networkOfNode } from "../../model/network/node-local-networks.js";
import { hasLists, listsOf, readTaskLists, type TaskLists, withLists } from "../../model/network/task-allow-lists.js";
import type { PrimaryAnswer } from "../../model/readiness/primary-claims.js";
import type { Readiness } from "../../model/readiness/readiness.js";
import type { PortNote } from "../../model/status/task-report.js";
import { type LanAddresses, TaskError, type TaskSandbox } from "../runtime/contract.js";
import type { ActivateOptions, DrainOptions, TaskNetwork } from "../worker/sandbox-lifecycle.js";
import type { ContainerChange } from "./data-plane/data-plane-protocol.js";
import type { NetworkKey } from "./encryption/network-key-ring.js";
import { type NodePorts, numberedPorts, withChosenPorts } from "./free-ports.js";
import { type LocalAttachment, type LocalTask, readTask } from "./local-task.js";
import { type NetworkFacts, readNetwork } from "./network-facts.js";
import type { StoredTask } from "./network-state-file.js";
import { RouteAdmission } from "./route-admission.js";
import { RouteChecks, type RouteChecksOptions } from "./route-checks/route-checks.js";
import type { OwnRotation } from "./rows/own-rotation.js";
import { serviceKey } from "./rows/row-table.js";
import { servicePeers, unprovenPorts } from "./rows/service-peers.js";
import {
  findSilentPorts,
  listeningNames,
  type SandboxSockets,
  untilAlone,
  untilListening,
  untilServed,
  type WaitContext,
} from "./task-readiness.js";
import { TaskRecords, type TaskRecordsOptions } from "./task-records.js";
import { TaskSandboxes, type TaskSandboxesOptions } from "./task-sandboxes.js";

export interface AgentNetworkOptions extends SandboxSockets, TaskRecordsOptions, TaskSandboxesOptions {
  /** Resolves when the node's ingress proxy, if it has one, has the rows of the view. */
  readonly proxyCaughtUp?: () => Promise<void>;
  /** Without it, no route is checked. */
  readonly connectAsProxy?: RouteChecksOptions["connect"];
  readonly freezes?: RouteChecksOptions["freezes"];
  /** Returns the present settings of the node's engine. */
  readonly engineDns?: () => EngineDns | undefined;
  /** Without it, every port counts as free. */
  readonly readTakenPorts?: NodePorts["readTaken"];
  /** Fills in the placeholders of a task. @throws TaskError */
  readonly expand: (task: Task) => Task;
}

/** How long a starting task waits for the other nodes to apply its row. It is short, so that one slow node does not delay every start. */
const CONNECT_DEADLINE_MS = 1000;
/** How long a task waits for the other nodes to put it into rotation. It is short, because a late node merely sends the task no traffic yet. */
const ACTIVATE_DEADLINE_MS = 1000;
/** How long a stopping task waits for the other nodes to take it out of rotation. It is longer, because a late node would send requests to a dead task. */
const DRAIN_DEADLINE_MS = 5000;

export class AgentNetwork implements TaskNetwork {
  readonly routeChecks: RouteChecks | undefined;
  readonly #options: AgentNetworkOptions;
  readonly #records: TaskRecords;
  readonly #sandboxes: TaskSandboxes;
  readonly #admission: RouteAdmission;
  readonly #tasks: Map<string, StoredTask>;
  readonly #rotation: OwnRotation;
  /** The changes of lists by task id, since one that waits for a name server must not overtake a later one. */
  readonly #listChanges = new KeyedQueue();
  /** What renews the note on the ports of each task that was activated, by its id. */
  readonly #portWatches = new Map<string, ActivateOptions["lookAtPorts"]>();
  #unsubscribe: () => void = () => {};
  /** Settles when the kernel has the virtual addresses of all services that the resolver knows. */
  #servicesApplied: Promise<void> = Promise.resolve();

  constructor(options: AgentNetworkOptions) {
    const { directory, log } = options;
    this.#options = options;
    this.#records = new TaskRecords(options);
    this.#sandboxes = new TaskSandboxes(options, this.#records);
    this.#tasks = this.#records.stored;
    this.#rotation = this.#records.rows.rotation;
    this.#admission = new RouteAdmission({
      sockets: options,
      log,
      find: (taskId) => this.#tasks.get(taskId),
      peers: (task) => servicePeers(directory.view(), task),
      unprovenPorts: (task) => unprovenPorts(directory.view(), task),
      publish: async (task, state) => {
        this.#tasks.set(task.id, { task, state });
        await this.#records.publish(task.id, state, ACTIVATE_DEADLINE_MS);
      },
    });
    this.routeChecks =
      options.connectAsProxy &&
      new RouteChecks({
        log,
        connect: options.connectAsProxy,
        freezes: options.freezes,
        requestsOf: ({ id, serviceId, http }) => {
          const row = directory.view().services.get(serviceKey({ serviceId, networkId: http!.networkId }));
          return this.#rotation.of(id)?.readiness === "standby" ? [] : (row?.checks?.requests ?? []);
        },
        onResults: (taskId, results) => this.#setResults(taskId, results),
      });
  }

  /** Restores what an earlier run left: sandboxes, rows, resolvers. */
  async start(): Promise<void> {
    const { directory, dataPlane, proxyCaughtUp } = this.#options;
    this.#unsubscribe = directory.onChange((update) => {
      const { revision } = update;
      this.#records.checkpoint.rowsChanged(update);
      const applied = this.#records.change({ kind: "rows", update }, (problems) => {
        // The data plane retries a row that the kernel refused; a drain must not wait for it for ever.
        this.#records.report(problems);
        const acknowledge = () => revision > 0 && directory.applied(revision);
        if (proxyCaughtUp) void proxyCaughtUp().then(acknowledge);
        else acknowledge();
      });
      if (update.services.length > 0) this.#servicesApplied = applied;
      this.#records.reportPorts(update);
      this.#rotation.rowsChanged(update.endpoints);
      // The other listeners must get this update before the next.
      for (const id of this.#rotation.learnClaims(update.endpoints, update.services)) {
        queueMicrotask(() => this.#records.publishAgain(id));
      }
      for (const { serviceId, networkId } of [...update.services, ...update.removedServices]) {
        if (networkId === this.ingress?.id) queueMicrotask(() => this.routeChecks?.refresh(serviceId));
      }
    });
    this.#records.restore();
    dataPlane.followNetworkKey((lamportTime) => this.#records.announceKey(lamportTime));
    // Queries have waited since the last agent, and need no pass over the kernel. A sandbox that is missing now is there after the pass.
    for (const task of this.tasks) this.#sandboxes.addNames(task).catch(() => {});
    this.#records.report(await dataPlane.change({ kind: "restored" }));
    // A task whose sandbox was refused must not keep the agent from serving the others.
    const failed = ({ id }: LocalTask, error: Error) => this.#records.report([{ place: id, text: error.message }]);
    await Promise.all(
      this.tasks.map((task) => this.#sandboxes.addNames(task).catch((error: Error) => failed(task, error))),
    );
  }

  async stop(): Promise<void> {
    this.#unsubscribe();
    for (const id of this.#tasks.keys()) this.#endWatches(id);
    await this.#records.checkpoint.stop();
    await Promise.all([...this.#tasks.keys()].map((id) => this.#options.names.remove(id)));
  }

  /** Must be called when the cluster's view of this node changed, which includes its address on the ingress network. */
  onNode(node: Node): void {
    const { network, addresses } = ingressAttachment(node) ?? {};
    const { ingress } = this.#records.networks;
    if (network && addresses?.[0]) {
      const facts = readNetwork(network);
      const addressPrefix = withPrefixLength(addresses[0], facts.subnet);
      this.#records.networks.learn([facts]);
      if (ingress?.networkId === facts.id && ingress.addressPrefix === addressPrefix) return;
      this.#records.networks.useIngress({ networkId: facts.id, addressPrefix });
    } else {
      if (!ingress) return;
      this.#records.networks.leaveIngress();
    }
    this.#records.subscribe();
    void this.#records.checkpoint.record();
  }

  /** Must be called with the keys of encrypted networks that a manager distributes. */
  onNetworkKeys(distributed: readonly NetworkKey[]): void {
    this.#records.change({ kind: "network-keys", distributed });
  }

  async connect(assigned: Task, hostname = this.#tasks.get(assigned.id)?.task.hostname): Promise<TaskSandbox> {
    const { namespacePath, expand, readTakenPorts = () => () => false } = this.#options;
    const task = expand(assigned);
    const { task: asked, networks } = readTask(task, hostname);
    const described = withChosenPorts(asked, task, {
      tasks: this.tasks,
      readTaken: readTakenPorts,
      random: Math.random,
    });
    const known = this.#tasks.get(described.id);
    const engineDns = known ? known.task.engineDns : this.#engineDnsFor(task);
    const read = { ...described, ...(engineDns && { engineDns }) };
    // The worker's record of an adopted task may be older than its last change of a list.
    const local = known && hasLists(known.task) ? withLists(read, known.task) : read;
    if (local.allowTo && (local.lan || networkOfNode(task))) {
      throw new TaskError(
        `${local.name}: ${ALLOW_TO_LABEL} cannot be enforced on a network that is local to the node, such as host, bridge or macvlan; remove the label, or use only overlay networks`,
        true,
      );
    }
    const { silentRoutes, checks, lanAddresses } = known?.task ?? {};
    await this.#sandboxes.build(
      {
        ...local,
        ...(silentRoutes && { silentRoutes }),
        ...(checks && { checks }),
        ...(lanAddresses && { lanAddresses }),
      },
      networks,
    );
    if (known?.state !== EndpointState.ENDPOINT_ACTIVE) {
      await this.#records.publish(local.id, EndpointState.ENDPOINT_CONNECTED, CONNECT_DEADLINE_MS);
      // The rows of a network that the node has just joined arrive after the sandbox is built. A SYN that is sent
      // before they are applied waits for the virtual address's ARP reply, and is never repeated.
      await this.#servicesApplied;
    } else if (known.task.hostname !== local.hostname || known.task.http?.port !== local.http?.port) {
      // An earlier version has published the template of the hostname, or no port for the proxies.
      await this.#records.publish(local.id, known.state, 0);
    }
    return {
      namespacePath: namespacePath(local.id),
      hostname: local.hostname,
      ...this.#sandboxes.resolverFiles(task, local),
    };
  }

  /** On the networks `host` and `bridge`, the engine itself applies its settings to every task. */
  #engineDnsFor(task: Task): EngineDns | undefined {
    return usesEngineDns(task) || networkOfNode(task) ? this.#options.engineDns?.() : undefined;
  }

  engineDnsOf(taskId: string): EngineDns | undefined {
    return this.#tasks.get(taskId)?.task.engineDns;
  }

  setAllowLists({ id, serviceAnnotations }: Task): Promise<void> {
    return this.#listChanges.run(id, () => this.#setLists(id, readTaskLists(serviceAnnotations?.labels)));
  }

  async #setLists(id: string, lists: TaskLists): Promise<void> {
    const before = this.#tasks.get(id)?.task;
    if (!before || isDeepStrictEqual(listsOf(before), lists)) return;
    await this.#sandboxes.lookUpNewNames(before, lists);
    const stored = this.#tasks.get(id);
    if (!stored) return;
    const task = withLists(stored.task, lists);
    this.#tasks.set(id, { ...stored, task });
    // A restart must not bring the earlier list back once this one was in force.
    await this.#records.checkpoint.record();
    const current = this.#tasks.get(id)?.task;
    if (!current) return;
    const applied = this.#options.dataPlane.change({ kind: "task", task: current });
    await Promise.all([applied.then((problems) => this.#records.report(problems)), this.#sandboxes.addNames(current)]);
  }

  async setLanAddresses(taskId: string, lanAddresses: LanAddresses): Promise<void> {
    const stored = this.#tasks.get(taskId);
    if (!stored) return;
    const task = { ...stored.task, lanAddresses };
    this.#tasks.set(taskId, { ...stored, task });
    await Promise.all([this.#sandboxes.addNames(task), this.#records.checkpoint.record()]);
  }

  /** Returns the text of the resolv.conf and the hosts file that a task gets. */
  resolverFiles(assigned: Task): Pick<TaskSandbox, "resolvConf" | "hosts"> {
    return this.#sandboxes.resolverFiles(this.#options.expand(assigned), this.#tasks.get(assigned.id)?.task);
  }

  /**
   * Creates or changes the sandbox of a standalone container. Its names resolve at once, as in Docker.
   * @throws TaskError
   */
  async connectContainer(local: LocalTask, networks: readonly NetworkFacts[], change: ContainerChange): Promise<void> {
    const before = this.#tasks.get(local.id)?.task.attachments ?? [];
    const isKept = ({ taskId, networkId }: LocalAttachment) =>
      local.attachments.some((one) => one.taskId === taskId && one.networkId === networkId);
    this.#records.rows.withdrawTask({ ...local, attachments: before.filter((one) => !isKept(one)) });
    await this.#sandboxes.build(local, networks, change);
    await this.#records.publish(local.id, EndpointState.ENDPOINT_ACTIVE, CONNECT_DEADLINE_MS);
    // As for a task, the virtual addresses of a network that the node has just joined have to be there first.
    await this.#servicesApplied;
  }

  /** Moves a task's sandbox into the namespace that an engine has mounted at the path. @throws TaskError */
  async moveSandbox(taskId: string, namespacePath: string): Promise<void> {
    const task = this.#tasks.get(taskId)?.task;
    if (!task) throw new TaskError(`task ${taskId} has no sandbox`, false);
    await this.#sandboxes.build(task, this.#sandboxes.networksOf(task), { namespacePath });
  }

  async activate(task: Task, options: ActivateOptions = {}): Promise<void> {
    this.#portWatches.set(task.id, options.lookAtPorts);
    if (this.#records.taskIn(task.id, EndpointState.ENDPOINT_ACTIVE)) {
      this.#startChecks(task);
    } else {
      const starting = () => this.#records.taskIn(task.id, EndpointState.ENDPOINT_CONNECTED);
      const local = starting();
      // The engine has added the links to the LAN by now, on which the sandbox's rules depend.
      if (local?.lan) this.#records.report(await this.#options.dataPlane.change({ kind: "task", task: local }));
      await untilListening(starting, this.#options, { ...this.#waitContext(task.id), ...options });
      if (starting()?.http && !options.signal?.aborted) {
        this.#startChecks(task);
        await this.routeChecks?.untilAsked(task.id);
      }
      // If the task was withdrawn in the meantime, it stays withdrawn.
      if (options.signal?.aborted || !starting()) return;
    }
    await this.#admission.admit(task.id, options);
  }

  untilAlone(taskId: string, signal: AbortSignal): Promise<void> {
    return untilAlone(
      () => this.#records.taskIn(taskId, EndpointState.ENDPOINT_CONNECTED),
      this.#waitContext(taskId),
      signal,
    );
  }

  setReadiness(taskId: string, readiness: Readiness): void {
    // A task that is adopted has no sandbox yet if the checkpoint was lost.
    const task = this.#tasks.get(taskId)?.task ?? { id: taskId, serviceId: "" };
    if (this.#rotation.set(task, readiness)) this.#records.publishAgain(taskId);
    this.routeChecks?.refresh(task.serviceId);
  }

  confirmPrimary(taskId: string, checkAgain: () => void): void {
    const task = this.#tasks.get(taskId)?.task;
    if (task && this.#rotation.confirm(task, checkAgain)) this.#records.publishAgain(taskId);
  }

  claimPrimary(task: Task, answer: PrimaryAnswer, checkAgain: () => void): boolean {
    if (this.#rotation.answer(task, answer, checkAgain)) this.#records.publishAgain(task.id);
    return this.#rotation.of(task.id)?.claim?.taskId === task.id;
  }

  async drain({ id }: Pick<Task, "id">, options: DrainOptions = {}): Promise<void> {
    this.#endWatches(id);
    const state = this.#tasks.get(id)?.state;
    // An earlier agent may have ended while it waited for the task's connections.
    if (state !== EndpointState.ENDPOINT_ACTIVE && state !== EndpointState.ENDPOINT_DRAINING) return;
    // No load balancer has a connection to a standby.
    const isBrief = options.isBrief || this.#rotation.of(id)?.readiness === "standby";
    const context = { ...this.#waitContext(id), ...options, isBrief };
    const isConfirmed = await this.#records.publish(id, EndpointState.ENDPOINT_DRAINING, DRAIN_DEADLINE_MS);
    if (!isConfirmed)
      context.onLimit?.(
        "timed out waiting for all nodes to stop sending new connections to the task, so some connections may fail when the task stops",
      );
    // The managers confirm only for the other nodes. This one balances too, for its own tasks, published ports and routes.
    await this.#options.dataPlane.flushed();
    await this.#options.proxyCaughtUp?.();
    // Requests that arrived before every node had applied the row are answered first.
    await untilServed(() => this.#tasks.get(id)?.task, this.#options, context);
  }

  /** Drains all tasks of a node that leaves, so that the other nodes send them nothing new. */
  async drainAll(): Promise<void> {
    await Promise.all([...this.#tasks.keys()].map((id) => this.drain({ id }, { isBrief: true })));
  }

  withdraw(taskId: string): void {
    this.#endWatches(taskId);
    this.#records.withdraw(taskId);
    // The engine may give the addresses to the next task while this sandbox lingers.
    if (Object.keys(this.#tasks.get(taskId)?.task.lanAddresses ?? {}).length === 0) return;
    this.setLanAddresses(taskId, {}).catch(({ message }: Error) =>
      this.#records.report([{ place: taskId, text: message }]),
    );
  }

  async release(taskId: string): Promise<void> {
    this.withdraw(taskId);
    this.#rotation.forget(taskId);
    this.#portWatches.delete(taskId);
    if (!this.#tasks.has(taskId)) return;
    await this.#options.names.remove(taskId);
    this.#tasks.delete(taskId);
    void this.#records.checkpoint.record();
    this.#records.report(await this.#options.dataPlane.change({ kind: "task-gone", taskId }));
    this.#records.subscribe();
  }

  portStatus(task: Task): PortStatus | undefined {
    // Such a task uses the host's ports directly, so none is published for it.
    if (networkOfNode(task) === "host" || this.#tasks.get(task.id)?.task.lan?.hasGateway) return undefined;
    const ports = [...numberedPorts(task, this.#tasks.get(task.id)?.task)];
    return ports.length === 0 ? undefined : { ports };
  }

  notedPorts(task: Task): PortNote | undefined {
    const local = this.#tasks.get(task.id)?.task;
    if (!local || networkOfNode(task) === "host") return undefined;
    return findSilentPorts(local, this.#options, this.#admission.awaitedPorts(task.id));
  }

  /** Reads a task's listeners. Its status gets the result too, because no watch notices a listener that has ended. */
  portsNow(task: LocalTask): PortNote {
    this.#portWatches.get(task.id)?.();
    const note = findSilentPorts(task, this.#options, this.#admission.awaitedPorts(task.id));
    return note ?? { silent: [], listening: listeningNames(task.id, this.#options), loopback: [] };
  }

  /** Releases the sandboxes of tasks that the worker does not know any more. */
  async keepOnly(taskIds: ReadonlySet<string>): Promise<void> {
    await Promise.all([...this.#tasks.keys()].filter((id) => !taskIds.has(id)).map((id) => this.release(id)));
  }

  get networks(): ReadonlyMap<string, NetworkFacts> {
    return this.#records.networks.all;
  }

  /** The ingress network; undefined while the node has no address on it. */
  get ingress(): NetworkFacts | undefined {
    return this.#records.networks.all.get(this.#records.networks.ingress?.networkId ?? "");
  }

  get tasks(): readonly LocalTask[] {
    return this.#records.tasks;
  }

  #startChecks(assigned: Task): void {
    const { task } = this.#tasks.get(assigned.id)!;
    this.routeChecks?.start(task, task.checks ?? storedResults(assigned));
  }

  #setResults(taskId: string, checks: readonly CheckResult[]): void {
    const stored = this.#tasks.get(taskId);
    if (!stored || isDeepStrictEqual(stored.task.checks, checks)) return;
    this.#tasks.set(taskId, { ...stored, task: { ...stored.task, checks } });
    // The results of a task that is still starting go with the row that admits it.
    const isPublished = this.#admission.publishResults(taskId);
    if (!isPublished && stored.state === EndpointState.ENDPOINT_ACTIVE) this.#records.publishAgain(taskId);
  }

  #endWatches(taskId: string): void {
    this.#admission.forget(taskId);
    this.routeChecks?.stop(taskId);
  }

  #waitContext(taskId: string): WaitContext {
    const { directory, log } = this.#options;
    return {
      peers: (task) => servicePeers(directory.view(), task),
      onLimit: (text) => log(`${this.#tasks.get(taskId)?.task.name}: ${text}`),
    };
  }
}
