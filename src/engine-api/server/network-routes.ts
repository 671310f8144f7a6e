/** Routes below `/networks`, which merge the networks of the cluster and of the node's engine. */
import { LocalNodeState } from "../../api/generated/tswarm/v1/node.js";
import { LAN_DRIVERS, lanInstanceName } from "../../model/network/lan-networks.js";
import { PREDEFINED_NETWORKS } from "../../model/network/node-local-networks.js";
import { ApiError, type Route } from "../route.js";
import { NETWORK_STATUS_VERSION, networkToJson } from "../swarm/convert/network.js";
import { listRule } from "../swarm/network-filters.js";
import { booleanOf } from "../swarm/query.js";
import { ENGINE_NETWORK, lowerCased } from "./attached/create-request.js";
import { type Backends, engineBody, fallsBackToEngine, jsonOf, routeOf } from "./backends.js";
import { type ServerCall, type ServerRoute, TO_ENGINE } from "./server-call.js";
import { type NetworkSummary, networksNamed } from "./views/network-json.js";
import type { NodeNetworks } from "./views/node-networks.js";

interface PruneReport {
  readonly NetworksDeleted: readonly string[] | null;
}

/** The length of the ids of the cluster's networks. Those of the engine's are longer. */
const ID_LENGTH = 25;
/** How long a request that may concern the cluster waits for the engine's networks. */
const ENGINE_TIMEOUT_MS = 10_000;

