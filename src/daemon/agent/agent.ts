/**
 * Assembles a node's agent from its parts: the data plane, endpoint rows, the name server, the task executors and the connection to a
 * manager.
 */

import { namespacePath } from "../../../netns/index.js";
import { GATEWAY_BRIDGE, sandboxNamespace } from "../../../overlay/names.js";
import { hostRoutes } from "../../../overlay/underlay.js";
import { LocalTasks } from "../../agent/access/local-tasks.js";
import { taskAccess } from "../../agent/access/task-access.js";
import type { ContainerAttachments } from "../../agent/attachments/container-attachments.js";
import { withoutAttachments } from "../../agent/attachments/without-attachments.js";
import { CallServer } from "../../agent/calls/call-server.js";
import { systemClock } from "../../agent/clock.js";
import { NameServer, type NameServerStats } from "../../agent/dns/name-server.js";
import { HostWatch } from "../../agent/host/host-watch.js";
import { ClusterImages } from "../../agent/images/cluster-images.js";
import { imageAccess } from "../../agent/images/image-calls.js";
import { Ipv6Clients } from "../../agent/ipv6-clients/ipv6-clients.js";
import { LinkClient } from "../../agent/link/link-client.js";
import { RelayDirectory } from "../../agent/link/relay-directory.js";
import { FailureLogs } from "../../agent/logs/failure-logs.js";
import { LogListener } from "../../agent/logs/log-listener.js";
import { findRemoved } from "../../agent/logs/removed-services.js";
import { AgentNetwork } from "../../agent/network/agent-network.js";
import type { DataPlaneClient } from "../../agent/network/data-plane/data-plane-client.js";
import type { DataPlaneFacts, LoadBalancerSetting } from "../../agent/network/data-plane/data-plane-protocol.js";
import { type AnswersByName, dnsItems } from "../../agent/network/inspect/dns-items.js";
import { isServing, loopbackPorts, servedPorts, silentPorts } from "../../agent/network/kernel/listening-ports.js";
import { encryptionsOf } from "../../agent/network/network-facts.js";
import { membersAccess } from "../../agent/probe/members.js";
import { NetworkReporter } from "../../agent/probe/network-reporter.js";
import { probeAccess } from "../../agent/probe/probes.js";
import { filesCheck } from "../../agent/project-files/check-call.js";
import type { Executor } from "../../agent/runtime/contract.js";
import type { DockerExecutor } from "../../agent/runtime/docker/docker-executor.js";
import { ProcessExecutor } from "../../agent/runtime/process/process-executor.js";
import { NO_LOGS } from "../../agent/runtime/task-logs.js";
import { DispatcherSession } from "../../agent/session/dispatcher-session.js";
import { Managers } from "../../agent/session/managers.js";
import { projectAccess } from "../../agent/takeover/project-calls.js";
import { NodeTraffic } from "../../agent/traffic/node-traffic.js";
import { UsageSampler } from "../../agent/usage/usage-sampler.js";
import { AnonymousData } from "../../agent/volumes/anonymous-data.js";
import { NodeVolumes } from "../../agent/volumes/node-volumes.js";
import { nodeIngress } from "../../agent/volumes/transfer/node-ingress.js";
import type { PeerNetwork } from "../../agent/volumes/transfer/peer-connections.js";
import { volumeAccess } from "../../agent/volumes/volume-calls.js";
import { Worker } from "../../agent/worker/worker.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NodeDescription } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Encryption } from "../../model/encryption/network-encryption.js";
import { ipv4PathMtu } from "../../model/network/network-mtu.js";
import { describeClash, formatRoutes, subnetClashes } from "../../model/network/subnet-clash.js";
import { expandTask } from "../../model/template/task-template.js";
import { runtimeName } from "../../model/workload.js";
import { PortsInUse } from "../addresses/ports-in-use.js";
import { agentContainers } from "./agent-containers.js";
import { startDataPlane } from "./agent-data-plane.js";
import { departureAccess } from "./agent-departure.js";
import { describeAgent, templateNodeOf } from "./agent-description.js";
import { doctorAccess } from "./agent-doctor.js";
import { AgentGossip, gossipObstacle } from "./agent-gossip.js";
import type { AgentOptions } from "./agent-options.js";
import { type AgentProxy, agentProxy } from "./agent-proxy.js";
import { AgentReports } from "./agent-reports.js";
import { AgentVolumeSteps } from "./agent-volume-steps.js";
import { DiskPressure } from "./disk-pressure.js";
import { isInDockerSwarm } from "./docker-swarm.js";
import { taskPolicy } from "./host-access-check.js";
import { isolatedTasks } from "./isolated-tasks.js";

