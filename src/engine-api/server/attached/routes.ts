/**
 * Routes for containers that users start on networks of the cluster (`docker run --network shop`). The engine creates them without a network,
 * for tswarm's OCI runtime. The agent attaches them when they start, and these routes add the attachments to the engine's responses.
 */
import { ApiError } from "../../route.js";
import { type Backends, bodyOf } from "../backends.js";
import type { EngineResponse } from "../engine-proxy.js";
import { type ServerCall, type ServerRoute, TO_ENGINE } from "../server-call.js";
import { type AttachedNetworks, isNamed, versionOf } from "./attached-networks.js";
import {
  createForRuntime,
  createWarnings,
  ENGINE_NETWORK,
  lowerCased,
  readEndpoint,
  readRequestedNetworks,
} from "./create-request.js";
import { viewRoutes } from "./view-routes.js";

/** The timeout of a start is generous: a container may start slowly, and a requested address may be quarantined for a minute. */
const START_TIMEOUT_MS = 600_000;
const UNKNOWN_RUNTIME = /unknown.*runtime.*tswarm/i;
/** The engine appends the OCI runtime's error to its own message. */
const REASON = /: tswarm: (.+?)(?:: unknown)?$/s;

/** Returns the routes for a node with an engine. */
export function attachedRoutes(backends: Backends, networks: AttachedNetworks): readonly ServerRoute[] {
  const { engine } = backends;
  /** Finds an attached container by its id, a prefix of the id, or its name. */
  const find = async (call: ServerCall, given: string) => {
    const known = await networks.containers();
    if (known.length === 0) return undefined;
    const url = `${versionOf(call)}/containers/${encodeURIComponent(given)}/json`;
    const { Id } = bodyOf<{ readonly Id: string }>(await engine.request({ method: "GET", url, signal: call.signal }));
    return known.find(({ containerId }) => containerId === Id);
  };

  const start = (action: "start" | "restart"): ServerRoute => ({
    method: "POST",
    path: `/containers/{id}/${action}`,
    async handle(call) {
      if ((await networks.containers()).length === 0) return TO_ENGINE;
      const { method, url } = call;
      const body = (await call.text()) || undefined;
      const answer = await engine.request({ method, url, ...(body && { body }), timeoutMs: START_TIMEOUT_MS });
      throwReason(answer);
      return { status: answer.status, body: answer.body };
    },
  });

  return [
    {
      method: "POST",
      path: "/containers/create",
      async handle(call) {
        const body = await call.json();
        const requested = readRequestedNetworks(body);
        const ofCluster = await Promise.all(requested.networks.map(({ target }) => networks.isOfCluster(call, target)));
        if (!ofCluster.includes(true)) return TO_ENGINE;
        const other = requested.networks[ofCluster.indexOf(false)];
        if (other) throw mixed(requested.networks[ofCluster.indexOf(true)]!.target, other.target);
        const { method, url, signal } = call;
        const answer = await engine.request({ method, url, body: JSON.stringify(createForRuntime(body)), signal });
        throwReason(answer);
        const created = bodyOf<{ readonly Id: string; readonly Warnings: readonly string[] | null }>(answer);
        try {
          await networks.set(created.Id, requested);
        } catch (error) {
          await engine.request({ method: "DELETE", url: `${versionOf(call)}/containers/${created.Id}?force=1` });
          throw error;
        }
        return { status: 201, body: { ...created, Warnings: [...(created.Warnings ?? []), ...createWarnings(body)] } };
      },
    },
    start("start"),
    start("restart"),
    ...viewRoutes(backends, networks),
    {
      method: "POST",
      path: "/networks/{id}/connect",
      async handle(call) {
        const { container: given, endpointconfig } = lowerCased(await call.json());
        const target = call.params.id!;
        const container = await find(call, String(given));
        const isOfCluster = await networks.isOfCluster(call, target);
        if (!container) {
          if (!isOfCluster) return TO_ENGINE;
          throw new ApiError(
            501,
            `${target} is a network of the cluster, which a container has from its beginning: "docker run --network ${target}" makes one`,
          );
        }
        if (!isOfCluster) throw mixed(container.networks[0]!.target, target);
        if (container.networks.some((one) => isNamed(container, one.target, target))) {
          throw new ApiError(403, `endpoint with name ${container.name} already exists in network ${target}`);
        }
        const more = readEndpoint(target, endpointconfig);
        await networks.set(container.containerId, {
          mode: container.networkMode,
          networks: [...container.networks, more],
        });
        return { status: 200 };
      },
    },
    {
      method: "POST",
      path: "/networks/{id}/disconnect",
      async handle(call) {
        const container = await find(call, String(lowerCased(await call.json()).container));
        if (!container) return TO_ENGINE;
        const target = call.params.id!;
        const left = container.networks.filter((one) => !isNamed(container, one.target, target));
        if (left.length === container.networks.length) {
          throw new ApiError(403, `container ${container.containerId} is not connected to network ${target}`);
        }
        if (left.length === 0) {
          throw new ApiError(
            501,
            `${target} is the only network of ${container.name}: connect it to another one first`,
          );
        }
        await networks.set(container.containerId, { mode: left[0]!.target, networks: left });
        return { status: 200 };
      },
    },
  ];
}

function mixed(ofCluster: string, ofEngine: string): ApiError {
  const name = ENGINE_NETWORK.test(ofEngine)
    ? `the engine's network ${ofEngine}`
    : `network ${ofEngine} of this node's engine`;
  return new ApiError(400, `a container on ${ofCluster}, a network of the cluster, cannot be on ${name} as well`);
}

/** Throws if the engine has responded with an error. @throws ApiError with the reason alone, when the OCI runtime has given one */
function throwReason({ status, body }: EngineResponse): void {
  if (status < 400) return;
  const { message = "" } = (body ?? {}) as { readonly message?: string };
  if (UNKNOWN_RUNTIME.test(message)) {
    throw new ApiError(status, 'the Docker Engine does not know the runtime tswarm: run "tswarmd engine-setup"');
  }
  throw new ApiError(
    status,
    REASON.exec(message)?.[1] ?? (message || `the Docker Engine answers with status ${status}`),
  );
}
