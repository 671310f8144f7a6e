/** Asks the node's daemon about its networks and the tasks on them. */
import type { Network } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { AttachedContainer } from "../../../api/generated/tswarm/v1/attachment.js";
import { LocalContainersService } from "../../../api/generated/tswarm/v1/attachment.js";
import {
  LocalNetworksService,
  NetworkMembersResponse,
  type TaskNetworks,
} from "../../../api/generated/tswarm/v1/local_networks.js";
import type { Connection } from "../../../operations/connection.js";
import { type Fields, type ListedContainer, taskIdOf } from "../attached/container-json.js";
import { bodyOf } from "../backends.js";
import type { EngineProxy } from "../engine-proxy.js";
import { membersToJson, type NetworkSummary } from "./network-json.js";

/** How long the inspection of a network waits for the engine's list of containers. */
const ENGINE_TIMEOUT_MS = 10_000;

/** While the daemon does not answer, its node counts as one without networks: what the engine knows is still shown. */
export class NodeNetworks {
  readonly #engine: EngineProxy;
  readonly #node: () => Connection;

  constructor(engine: EngineProxy, node: () => Connection) {
    this.#engine = engine;
    this.#node = node;
  }

  /** Returns the networks of the cluster that this node takes part in. */
  async list(): Promise<readonly Network[]> {
    return (await this.#node().call(LocalNetworksService.list, {}).catch(noAnswer))?.networks ?? [];
  }

  /** Returns the node's tasks whose ids begin with this text. */
  async tasks(idPrefix = ""): Promise<readonly TaskNetworks[]> {
    return (await this.#node().call(LocalNetworksService.listTasks, { idPrefix }).catch(noAnswer))?.tasks ?? [];
  }

  /** Returns the node's standalone containers that are on networks of the cluster, running or not. */
  async standalone(): Promise<readonly AttachedContainer[]> {
    return (await this.#node().call(LocalContainersService.list, {}).catch(noAnswer))?.containers ?? [];
  }

  /** Returns the fields that the inspection of a network has beyond those of a list. */
  async members(network: NetworkSummary, withServices: boolean): Promise<Fields> {
    const [members, standalone, tasks] = await Promise.all([
      this.#node().call(LocalNetworksService.members, { networkId: network.Id, withServices }).catch(noAnswer),
      this.standalone(),
      this.#containersOfTasks(network.Id),
    ]);
    return membersToJson(network, [...standalone, ...tasks], members ?? NetworkMembersResponse.fromPartial({}));
  }

  async #containersOfTasks(networkId: string): Promise<readonly AttachedContainer[]> {
    const tasks = (await this.tasks()).filter(
      ({ hasSandbox, container }) => hasSandbox && container?.attached.some(({ network }) => network?.id === networkId),
    );
    // Without an engine, processes are shown as containers.
    if (this.#engine.isAbsent) return tasks.map(({ taskId, container }) => ({ ...container!, containerId: taskId }));
    if (tasks.length === 0) return [];
    // A task reports its container only some time after it has started, and the container may ask at once.
    const running = await this.#engine
      .request({ method: "GET", url: "/containers/json", timeoutMs: ENGINE_TIMEOUT_MS })
      .then(bodyOf<readonly ListedContainer[]>)
      .catch(noAnswer);
    const byId = new Map(tasks.map(({ taskId, container }) => [taskId, container!]));
    return (running ?? []).flatMap(({ Id, Names, Labels, HostConfig }) => {
      const container = HostConfig.NetworkMode === "none" ? byId.get(taskIdOf(Labels, Names[0])) : undefined;
      return container ? { ...container, containerId: Id, name: Names[0]?.slice(1) ?? container.name } : [];
    });
  }
}

function noAnswer(): undefined {}
