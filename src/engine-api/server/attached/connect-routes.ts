/** Routes that change which networks a standalone container is on, and under which name. */

import type { AttachedContainer } from "../../../api/generated/tswarm/v1/attachment.js";
import { KeyedQueue } from "../../../async/keyed-queue.js";
import { NODE_LABEL } from "../../../model/labels/spec-labels.js";
import { OCI_RUNTIME } from "../../../model/nodes/oci-runtime.js";
import { ApiError } from "../../route.js";
import { type Backends, bodyOf } from "../backends.js";
import { type ServerCall, type ServerRoute, TO_ENGINE } from "../server-call.js";
import { type AttachedNetworks, isNamed, type NetworkChange, versionOf } from "./attached-networks.js";
import { lowerCased, readEndpoint } from "./create-request.js";
import { passOn, replyOf } from "./engine-calls.js";
import { type HostSettings, publishedServices, servicePortRefusal } from "./service-ports.js";

/** The fields of an inspected container that are needed here. */
interface Inspected {
  readonly Id: string;
  readonly Name: string;
  readonly Config: { readonly Labels?: Readonly<Record<string, string>> | null };
  readonly State?: { readonly Running: boolean };
  readonly HostConfig: HostSettings & { readonly Runtime: string; readonly AutoRemove?: boolean };
  readonly NetworkSettings: { readonly Networks?: Readonly<Record<string, unknown>> | null };
}

type Reply = ReturnType<ServerRoute["handle"]>;
type Change = (call: ServerCall, container: Inspected, record: AttachedContainer | undefined) => Reply;

/** Docker's words. */
const NONE_IS_PRIVATE =
  "container cannot be connected to multiple networks with one of the networks in private (none) mode";
const NAMESPACE_IS_SHARED =
  "container sharing network namespace with another container or host cannot be connected to any other network";

