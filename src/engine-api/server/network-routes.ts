/** Routes below `/networks`, which merge the networks of the cluster and of the node's engine. */
import type { AttachedContainer } from "../../api/generated/tswarm/v1/attachment.js";
import { networkToJson } from "../swarm/convert/network.js";
import { containersOn } from "./attached/container-json.js";
import { ENGINE_NETWORK, lowerCased } from "./attached/create-request.js";
import { type Backends, engineBody, fallsBackToEngine, jsonOf, routeOf } from "./backends.js";
import { type ServerCall, type ServerRoute, TO_ENGINE } from "./server-call.js";

interface NetworkSummary {
  readonly Id: string;
  readonly Name: string;
}

/**
 * Returns the routes that list, inspect, create and remove networks in the cluster or the engine.
 * @param containers returns the node's containers that people have started on networks of the cluster
 */
export function networkRoutes(
  backends: Backends,
  containers: () => Promise<readonly AttachedContainer[]>,
): readonly ServerRoute[] {
  const list = routeOf(backends, "GET", "/networks");
  const inspect = routeOf(backends, "GET", "/networks/{id}");
  const create = routeOf(backends, "POST", "/networks/create");
  const remove = routeOf(backends, "DELETE", "/networks/{id}");
  if (!list || !inspect || !create || !remove) return [];

  /** Tries the cluster first, and falls back to the engine when the network is not the cluster's. */
  const first = (handle: ServerRoute["handle"]) => async (call: ServerCall) => {
    try {
      return await handle(call);
    } catch (error) {
      // Without an engine there is no fallback, so the client gets the cluster's error.
      if (backends.engine.isAbsent || !(await fallsBackToEngine(backends, error))) throw error;
      return TO_ENGINE;
    }
  };

  /** A worker knows only those networks of the cluster to which containers of this node are attached. */
  const attached = async (call: ServerCall): Promise<readonly NetworkSummary[]> => {
    const found = (await containers()).flatMap(({ attached }) => attached.flatMap(({ network }) => network ?? []));
    const shown = found.map((network) => networkToJson(network, call.version) as NetworkSummary);
    return [...new Map(shown.map((network) => [network.Id, network])).values()];
  };

  return [
    {
      method: "GET",
      path: "/networks",
      async handle(call) {
        const own = list.handle(call).then(jsonOf<readonly NetworkSummary[]>, async (error: unknown) => {
          if (backends.engine.isAbsent || !(await fallsBackToEngine(backends, error))) throw error;
          return call.query.get("filters") ? [] : attached(call);
        });
        const [networks, local] = await Promise.all([
          own,
          engineBody<readonly NetworkSummary[]>(backends.engine, call),
        ]);
        const ids = new Set(networks.map(({ Id }) => Id));
        return { status: 200, body: [...networks, ...(local ?? []).filter(({ Id }) => !ids.has(Id))] };
      },
    },
    {
      method: "GET",
      path: "/networks/{id}",
      handle: first(async (call) => {
        // The cluster has predefined networks of the same names for services. They are returned only with `scope=swarm`, which clients set when they
        // create a service.
        const isLocal = ENGINE_NETWORK.test(call.params.id!) && call.query.get("scope") !== "swarm";
        if (isLocal && !backends.engine.isAbsent) return TO_ENGINE;
        const network = await inspect.handle(call).then(jsonOf<NetworkSummary>, async (error: unknown) => {
          const known = (await attached(call)).find(({ Id, Name }) => [Id, Name].includes(call.params.id!));
          if (!known) throw error;
          return known;
        });
        return { status: 200, body: { ...network, Containers: containersOn(network.Id, await containers()) } };
      }),
    },
    { method: "DELETE", path: "/networks/{id}", handle: first((call) => remove.handle(call)) },
    {
      method: "POST",
      path: "/networks/create",
      async handle(call) {
        const requested = lowerCased(await call.json());
        const isOfCluster = requested.driver === "overlay" || requested.scope === "swarm" || requested.ingress === true;
        return isOfCluster ? create.handle(call) : TO_ENGINE;
      },
    },
  ];
}
