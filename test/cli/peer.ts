/** A fake manager for tests: a real gRPC server with TLS on a unix socket, with the cluster that the test sets up in memory. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Server, type ServerCredentials, type ServerUnaryCall, type sendUnaryData, status } from "@grpc/grpc-js";
import { CAService } from "../../src/api/generated/docker/swarmkit/v1/ca.js";
import {
  ControlService,
  type KeyRotation,
  type ListServiceStatusesResponse_ServiceStatus as ServiceStatus,
} from "../../src/api/generated/docker/swarmkit/v1/control.js";
import {
  type Cluster,
  Config,
  Network,
  type Node,
  Secret,
  Service,
  type Task,
} from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { TaskAccessService } from "../../src/api/generated/tswarm/v1/access.js";
import { BackupsService } from "../../src/api/generated/tswarm/v1/backups.js";
import { ClusterImagesService } from "../../src/api/generated/tswarm/v1/cluster_images.js";
import { NodeDepartureService } from "../../src/api/generated/tswarm/v1/departure.js";
import { DrainsService } from "../../src/api/generated/tswarm/v1/drains.js";
import { HistoryService } from "../../src/api/generated/tswarm/v1/history.js";
import { ImageAccessService, NodeImage } from "../../src/api/generated/tswarm/v1/images.js";
import { IngressService } from "../../src/api/generated/tswarm/v1/ingress.js";
import { LevelsService } from "../../src/api/generated/tswarm/v1/levels.js";
import { InspectorService, type NodeObservation } from "../../src/api/generated/tswarm/v1/link.js";
import { LocalManagerService, ManagerStatusResponse } from "../../src/api/generated/tswarm/v1/manager.js";
import { NodeMembersService } from "../../src/api/generated/tswarm/v1/members.js";
import { NotificationsService } from "../../src/api/generated/tswarm/v1/notifications.js";
import { CheckChangesResponse, PlannerService } from "../../src/api/generated/tswarm/v1/planner.js";
import { ProjectVariablesService } from "../../src/api/generated/tswarm/v1/project_variables.js";
import { RecoveriesService } from "../../src/api/generated/tswarm/v1/recovery.js";
import { RestoresService } from "../../src/api/generated/tswarm/v1/restores.js";
import { SchedulesService } from "../../src/api/generated/tswarm/v1/schedules.js";
import { SilencesService } from "../../src/api/generated/tswarm/v1/silences.js";
import { VolumePinsService } from "../../src/api/generated/tswarm/v1/volume_pins.js";
import { NodeVolume, VolumeAccessService } from "../../src/api/generated/tswarm/v1/volumes.js";
import { OWN_LEVEL, releaseOfLevel } from "../../src/model/nodes/levels.js";
import { failureStatus, StatusError } from "../../src/rpc/status-error.js";
import { selfSignedCertificate } from "../../src/security/pki/self-signed.js";
import { serverCredentials } from "../../src/security/transport.js";
import { listen } from "../rpc/listen.js";

/** A refusal that a handler throws. */
export class Refusal extends StatusError {}

type Handler = (request: never) => object;

/** A request that the fake manager has received. */
export interface Call {
  readonly method: string;
  readonly request: Record<string, unknown>;
}

export class Peer {
  nodes: Node[] = [];
  services: Service[] = [];
  networks: Network[] = [];
  secrets: Secret[] = [];
  configs: Config[] = [];
  clusters: Cluster[] = [];
  /** The volumes by node id. */
  readonly volumes = new Map<string, NodeVolume[]>();
  /** The response to a request for the manager's status. */
  manager: Parameters<typeof ManagerStatusResponse.fromPartial>[0] = {};
  /** The cluster's unlock key, empty by default. */
  unlockKey = Buffer.alloc(0);
  observations: NodeObservation[] = [];
  /** Returns the tasks for each request, so that a test can change them between polls. */
  tasks: () => Task[] = () => [];
  /** Decides whether a task has its service's current spec. */
  isUpToDate: (task: Task) => boolean = () => true;
  /** Replaces the answer to a method. */
  readonly overrides = new Map<string, Handler>();
  readonly calls: Call[] = [];
  #made = 0;