export function connectRoutes({ engine, facts }: Backends, networks: AttachedNetworks): readonly ServerRoute[] {
  /** The changes by container id: each one reads the container's networks and writes them. */
  const changes = new KeyedQueue();

  const inspect = async (call: ServerCall, given: string): Promise<Inspected> => {
    const url = `${versionOf(call)}/containers/${encodeURIComponent(given)}/json`;
    return bodyOf<Inspected>(await engine.request({ method: "GET", url, signal: call.signal }));
  };
  const recordOf = async ({ Id }: Inspected) =>
    (await networks.containers()).find(({ containerId }) => containerId === Id);
  const set = (
    { containerId, networkMode: mode, networks: same }: AttachedContainer,
    change: Partial<NetworkChange> = {},
  ) => networks.set(containerId, { mode, networks: same, ...change });

  const networkRoute = (action: string, change: Change): ServerRoute => ({
    method: "POST",
    path: `/networks/{id}/${action}`,
    async handle(call) {
      const { container: given, force } = lowerCased(await call.json());
      if (typeof given !== "string" || given === "") return TO_ENGINE;
      // With `force` the engine removes the endpoint of a container that no longer exists.
      const container = await inspect(call, given).catch((error: unknown) =>
        force ? undefined : Promise.reject(error),
      );
      if (!container) return TO_ENGINE;
      return changes.run(container.Id, async () => change(call, container, await recordOf(container)));
    },
  });

  const connect: Change = async (call, container, listed) => {
    const name = call.params.id!;
    const network = await networks.attachable(call, name);
    if (!network) return listed ? connectByEngine(call, container, listed) : TO_ENGINE;
    // The list is also empty when the daemon has not answered, and the container would then lose its other networks.
    const record = listed ?? (await networks.record(container.Id));
    refuseUnconnectable(container, record);
    const present = record?.networks ?? [];
    if (
      record &&
      present.some(({ target }) => isNamed(record, target, network.id || name) || target === network.name)
    ) {
      throw new ApiError(
        403,
        `endpoint with name ${container.Name.slice(1)} already exists in network ${network.name}`,
      );
    }
    const added = readEndpoint(network.target, lowerCased(await call.json()).endpointconfig);
    const mode = record?.networkMode ?? container.HostConfig.NetworkMode;
    await networks.set(container.Id, { mode, networks: [...present, added], known: [network] });
    return { status: 200 };
  };

  async function connectByEngine(call: ServerCall, container: Inspected, record: AttachedContainer): Reply {
    const version = versionOf(call);
    const url = `${version}/networks/${encodeURIComponent(call.params.id!)}`;
    const { Name: name } = bodyOf<{ readonly Name: string }>(await engine.request({ method: "GET", url }));
    const present = container.NetworkSettings.Networks ?? {};
    if (name === "none" && record.networks.length > 0) throw new ApiError(400, NONE_IS_PRIVATE);
    if (name === "host" || Object.hasOwn(present, name)) return TO_ENGINE;
    await set(record, { engineConnects: true });
    try {
      // To the engine, a container that was created on networks of the cluster alone is on the network `none`.
      const body = JSON.stringify({ Container: container.Id });
      if (Object.hasOwn(present, "none"))
        bodyOf(await engine.request({ method: "POST", url: `${version}/networks/none/disconnect`, body }));
      return replyOf(await passOn(engine, call));
    } finally {
      await set(record);
    }
  }

  const disconnect: Change = async (call, container, record) => {
    const name = call.params.id!;
    const left = record?.networks.filter(({ target }) => !isNamed(record, target, name)) ?? [];
    if (record && left.length < record.networks.length) {
      const wasMode = record.networks.some(
        (one) => !left.includes(one) && isNamed(record, one.target, record.networkMode),
      );
      const mode = wasMode ? (left[0]?.target ?? container.HostConfig.NetworkMode) : record.networkMode;
      await set(record, { mode, networks: left });
      return { status: 200 };
    }
    if (await networks.isOfCluster(call, name)) {
      refuseTask(container);
      throw new ApiError(403, `container ${container.Id} is not connected to network ${name}`);
    }
    if (!record) return TO_ENGINE;
    const reply = replyOf(await passOn(engine, call));
    // The agent takes over the default route and the published ports from the engine's last network.
    await set(record);
    return reply;
  };

  async function checkPorts(call: ServerCall, { Id, HostConfig }: Inspected): Promise<void> {
    const refusal = await servicePortRefusal(facts, HostConfig);
    if (refusal === undefined) return;
    // The engine removes such a container when its start fails, and "docker run --rm" waits for that.
    if (HostConfig.AutoRemove)
      await engine.request({ method: "DELETE", url: `${versionOf(call)}/containers/${Id}?v=1` });
    throw new ApiError(500, refusal);
  }

  /** A route for a request after which the agent must know the container's new state. */
  const containerRoute = (action: "start" | "restart" | "rename"): ServerRoute => ({
    method: "POST",
    path: `/containers/{id}/${action}`,
    async handle(call) {
      const hasAttached = (await networks.containers()).length > 0;
      const mayClash = action !== "rename" && (await publishedServices(facts)).length > 0;
      if (!hasAttached && !mayClash) return TO_ENGINE;
      const container = await inspect(call, call.params.id!);
      if (mayClash && !container.State?.Running) await checkPorts(call, container);
      if (!hasAttached) return TO_ENGINE;
      const reply = replyOf(await passOn(engine, call));
      // Without the OCI runtime, a container is attached only when it runs already.
      if (action !== "rename" && container.HostConfig.Runtime === OCI_RUNTIME) return reply;
      await changes.run(container.Id, async () => {
        const record = await recordOf(container);
        if (record) await set(record);
      });
      return reply;
    },
  });

  return [
    networkRoute("connect", connect),
    networkRoute("disconnect", disconnect),
    ...(["start", "restart", "rename"] as const).map(containerRoute),
  ];
}

function refuseUnconnectable(container: Inspected, record: AttachedContainer | undefined): void {
  refuseTask(container);
  if (/^(host$|container:)/.test(container.HostConfig.NetworkMode)) throw new ApiError(400, NAMESPACE_IS_SHARED);
  if (!record && container.NetworkSettings.Networks?.none) throw new ApiError(400, NONE_IS_PRIVATE);
}

function refuseTask({ Name: name, Config: config }: Inspected): void {
  if (config.Labels?.[NODE_LABEL] === undefined) return;
  throw new ApiError(
    403,
    `container ${name.slice(1)} belongs to a service; ` +
      'to change its networks, use "docker service update" with --network-add or --network-rm',
  );
}
