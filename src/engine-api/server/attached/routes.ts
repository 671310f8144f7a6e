/**
 * Routes for standalone containers on networks of the cluster (`docker run --network shop`). The engine creates them with its own networks alone, for
 * tswarm's OCI runtime. The agent attaches them when they start.
 */
import { ApiError } from "../../route.js";
import type { Backends } from "../backends.js";
import { type ServerCall, type ServerRoute, TO_ENGINE } from "../server-call.js";
import { type AttachedNetworks, versionOf } from "./attached-networks.js";
import { connectRoutes } from "./connect-routes.js";
import {
  createConnectable,
  createForRuntime,
  createWarnings,
  EXCLUSIVE_MODE,
  readRequestedNetworks,
} from "./create-request.js";
import { lacksRuntime, passOn, replyOf } from "./engine-calls.js";

interface Created {
  readonly Id: string;
  readonly Warnings: readonly string[] | null;
}

/** Returns the routes for a node with an engine. */
export function attachedRoutes(backends: Backends, networks: AttachedNetworks): readonly ServerRoute[] {
  const { engine } = backends;

  async function create(call: ServerCall): ReturnType<ServerRoute["handle"]> {
    const body = await call.json();
    const requested = readRequestedNetworks(body);
    const found = await Promise.all(requested.networks.map(({ target }) => networks.attachable(call, target)));
    const known = found.flatMap((network) => network ?? []);
    if (known.length === 0) {
      const connectable = createConnectable(body);
      const response = connectable && (await networks.canAttach()) && (await passOn(engine, call, connectable));
      return response && !lacksRuntime(response) ? replyOf(response) : TO_ENGINE;
    }
    const ofEngine = requested.networks.flatMap(({ target }, at) => (found[at] ? [] : target));
    const exclusive = ofEngine.find((name) => EXCLUSIVE_MODE.test(name));
    if (exclusive)
      throw new ApiError(
        400,
        `a container on network ${exclusive} cannot be on ${known[0]!.name} as well; the network mode ${exclusive} excludes all other networks, so remove one of the two`,
      );
    const created = replyOf(await passOn(engine, call, createForRuntime(body, ofEngine))).body as Created;
    try {
      const ofCluster = requested.networks.flatMap((one, at) =>
        found[at] ? { ...one, target: found[at].target } : [],
      );
      await networks.set(created.Id, { mode: requested.mode, networks: ofCluster, known });
    } catch (error) {
      await engine.request({ method: "DELETE", url: `${versionOf(call)}/containers/${created.Id}?force=1&v=1` });
      throw error;
    }
    return {
      status: 201,
      body: { ...created, Warnings: [...(created.Warnings ?? []), ...createWarnings(body, ofEngine)] },
    };
  }

  return [{ method: "POST", path: "/containers/create", handle: create }, ...connectRoutes(backends, networks)];
}