/** Returns the routes that list, inspect, create, remove and prune networks in the cluster or the engine. */
export function networkRoutes(backends: Backends, node: NodeNetworks): readonly ServerRoute[] {
  const { engine, facts } = backends;
  const route = (method: Route["method"], path: string) => routeOf(backends, method, `/networks${path}`)!;
  const list = route("GET", "");
  const inspect = route("GET", "/{id}");
  const remove = route("DELETE", "/{id}");
  const create = route("POST", "/create");
  const prune = route("POST", "/prune");

  return [
    {
      method: "GET",
      path: "/networks",
      async handle(call) {
        const [networks, local] = await Promise.all([
          ofCluster(call),
          engineBody<readonly NetworkSummary[]>(engine, call),
        ]);
        const ids = new Set(networks.map(({ Id }) => Id));
        return { status: 200, body: [...networks, ...(local ?? []).filter(({ Id }) => !ids.has(Id))] };
      },
    },
    {
      method: "GET",
      path: "/networks/{id}",
      async handle(call) {
        const isVerbose = booleanOf(call, "verbose");
        const network = await find(call, (count, by) => `${count} matches found based on ${by}: ${ambiguous(call)}`);
        if (!network) return TO_ENGINE;
        const [members, status, ipam] = await Promise.all([
          node.members(network, isVerbose),
          statusOf(call, network),
          lanIpamOf(call, network),
        ]);
        return { status: 200, body: { ...network, ...members, ...status, ...ipam } };
      },
    },
    {
      method: "DELETE",
      path: "/networks/{id}",
      async handle(call) {
        const network = await find(call, (count, by) => `${ambiguous(call)} (${count} matches found based on ${by})`);
        return network ? remove.handle({ ...call, params: { id: network.Id } }) : TO_ENGINE;
      },
    },
    {
      method: "POST",
      path: "/networks/create",
      async handle(call) {
        const { name, driver, scope, ingress, configonly } = lowerCased(await call.json());
        const isOfCluster = configonly !== true && (driver === "overlay" || scope === "swarm" || ingress === true);
        const taken = new ApiError(409, `network with name ${name} already exists`);
        if (PREDEFINED_NETWORKS.some((one) => one === name) && (await facts.isManager())) throw taken;
        // The engine has its own words for the names that are reserved.
        if (name && ENGINE_NETWORK.test(String(name)) && !engine.isAbsent) return TO_ENGINE;
        // Each side knows only its own names.
        const others = await (isOfCluster ? ofEngine(call) : ofCluster(unfiltered(call)).catch(() => []));
        if (others.some(({ Name }) => Name === name)) throw taken;
        return isOfCluster ? create.handle(call) : TO_ENGINE;
      },
    },
    {
      method: "POST",
      path: "/networks/prune",
      async handle(call) {
        const own = await prune.handle(call).then(jsonOf<PruneReport>, (error) => unlessManaging(error));
        const local = await engineBody<PruneReport>(engine, call);
        const deleted = [own, local].flatMap((report) => report?.NetworksDeleted ?? []);
        return { status: 200, body: { NetworksDeleted: deleted.length > 0 ? deleted : null } };
      },
    },
  ];

  /** Lists the cluster's networks. A node without a manager knows those that it takes part in. */
  async function ofCluster(call: ServerCall): Promise<readonly NetworkSummary[]> {
    const all = await list.handle(call).then(jsonOf<readonly NetworkSummary[]>, (error) => unlessManaging(error));
    // As in Docker, a manager counts every network as dangling, and as in use too while its own node is on it.
    const isEnough = all !== undefined && (all.length > 0 || !call.query.get("filters")?.includes('"dangling"'));
    return isEnough ? all : ofNode(call);
  }

  /** A network that was found in a list has no status yet. A node without a manager cannot tell it. */
  async function statusOf(call: ServerCall, network: NetworkSummary): Promise<object> {
    if (call.version < NETWORK_STATUS_VERSION || "Status" in network) return {};
    const inspected = inspect.handle({ ...call, params: { id: network.Id } });
    const { Status } = (await inspected.then(jsonOf<{ readonly Status?: object }>, () => undefined)) ?? {};
    return Status ? { Status } : {};
  }

  /** Each engine chooses the subnets of a macvlan or ipvlan network, while a task of its node is on that network. */
  async function lanIpamOf(call: ServerCall, { Id, Name, Driver = "" }: NetworkSummary): Promise<object> {
    if (!LAN_DRIVERS.includes(Driver)) return {};
    const own = (await ofEngine(call)).find((one) => one.Name === lanInstanceName(Name, Id));
    return own ? { IPAM: own.IPAM } : {};
  }

  async function ofNode(call: ServerCall): Promise<readonly NetworkSummary[]> {
    return listRule(call, true)(await node.list()).map((one) => networkToJson(one, call.version) as NetworkSummary);
  }

  /** Lists the engine's networks; none while it does not answer. */
  async function ofEngine(call: ServerCall): Promise<readonly NetworkSummary[]> {
    const request = { method: "GET", url: "/networks", signal: call.signal, timeoutMs: ENGINE_TIMEOUT_MS };
    const answer = await engine.request(request).catch(() => undefined);
    return answer?.status === 200 ? ((answer.body as readonly NetworkSummary[] | null) ?? []) : [];
  }

  /** Passes over the error of a node that has no manager, or a locked one. @throws any other error */
  async function unlessManaging(error: unknown): Promise<undefined> {
    if (await fallsBackToEngine(backends, error)) return;
    const isUnavailable = error instanceof ApiError && error.status === 503;
    if (!isUnavailable || (await facts.info().catch(() => undefined))?.state !== LocalNodeState.NODE_LOCKED)
      throw error;
  }

  /**
   * Finds the network of a path among those of both sides.
   * @returns undefined when the engine is to answer
   * @throws ApiError when several fit, or when only a manager that does not answer could tell
   */
  async function find(
    call: ServerCall,
    ambiguity: (count: number, by: string) => string,
  ): Promise<NetworkSummary | undefined> {
    const given = call.params.id!;
    const scope = call.query.get("scope") ?? "";
    // The cluster has networks named `host` and `bridge` for services, which no list shows. Clients ask for them by id or with `scope=swarm`.
    if (scope === "swarm" || given.length === ID_LENGTH) {
      const found = await inspect.handle(call).then(jsonOf<NetworkSummary>, () => undefined);
      if (found && [found.Id, found.Name].includes(given) && (scope === "swarm" || found.Id === given)) return found;
    }
    let failure: unknown;
    const known = ofCluster(unfiltered(call)).catch((error: unknown) => {
      failure = error;
      return ofNode(unfiltered(call));
    });
    const [own, local] = await Promise.all([known, ofEngine(call)]);
    const candidates = [
      ...own.filter(({ Id }) => ["", "swarm"].includes(scope) || Id.startsWith(given)),
      ...local.filter(({ Scope }) => ["", Scope].includes(scope)),
    ];
    const { networks, by } = networksNamed(candidates, given);
    if (networks.length > 1) throw new ApiError(400, ambiguity(networks.length, by));
    if (failure && by === "ID prefix") throw failure;
    // `docker service create` asks in this way for the id of `host` or `bridge` that a list has shown.
    const listed = local.find(
      ({ Id, Name }) => Id.startsWith(given) && PREDEFINED_NETWORKS.some((one) => one === Name),
    );
    if (scope === "swarm" && !networks[0] && listed && listed.Name !== given)
      return find({ ...call, params: { id: listed.Name } }, ambiguity);
    if (!networks[0] && engine.isAbsent) throw new ApiError(404, `network ${given} not found`);
    return own.find((one) => one === networks[0]);
  }
}

function unfiltered(call: ServerCall): ServerCall {
  return { ...call, query: new URLSearchParams() };
}

function ambiguous({ params }: ServerCall): string {
  return `network ${params.id} is ambiguous`;
}