/** The managers' name for the keys of encrypted networks. */
const IPSEC_KEYS = "networking:ipsec";

export class Agent {
  /** The tasks of this node, for callers on its own host. */
  readonly tasks: LocalTasks;
  /** The containers that users have started with `docker run` on networks of the cluster; undefined for a node without an engine. */
  readonly attachments: ContainerAttachments | undefined;
  /** What the node's load balancers have counted, and what it has repaired. */
  readonly traffic: NodeTraffic;
  readonly proxy: AgentProxy;
  readonly host: HostWatch;
  readonly #options: AgentOptions;
  readonly dataPlane: DataPlaneClient;
  readonly #managers: Managers;
  readonly #names: NameServer;
  readonly #relay: RelayDirectory;
  readonly #gossip: AgentGossip;
  readonly #network: AgentNetwork;
  readonly #processes: ProcessExecutor;
  readonly #containers: DockerExecutor | undefined;
  readonly #volumes: NodeVolumes;
  readonly #volumeSteps: AgentVolumeSteps;
  readonly #worker: Worker;
  readonly #session: DispatcherSession;
  readonly #calls: CallServer;
  readonly #link: LinkClient;
  readonly #ipv6Clients: Ipv6Clients;
  readonly ports: PortsInUse;
  readonly #logs: LogListener;
  readonly #failures: FailureLogs;
  readonly #disk: DiskPressure;
  readonly #anonymous: AnonymousData;
  readonly #reports: AgentReports;
  #isLeaving = false;
  #facts: DataPlaneFacts;

  /** Starts the agent. @throws Error with a message of one line when the kernel lacks what a node needs */
  static async start(options: AgentOptions): Promise<Agent> {
    const { client, facts } = await startDataPlane(options);
    const agent = new Agent(options, client, facts);
    try {
      await agent.#begin();
    } catch (error) {
      // A data plane that ran on would restore what the caller removes.
      await agent.stop().catch(() => client.stop());
      throw error;
    }
    return agent;
  }

