/** Finds the cluster's networks that containers of this node can be attached to, and the containers that were started on them with `docker run`. */
import type { AttachedContainer, KnownNetwork } from "../../../api/generated/tswarm/v1/attachment.js";
import { LocalContainersService } from "../../../api/generated/tswarm/v1/attachment.js";
import { LocalNodeState } from "../../../api/generated/tswarm/v1/node.js";
import { STACK_LABEL } from "../../../model/labels/stack-labels.js";
import { type Connection, RpcError } from "../../../operations/connection.js";
import { ApiError } from "../../route.js";
import { toApiError } from "../../swarm/api-errors.js";
import { type Backends, jsonOf, routeOf } from "../backends.js";
import type { ServerCall } from "../server-call.js";
import { NodeNetworks } from "../views/node-networks.js";
import { ENGINE_NETWORK, type RequestedNetworks } from "./create-request.js";

/** The fields of an inspected network that are needed here. */
export interface ClusterNetwork {
  readonly Id: string;
  readonly Name: string;
  readonly Attachable: boolean;
}

export interface NetworkChange extends RequestedNetworks {
  readonly known?: readonly KnownNetwork[];
  /** Whether the engine is about to connect the container to one of its own networks. */
  readonly engineConnects?: boolean;
}

/** The timeout of a change. A node that has just started waits up to 80 s for the managers. */
const SET_TIMEOUT_MS = 120_000;

export class AttachedNetworks {
  readonly #backends: Backends;
  readonly #node: () => Connection;

  constructor(backends: Backends, node: () => Connection) {
    this.#backends = backends;
    this.#node = node;
  }

  /** Returns the containers of this node that are on networks of the cluster, running or not; none while its daemon does not answer. */
  async containers(): Promise<readonly AttachedContainer[]> {
    try {
      return (await this.#node().call(LocalContainersService.list, {})).containers;
    } catch {
      return [];
    }
  }

  /** Returns a container's record, for a change that builds on it. @throws ApiError when the daemon does not answer */
  async record(id: string): Promise<AttachedContainer | undefined> {
    try {
      const { containers } = await this.#node().call(LocalContainersService.list, {});
      return containers.find(({ containerId }) => containerId === id);
    } catch (error) {
      throw await toApiError(error, this.#node);
    }
  }

  /** Sets the cluster networks of a container. @throws ApiError when the daemon refuses them */
  async set(containerId: string, { mode, networks, known = [], engineConnects }: NetworkChange): Promise<void> {
    const requested = networks.map(({ target, aliases, addresses, driverAttachmentOpts }) => ({
      target,
      aliases: [...aliases],
      addresses: [...addresses],
      driverAttachmentOpts: { ...driverAttachmentOpts },
    }));
    const request = { containerId, networkMode: mode, networks: requested, known: [...known], engineConnects };
    try {
      await this.#node().call(LocalContainersService.setNetworks, request, SET_TIMEOUT_MS);
    } catch (error) {
      if (error instanceof RpcError) throw new ApiError(400, error.message);
      throw await toApiError(error, this.#node);
    }
  }

  /** Returns whether a network belongs to the cluster. @throws ApiError for a network that only services may use */
  async isOfCluster(call: ServerCall, name: string): Promise<boolean> {
    return (await this.attachable(call, name)) !== undefined;
  }

  /**
   * Finds a network of the cluster by its name, its id or the beginning of that. A worker cannot list the cluster's networks, so there every network that
   * the engine does not know counts as one, with an empty id; the managers check the name when the container starts.
   * @throws ApiError for a network that only services may use
   */
  async attachable(call: ServerCall, name: string): Promise<KnownNetwork | undefined> {
    if (ENGINE_NETWORK.test(name)) return undefined;
    const found = await this.#find(call, name);
    if (found === "unknown") {
      const isOfCluster =
        (await this.#isMember()) && (!(await this.#isOfEngine(call, name)) || (await this.#isOfLocalStack(name)));
      return isOfCluster ? { target: name, id: "", name } : undefined;
    }
    // The name of a network of the engine counts for more than the beginning of an id.
    if (found && ![found.Id, found.Name].includes(name) && (await this.#isOfEngine(call, name))) return undefined;
    if (found && !found.Attachable) {
      const reason = `network ${found.Name} not manually attachable`;
      throw new ApiError(
        403,
        `Could not attach to network ${name}: rpc error: code = PermissionDenied desc = ${reason}`,
      );
    }
    return found && { target: name === found.Id ? name : found.Name, id: found.Id, name: found.Name };
  }

  /** Returns whether this node is in a cluster, and its engine has tswarm's OCI runtime. */
  async canAttach(): Promise<boolean> {
    return (await this.#isMember()) && (await this.#backends.facts.info()).engineProblem === "";
  }

  /** Looks a network up in the cluster. @returns undefined when the cluster has no such network; "unknown" when it does not answer here */
  async #find(call: ServerCall, name: string): Promise<ClusterNetwork | undefined | "unknown"> {
    const inspect = routeOf(this.#backends, "GET", "/networks/{id}")!;
    try {
      return jsonOf(await inspect.handle({ ...call, params: { id: name }, query: new URLSearchParams() }));
    } catch (error) {
      return error instanceof ApiError && error.status === 404 ? undefined : "unknown";
    }
  }

  async #isMember(): Promise<boolean> {
    const info = await this.#backends.facts.info().catch(() => undefined);
    return info !== undefined && info.nodeId !== "" && info.state !== LocalNodeState.NODE_INACTIVE;
  }

  /** After a takeover, Compose's bridge of that name is still there. As on a manager, the stack's network counts. */
  async #isOfLocalStack(name: string): Promise<boolean> {
    const networks = await new NodeNetworks(this.#backends.engine, this.#node).list();
    return networks.some(({ spec }) => spec?.annotations?.name === name && STACK_LABEL in spec.annotations.labels);
  }

  async #isOfEngine(call: ServerCall, name: string): Promise<boolean> {
    const url = `${versionOf(call)}/networks/${encodeURIComponent(name)}`;
    const { status } = await this.#backends.engine.request({ method: "GET", url, signal: call.signal });
    return status !== 404;
  }
}

/** Returns the beginning of a request's path that names the API's version, "/v1.41", or nothing. */
export function versionOf({ url }: ServerCall): string {
  return /^\/v\d+\.\d+(?=\/)/.exec(url)?.[0] ?? "";
}

/** Returns whether a name, an id or the beginning of one stands for the network that a container was given as `target`. */
export function isNamed({ known }: AttachedContainer, target: string, name: string): boolean {
  const network = known.find((one) => one.target === target);
  return target === name || network?.name === name || (name !== "" && network?.id.startsWith(name) === true);
}