  private constructor(
    readonly directory: string,
    readonly socket: string,
    private readonly server: Server,
  ) {}

  static async start(): Promise<Peer> {
    const directory = mkdtempSync(join(tmpdir(), "tswarm-cli-"));
    const socket = join(directory, "control.sock");
    const server = new Server({ "grpc.max_receive_message_length": -1 });
    const peer = new Peer(directory, socket, server);
    const services = [
      ControlService,
      InspectorService,
      PlannerService,
      LocalManagerService,
      CAService,
      TaskAccessService,
      ImageAccessService,
      VolumeAccessService,
      VolumePinsService,
      DrainsService,
      NodeDepartureService,
      NodeMembersService,
      IngressService,
      BackupsService,
      NotificationsService,
      SilencesService,
      ProjectVariablesService,
      RestoresService,
      LevelsService,
      SchedulesService,
    ];
    for (const service of services) {
      const names = Object.keys(service);
      server.addService(
        service as never,
        Object.fromEntries(names.map((name) => [name, peer.#handler(name)])) as never,
      );
    }
    // Its methods have the names of those for a node's images.
    server.addService(ClusterImagesService as never, { list: peer.#handler("listClusterImages") } as never);
    server.addService(HistoryService as never, { recordAccess: peer.#handler("recordAccess") } as never);
    // A wait that outlasts elections would take UNIMPLEMENTED for Docker's leader, and repeat the call for two minutes.
    const getRecovery = (_call: unknown, answer: sendUnaryData<object>): void => answer(null, {});
    server.addService(RecoveriesService as never, { getRecovery } as never);
    await listen(server, `unix:${socket}`, selfMadeCredentials());
    return peer;
  }

  /** Ends all connections and removes every file. */
  stop(): void {
    this.server.forceShutdown();
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** Requests of one method. */
  requests(method: string): Record<string, unknown>[] {
    return this.calls.filter((call) => call.method === method).map(({ request }) => request);
  }

  /** Returns the default handler of a method, ignoring overrides. */
  answer(method: string): Handler {
    return this.#answers[method]!;
  }

  #handler(method: string) {
    return (call: ServerUnaryCall<never, object>, answer: sendUnaryData<object>) => {
      this.calls.push({ method, request: call.request });
      const handler = this.overrides.get(method) ?? this.#answers[method];
      if (handler === undefined) return answer({ code: status.UNIMPLEMENTED, details: "the peer does not do this" });
      try {
        answer(null, handler(call.request));
      } catch (error) {
        if (error instanceof Refusal) answer(failureStatus(error));
        else answer({ code: status.INTERNAL, details: String(error) });
      }
    };
  }

  readonly #answers: Readonly<Record<string, Handler>> = {
    getLevel: () => ({ level: OWN_LEVEL, release: releaseOfLevel(OWN_LEVEL) }),
    listNodes: (request: Filtered) => ({
      nodes: this.nodes.filter((node) => fits(request, node.id, node.description?.hostname ?? "")),
    }),
    listNetworks: (request: Filtered) => ({
      networks: this.networks.filter((network) => fits(request, network.id, network.spec?.annotations?.name ?? "")),
    }),
    listServices: (request: Filtered) => ({
      services: this.services.filter((service) => fits(request, service.id, service.spec?.annotations?.name ?? "")),
    }),
    listTasks: (request: Filtered & { filters?: { serviceIds: string[]; nodeIds: string[]; upToDate: boolean } }) => ({
      tasks: this.tasks().filter(
        (task) =>
          fits(request, task.id, task.annotations?.name ?? "") &&
          (!request.filters?.serviceIds.length || request.filters.serviceIds.includes(task.serviceId)) &&
          (!request.filters?.nodeIds.length || request.filters.nodeIds.includes(task.nodeId)) &&
          (!request.filters?.upToDate || this.isUpToDate(task)),
      ),
    }),
    getService: (request: { serviceId: string }) => ({ service: this.#service(request.serviceId) }),
    listServiceStatuses: (request: { services: string[] }) => ({
      statuses: request.services.map((id) => this.#status(id)),
    }),
    createService: (request: { spec: Service["spec"] }) => {
      this.#made += 1;
      const service = Service.fromPartial({
        id: `made${this.#made}`.padEnd(25, "0"),
        meta: { version: { index: this.#made } },
        spec: request.spec,
      });
      this.services.push(service);
      return { service };
    },
    updateService: (request: { serviceId: string; spec: Service["spec"]; serviceVersion: { index: number } }) => {
      const old = this.#service(request.serviceId);
      const index = old.meta?.version?.index ?? 0;
      if (request.serviceVersion?.index !== index) throw new Refusal(status.UNKNOWN, "update out of sequence");
      const service = Service.fromPartial({
        ...(old as object),
        spec: request.spec,
        meta: { version: { index: index + 1 } },
      } as never);
      this.services = this.services.map((one) => (one.id === old.id ? service : one));
      return { service };
    },
    removeService: (request: { serviceId: string }) => {
      this.services = this.services.filter(({ id }) => id !== this.#service(request.serviceId).id);
      return {};
    },
    createNetwork: (request: { spec: Network["spec"] }) => {
      this.#made += 1;
      const network = Network.fromPartial({ id: `net${this.#made}`.padEnd(25, "0"), spec: request.spec });
      this.networks.push(network);
      return { network };
    },
    removeNetwork: (request: { networkId: string }) => {
      this.networks = this.networks.filter(({ id }) => id !== request.networkId);
      return {};
    },
    listSecrets: (request: Filtered) => ({
      secrets: this.secrets.filter((one) => fits(request, one.id, one.spec?.annotations?.name ?? "")),
    }),
    listConfigs: (request: Filtered) => ({
      configs: this.configs.filter((one) => fits(request, one.id, one.spec?.annotations?.name ?? "")),
    }),
    createSecret: (request: { spec: Secret["spec"] }) => {
      this.#made += 1;
      const secret = Secret.fromPartial({ id: `sec${this.#made}`.padEnd(25, "0"), spec: request.spec });
      return { secret };
    },
    createConfig: (request: { spec: Config["spec"] }) => {
      this.#made += 1;
      const config = Config.fromPartial({ id: `con${this.#made}`.padEnd(25, "0"), spec: request.spec });
      return { config };
    },
    removeSecret: ({ secretId }: { secretId: string }) => {
      this.secrets = this.secrets.filter(({ id }) => id !== secretId);
      return {};
    },
    removeConfig: ({ configId }: { configId: string }) => {
      this.configs = this.configs.filter(({ id }) => id !== configId);
      return {};
    },
    checkChanges: () => CheckChangesResponse.fromPartial({ routes: {} }),
    listClusterImages: () => ({ images: [] }),
    recordAccess: () => ({}),
    observe: () => ({ nodes: this.observations }),
    listClusters: (request: Filtered) => ({
      clusters: this.clusters.filter((cluster) => fits(request, cluster.id, cluster.spec?.annotations?.name ?? "")),
    }),
    updateCluster: (request: { clusterId: string; spec: Cluster["spec"]; rotation?: KeyRotation }) => {
      this.clusters = this.clusters.map((one) =>
        one.id === request.clusterId ? withNewTokens({ ...one, spec: request.spec }, request.rotation) : one,
      );
      return {};
    },
    updateNode: (request: { nodeId: string; spec: Node["spec"] }) => {
      this.nodes = this.nodes.map((one) => (one.id === request.nodeId ? { ...one, spec: request.spec } : one));
      return {};
    },
    getNode: (request: { nodeId: string }) => ({ node: this.nodes.find(({ id }) => id === request.nodeId) }),
    removeNode: (request: { nodeId: string }) => {
      this.nodes = this.nodes.filter(({ id }) => id !== request.nodeId);
      return {};
    },
    // Volumes and images have methods of this name.
    list: ({ nodeId, name }: { nodeId: string; name: string }) => ({
      images: [NodeImage.fromPartial({ id: `sha256:${"a".repeat(64)}`, names: ["nginx:1.27"] })],
      volumes: (this.volumes.get(nodeId) ?? []).filter((volume) => name === "" || volume.name === name),
      problem: "",
    }),
    create: (request: { nodeId: string; name: string }) => {
      const volume = NodeVolume.fromPartial({ ...request, name: request.name || "0123456789abcdef".repeat(4) });
      this.volumes.set(request.nodeId, [...(this.volumes.get(request.nodeId) ?? []), volume]);
      return { volume };
    },
    remove: ({ nodeId, name }: { nodeId: string; name: string }) => {
      const found = this.volumes.get(nodeId) ?? [];
      const users = found.find((volume) => volume.name === name)?.users ?? [];
      if (users.length > 0) {
        throw new Refusal(status.FAILED_PRECONDITION, `remove ${name}: volume is in use - [${users.join(", ")}]`);
      }
      this.volumes.set(
        nodeId,
        found.filter((volume) => volume.name !== name),
      );
      return {};
    },
    status: () => ManagerStatusResponse.fromPartial(this.manager),
    getUnlockKey: () => ({ unlockKey: this.unlockKey, version: undefined }),
    unlock: () => ({}),
    leaveManagers: () => ({}),
    takeSnapshot: () => ({ index: 4711, bytes: 3 * 1024 * 1024, took: { seconds: 0, nanos: 12_000_000 } }),
    transferLeadership: (request: { nodeId: string }) => ({
      leaderNodeId: request.nodeId || this.nodes[0]!.id,
    }),
  };

  #service(id: string): Service {
    const service = this.services.find((one) => one.id === id);
    if (service === undefined) throw new Refusal(status.NOT_FOUND, `service ${id} not found`);
    return service;
  }

  #status(serviceId: string): ServiceStatus {
    const tasks = this.tasks().filter((task) => task.serviceId === serviceId);
    const mode = this.#service(serviceId).spec?.mode;
    return {
      serviceId,
      desiredTasks: mode?.$case === "replicated" ? mode.value.replicas : tasks.length,
      runningTasks: tasks.filter((task) => task.status?.state === TaskState.RUNNING).length,
      completedTasks: 0,
    };
  }
}

/** Simulates a rotation by appending "z" to each rotated token. */
function withNewTokens(cluster: Cluster, rotation: KeyRotation | undefined): Cluster {
  const tokens = cluster.rootCa?.joinTokens;
  if (!cluster.rootCa || !tokens || !rotation) return cluster;
  const joinTokens = {
    worker: rotation.workerJoinToken ? `${tokens.worker}z` : tokens.worker,
    manager: rotation.managerJoinToken ? `${tokens.manager}z` : tokens.manager,
  };
  return { ...cluster, rootCa: { ...cluster.rootCa, joinTokens } };
}

interface Filtered {
  readonly filters?: { readonly names: readonly string[]; readonly idPrefixes: readonly string[] };
}

function fits({ filters }: Filtered, id: string, name: string): boolean {
  if (!filters) return true;
  return (
    (filters.names.length === 0 || filters.names.some((one) => one.toLowerCase() === name.toLowerCase())) &&
    (filters.idPrefixes.length === 0 || filters.idPrefixes.some((prefix) => id.startsWith(prefix)))
  );
}

export function selfMadeCredentials(): ServerCredentials {
  const subject = { organization: "test", organizationalUnit: "swarm-manager", commonName: "peer", dnsNames: ["peer"] };
  return serverCredentials(selfSignedCertificate(subject, Date.now()));
}