  private constructor(options: AgentOptions, dataPlane: DataPlaneClient, facts: DataPlaneFacts) {
    const { nodeId, settings, underlay, runDir, log } = options;
    const { stateDir, containers } = settings;
    const { boundAddress } = underlay;
    this.#options = options;
    this.dataPlane = dataPlane;
    this.#facts = facts;
    const owner = {
      nodeId,
      tunnelAddress: underlay.address,
      pathMtu: ipv4PathMtu(underlay),
      ...(facts.wireguardKey && { wireguardKey: Buffer.from(facts.wireguardKey, "base64") }),
    };
    this.#relay = new RelayDirectory({ ...owner, hostname: settings.hostname }, async (request) => {
      const result = await dataPlane.observe(request);
      const answers: AnswersByName["answers"] = (...question) => this.#names.answers(...question);
      const known = { networks: this.#network.networks, answers };
      const names = dnsItems(directory.view(), known, facts.balancesIpv6, request);
      return {
        ...result,
        items: [...result.items, ...names],
        paths: [...result.paths, ...this.ports.hidden(request.serviceId)],
      };
    });
    this.#gossip = new AgentGossip({
      nodeId,
      tunnelAddress: underlay.address,
      identity: options.identity,
      stateDir: settings.stateDir,
      log,
      obstacle: gossipObstacle(settings, isInDockerSwarm()),
      relay: this.#relay,
      networks: () => this.#network.networks,
      tasks: () => this.#network.tasks,
      assigned: () => this.#worker.tasks(),
      onManagerUnreachable: (address) => this.#managers.suspect(address),
    });
    const { directory } = this.#gossip;
    this.#names = new NameServer({ directory, balancesIpv6: facts.balancesIpv6, folders: { runDir, stateDir }, log });
    const templateNode = templateNodeOf(nodeId, settings.hostname);
    this.#network = new AgentNetwork({
      owner,
      boundAddress,
      stateDir: settings.stateDir,
      dataPlane,
      facts,
      directory,
      names: this.#names,
      namespacePath: (sandboxId) => namespacePath(sandboxNamespace(nodeId, sandboxId)),
      isServing: (sandboxId, ignored) => isServing(sandboxNamespace(nodeId, sandboxId), ignored),
      silentPorts: (sandboxId, ports) => silentPorts(sandboxNamespace(nodeId, sandboxId), ports),
      servedPorts: (sandboxId) => servedPorts(sandboxNamespace(nodeId, sandboxId)),
      loopbackPorts: (sandboxId, ports) => loopbackPorts(sandboxNamespace(nodeId, sandboxId), ports),
      proxyCaughtUp: () => this.proxy.caughtUp(),
      expand: (task) => expandTask(task, templateNode),
      now: Date.now,
      log,
    });
    this.traffic = new NodeTraffic({
      dataPlane,
      relay: this.#relay,
      view: () => directory.view(),
      tasks: () => this.#network.tasks,
      log,
      paths: () => this.paths,
      loadBalancer: () => this.#facts.loadBalancer,
    });
    this.#ipv6Clients = new Ipv6Clients({
      view: () => directory.view(),
      tasks: () => this.#network.tasks,
      log,
    });
    this.ports = new PortsInUse({
      view: () => directory.view(),
      tasks: () => this.#network.tasks,
      proxied: () => this.#ipv6Clients.ports,
      ingress: () => this.proxy.state,
      dataPathPort: settings.dataPathPort,
      tunnelAddress: underlay.address,
    });
    const neighbours = { relay: this.#relay, directory, network: this.#network, dataPlane, ports: this.ports };
    this.proxy = agentProxy(options, { ...neighbours, gossip: this.#gossip, keeper: this.#names.keeper });
    this.#disk = new DiskPressure(stateDir);
    const { noHostAccess = false } = containers;
    this.#volumes = new NodeVolumes({
      stateDir,
      nodeId,
      engineSocket: containers.engineSocket,
      noHostAccess,
      tasks: () => this.#worker.tasks(),
    });
    const volumes = this.#volumes;
    this.#processes = new ProcessExecutor({ stateDir, runDir, nodeId, volumes, log });
    const clusterImages = new ClusterImages(stateDir, () => this.#managers.ofSession(true), log);
    const engine = agentContainers(options, {
      volumes,
      clusterImages,
      network: this.#network,
      ports: this.ports,
      ipv6Clients: this.#ipv6Clients,
      tasks: () => this.#worker.tasks(),
      connect: () => this.#managers.ofSession(),
    });
    this.#containers = engine?.executor;
    this.#containers?.onChange(() => this.describeAnew());
    this.attachments = engine?.attachments;
    const logsOf = ({ spec }: Task) =>
      this.#executors.find(({ runtime }) => runtime === runtimeName(spec))?.logs ?? NO_LOGS;
    this.#failures = new FailureLogs({
      stateDir,
      logsOf,
      log,
      tasks: () => this.#worker.tasks(),
      findRemoved: (ids) => findRemoved(() => this.#managers.ofSession(), ids),
    });
    this.#worker = new Worker({
      failures: this.#failures,
      stateDir: settings.stateDir,
      executors: [...this.#executors, ...(this.attachments ? [this.attachments.executor] : [])],
      ...taskPolicy(noHostAccess, volumes),
      node: templateNode,
      network: withoutAttachments(this.#network),
      report: (taskId, status) => {
        this.#session.report(taskId, status);
        this.#logs.tasksChanged();
        this.tasks.tasksChanged();
        this.attachments?.tasksChanged();
      },
      log,
    });
    const assigned = { tasks: () => this.#worker.tasks(), controller: (id: string) => this.#worker.controller(id) };
    this.#anonymous = new AnonymousData({ ...assigned, onChange: () => this.describeAnew(), log });
    this.#managers = new Managers({
      identity: options.identity,
      list: options.managers,
      random: Math.random,
      now: systemClock.steady,
      onSilent: (address) => this.#link.leave(address),
    });
    let ingress: PeerNetwork["ingress"];
    this.#volumeSteps = new AgentVolumeSteps(options, {
      ...assigned,
      volumes,
      clusterImages,
      nodeName: templateNode.hostname,
      network: () => ({ hostAddress: underlay.address, boundAddress, ingress, publishedPorts: this.ports.published }),
      fetchImages: async (task, signal) => this.#containers?.fetchImages(task, signal),
      isolated: isolatedTasks(this.#worker, this.#network, this.#executors, log),
    });
    this.#session = new DispatcherSession({
      connect: () => this.#managers.session(),
      describe: () => this.#describe(this.#facts),
      assignments: this.#worker,
      onNode: (node) => {
        this.#network.onNode(node);
        this.proxy.onNode(node);
        this.tasks.networks.onNode(node);
        ingress = nodeIngress(node);
        options.onNode(node);
      },
      onManagers: (managers) => {
        this.#gossip.onManagers(managers);
        options.onManagers(managers);
      },
      onNetworkKeys: (keys) => {
        this.#network.onNetworkKeys(keys.filter(({ subsystem }) => subsystem === IPSEC_KEYS));
        this.#gossip.onKeys(keys);
      },
      onRootCa: (roots) => options.onRoots(Buffer.from(roots).toString()),
      onRegistered: (registered) => {
        // A cloned machine, which no manager accepts as this node, must not publish endpoints for its tasks either.
        if (registered) this.#link.start();
        const { sessionAddress } = this.#managers;
        if (registered && sessionAddress !== undefined) this.#logs.follow(sessionAddress);
        options.onRegistered(registered);
      },
      onBroken: options.onBroken,
      onLoadBalancer: options.onLoadBalancer,
      log,
    });
    const usage = new UsageSampler({ ...assigned, disks: () => this.host.disks.fileSystems });
    const networkReporter = new NetworkReporter({
      nodeId,
      linkName: underlay.linkName,
      names: this.#names,
      dataPlane,
      network: this.#network,
      endpoints: () => directory.view().endpoints,
      members: () => this.#gossip.view(),
    });
    this.host = new HostWatch({
      stateDir,
      runDir,
      log,
      tasks: assigned.tasks,
      engine: () => this.#containers?.engineInfo,
      directories: () => (noHostAccess ? undefined : volumes.directories.names),
      onChange: () => this.describeAnew(),
    });
    this.#reports = new AgentReports([this.host, networkReporter, usage]);
    this.#calls = new CallServer(
      [
        ...taskAccess(assigned.controller, assigned.tasks),
        filesCheck(volumes),
        ...volumeAccess(volumes, noHostAccess, () => this.ports.hostListeners),
        ...projectAccess(volumes.projects, noHostAccess),
        ...imageAccess(this.#containers?.nodeImages),
        this.#reports.handler,
        usage.handler,
        this.#failures.handler,
        doctorAccess(options.controlSocket),
        departureAccess(options.controlSocket),
        ...clusterImages.handlers,
        ...this.proxy.handlers,
        ...this.#volumeSteps.handlers,
        ...probeAccess(nodeId, (name) => this.#gossip.sealedPing(name)),
        ...membersAccess(() => this.#gossip.view()),
        ...(this.#containers?.lookUps ?? []),
      ],
      log,
    );
    this.#link = new LinkClient({
      directory: this.#relay,
      calls: this.#calls,
      open: () => this.#managers.link(),
      random: Math.random,
      log,
    });
    this.tasks = new LocalTasks({
      nodeId,
      stateDir,
      sandboxes: () => this.#network.tasks,
      view: () => directory.view(),
      ...assigned,
      peers: () => this.#gossip.view(),
      logsOf,
    });
    this.#logs = new LogListener({
      nodeId,
      connect: () => this.#managers.ofSession(),
      tasks: () => this.#worker.tasks(),
      logsOf,
      clock: systemClock,
      random: Math.random,
      log,
    });
  }

  /** The labels with which the node describes its Docker Engine. */
  get engineLabels(): Readonly<Record<string, string>> {
    return this.#containers?.describe().labels ?? {};
  }

  /** The tunnel addresses of the other nodes that this node shares networks with. */
  get tunnelPeers(): ReadonlySet<string> {
    return this.#gossip.tunnelPeers;
  }

  get paths(): ReturnType<AgentGossip["view"]>["paths"] {
    return this.#gossip.view().paths;
  }

  /** Whether the node knows where the tasks of all other nodes are. */
  get knowsPeers(): boolean {
    return this.#gossip.knowsPeers;
  }

  get network(): Pick<AgentNetwork, "networks" | "tasks"> {
    return this.#network;
  }

  /** Whether the node is attached to at least one network of the cluster. */
  get isNetworked(): boolean {
    return this.#network.networks.size > 0;
  }

  /** What the networks of this node's tasks, and ingress, are encrypted with. */
  get encryptions(): ReadonlySet<Encryption> {
    return encryptionsOf(this.#network.networks.values());
  }

  /** What keeps tasks from reaching other machines, such as a conflict between an overlay subnet and the host's routes; one line each. */
  get networkProblems(): readonly string[] {
    const subnets = [...this.#network.networks.values()].map(({ name, subnet, ingress }) => ({
      network: name,
      subnet,
      isIngress: ingress,
    }));
    const clashes = subnetClashes(formatRoutes(hostRoutes(GATEWAY_BRIDGE)), subnets);
    return [...clashes.map(describeClash), ...this.#gossip.problems];
  }

  get dnsStats(): NameServerStats {
    return this.#names.stats();
  }

  get facts(): DataPlaneFacts {
    return this.#facts;
  }

  /** Moves the node to the load balancer that the cluster has chosen, where it can. The outcome is in {@link facts}. */
  async followLoadBalancer(choice: LoadBalancerSetting): Promise<void> {
    this.#facts = (await this.dataPlane.followLoadBalancer(choice)) ?? this.#facts;
    this.describeAnew();
  }

  /** Reports the node's description again, since it may have changed. */
  describeAnew(): void {
    this.#session.describeAnew();
  }

  /** Connects to the manager of the session. @throws Error before the first session */
  connectManager(): ReturnType<Managers["ofSession"]> {
    return this.#managers.ofSession();
  }

  /** Takes all tasks of a node that leaves the cluster out of DNS and load balancing. */
  async drain(): Promise<void> {
    this.#isLeaving = true;
    await this.#network.drainAll();
  }

  /** Stops the agent and releases its resources. Tasks keep running, and the network state in the kernel stays. */
  async stop(): Promise<void> {
    this.attachments?.stop();
    this.#session.stop();
    this.#link.stop();
    this.traffic.stop();
    this.#anonymous.stop();
    this.#reports.stop();
    await this.#gossip.stop(this.#isLeaving);
    await this.#ipv6Clients.stop();
    await this.#calls.stop();
    await this.#volumeSteps.stop();
    await this.#logs.stop();
    await this.#worker.stop();
    await this.#failures.stop();
    await this.proxy.stop();
    await this.#names.stop();
    await this.#network.stop();
    await this.#processes.stop();
    await this.#containers?.stop();
    this.#volumes.close();
    for (const { logs } of this.#executors) await logs?.stop?.();
    this.#relay.close();
    await this.dataPlane.stop();
    this.#managers.close();
  }

  async #begin(): Promise<void> {
    await this.#network.start();
    await this.#names.releaseUntaken();
    this.proxy.start();
    this.traffic.start();
    this.#volumeSteps.start();
    this.#processes.start();
    this.#containers?.start();
    for (const { logs } of this.#executors) await logs?.start?.();
    await this.#failures.start();
    await this.#worker.start();
    this.#failures.catchUp();
    await this.#gossip.start();
    void this.#anonymous.start();
    this.#reports.start();
    const taskIds = this.#worker.tasks().map((task) => task.id);
    await this.#network.keepOnly(new Set([...taskIds, ...(this.attachments?.sandboxIds ?? [])]));
    // So a new node is ready for containers once it is ready. One with tasks must not risk being taken for dead.
    if (taskIds.length === 0) await this.#containers?.settled();
    this.#session.start();
    this.#ipv6Clients.start();
    this.attachments?.start();
  }

  get #executors(): readonly Executor[] {
    return [this.#processes, ...(this.#containers ? [this.#containers] : [])];
  }

  #describe(facts: DataPlaneFacts): NodeDescription {
    const { settings, version, underlay, tlsInfo } = this.#options;
    return describeAgent({
      hostname: settings.hostname,
      version,
      tunnelAddress: underlay.address,
      boundAddress: underlay.boundAddress,
      tlsInfo: tlsInfo(),
      facts,
      executors: this.#executors,
      listeners: this.ports.hostListeners,
      diskPressure: this.#disk.check(),
      anonymousData: this.#anonymous.report,
      noHostAccess: settings.containers.noHostAccess,
      faultyDisks: this.host.disks.faults,
    });
  }
}
