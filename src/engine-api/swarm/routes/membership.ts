/**
 * Routes by which this node creates, joins and leaves a swarm, and by which its manager is unlocked. The node's daemon handles them, so they work
 * without a running manager.
 */
import { isIPv6 } from "node:net";
import { NodeSpec_Availability as Availability } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { LocalManagerService, ManagerState } from "../../../api/generated/tswarm/v1/manager.js";
import {
  InitClusterRequest,
  JoinRequest,
  LocalNodeService,
  LocalNodeState,
} from "../../../api/generated/tswarm/v1/node.js";
import { type Connection, RpcError, TimeoutError } from "../../../operations/connection.js";
import { readManagerStatus } from "../../../operations/objects.js";
import { Status } from "../../../operations/rpc-status.js";
import { ApiError } from "../../route.js";
import { httpStatus, noManagerText, WORKER } from "../api-errors.js";
import { asObject, type Codec, listOf, objectCodec, valueAt } from "../convert/codec.js";
import { availability } from "../convert/node.js";
import { givenFields, readClusterSpec } from "../convert/swarm.js";
import { bool, text, uint32 } from "../convert/values.js";
import type { Handlers } from "../handlers.js";
import { isOn } from "../query.js";

const ALREADY_MEMBER =
  'This node is already part of a swarm. Use "docker swarm leave" to leave this swarm and join another one.';
const NOT_MEMBER = "This node is not part of a swarm";
const JOINING =
  'Timeout was reached before node joined. The attempt to join the swarm will continue in the background. Use the "docker info" command to see the current swarm status of your node.';

/** The timeout of init, join, leave and unlock. It is generous, because they wait for a manager to start, for a tunnel, or for the node's tasks to stop. */
const LIFECYCLE_TIMEOUT_MS = 120_000;

/** The codec of a node's address, which may have the scheme of Docker's own addresses. */
const address: Codec<string> = {
  ...text,
  decode: (json, version, where) => text.decode(json, version, where).replace(/^tcp:\/\//, ""),
};

const initRequest = objectCodec<InitClusterRequest & { readonly autolock: boolean }>(
  () => ({ ...InitClusterRequest.fromPartial({ availability: Availability.ACTIVE }), autolock: false }),
  {
    ListenAddr: ["listenAddr", address],
    AdvertiseAddr: ["advertiseAddr", text],
    DataPathAddr: ["dataPathAddr", text],
    DataPathPort: ["dataPathPort", uint32],
    DefaultAddrPool: ["defaultAddrPool", listOf(text)],
    SubnetSize: ["defaultAddrPoolMaskLength", uint32],
    ForceNewCluster: ["forceNewCluster", bool],
    AutoLockManagers: ["autolock", bool],
    Availability: ["availability", availability],
  },
);

const joinRequest = objectCodec<JoinRequest>(() => JoinRequest.fromPartial({ availability: Availability.ACTIVE }), {
  ListenAddr: ["listenAddr", address],
  AdvertiseAddr: ["advertiseAddr", text],
  DataPathAddr: ["dataPathAddr", text],
  RemoteAddrs: ["remoteAddrs", listOf(address)],
  JoinToken: ["joinToken", text],
  Availability: ["availability", availability],
});

/** The port on which managers listen by default, the same as in Docker Swarm. */
const DEFAULT_PORT = 2377;

/** Adds the default port to a manager's address that has none, which may be a bare IPv6 address. */
function withPort(address: string): string {
  if (isIPv6(address)) return `[${address}]:${DEFAULT_PORT}`;
  return /^[^:]+$|\]$/.test(address) ? `${address}:${DEFAULT_PORT}` : address;
}

const unlockRequest = objectCodec<{ readonly unlockKey: string }>(() => ({ unlockKey: "" }), {
  UnlockKey: ["unlockKey", text],
});

const MEMBERS: readonly LocalNodeState[] = [
  LocalNodeState.NODE_PENDING,
  LocalNodeState.NODE_ACTIVE,
  LocalNodeState.NODE_LOCKED,
];

/** Makes this node a member of a swarm. The daemon's error messages are meant for users, and are passed on unchanged. */
async function becomeMember<T>(node: Connection, call: () => Promise<T>, isForced = false): Promise<T> {
  try {
    return await call();
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    const { state } = await node.call(LocalNodeService.info, {});
    const isMember = !isForced && error.code === Status.FAILED_PRECONDITION && MEMBERS.includes(state);
    throw isMember ? new ApiError(503, ALREADY_MEMBER) : new ApiError(httpStatus(error.code), error.message);
  }
}

/** Docker's default address pool, and the prefix length of the subnets that are allocated from it. */
const DEFAULT_POOL = "10.0.0.0/8";
const DEFAULT_SUBNET = 24;

/** Returns the pool settings for a request without pools: docker always sends a prefix length for subnets, even without an address pool. */
function subnetsOf({ defaultAddrPool: pools, defaultAddrPoolMaskLength: size }: InitClusterRequest) {
  if (pools.length > 0) return {};
  const isDefault = size === 0 || size === DEFAULT_SUBNET;
  return { defaultAddrPool: isDefault ? [] : [DEFAULT_POOL], defaultAddrPoolMaskLength: isDefault ? 0 : size };
}

function readInit(body: Readonly<Record<string, unknown>>, version: number): InitClusterRequest {
  const { autolock, ...request } = initRequest.decode(body, version, "");
  const json = valueAt(body, "Spec") ?? {};
  const spec = readClusterSpec(json, version, "Spec");
  const given = [
    ...givenFields(json),
    ...(autolock ? ["encryptionConfig.autoLockManagers"] : []),
    ...(valueAt(body, "Availability") ? ["availability"] : []),
  ];
  const encryptionConfig = autolock ? { autoLockManagers: true } : spec.encryptionConfig;
  return { ...request, ...subnetsOf(request), spec: { ...spec, encryptionConfig }, givenSettings: given.join() };
}

export const membershipHandlers: Handlers = {
  "POST /swarm/init": async (cluster, call) => {
    const request = readInit(asObject((await call.json()) ?? {}, ""), call.version);
    const node = cluster.node();
    const info = request.forceNewCluster ? await node.call(LocalNodeService.info, {}) : undefined;
    if (info && noManagerText(info) === WORKER) throw new ApiError(503, WORKER);
    // As in Docker, a node without a swarm has nothing to take over, and creates one.
    const forceNewCluster = info !== undefined && info.state !== LocalNodeState.NODE_INACTIVE;
    const init = () => node.call(LocalNodeService.init, { ...request, forceNewCluster }, LIFECYCLE_TIMEOUT_MS);
    const { nodeId } = await becomeMember(node, init, forceNewCluster);
    return { status: 200, body: nodeId };
  },

  "POST /swarm/join": async (cluster, call) => {
    const given = joinRequest.decode((await call.json()) ?? {}, call.version, "");
    const request = { ...given, remoteAddrs: given.remoteAddrs.map(withPort) };
    const node = cluster.node();
    try {
      await becomeMember(node, () => node.call(LocalNodeService.join, request, LIFECYCLE_TIMEOUT_MS));
    } catch (error) {
      throw error instanceof TimeoutError ? new ApiError(503, JOINING) : error;
    }
    return { status: 200 };
  },

  "POST /swarm/leave": async (cluster, call) => {
    const node = cluster.node();
    const { state } = await node.call(LocalNodeService.info, {});
    if (state === LocalNodeState.NODE_INACTIVE) throw new ApiError(503, NOT_MEMBER);
    try {
      await node.call(LocalNodeService.leave, { force: isOn(call, "force") }, LIFECYCLE_TIMEOUT_MS);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      const isRefused = error.code === Status.FAILED_PRECONDITION;
      throw new ApiError(isRefused ? 503 : httpStatus(error.code), error.message);
    }
    return { status: 200 };
  },

  "POST /swarm/unlock": async (cluster, call) => {
    const request = unlockRequest.decode((await call.json()) ?? {}, call.version, "");
    const connection = cluster.manager();
    const local = await readManagerStatus(connection);
    if (local && local.state !== ManagerState.MANAGER_LOCKED) throw new ApiError(409, "swarm is not locked");
    try {
      await connection.call(LocalManagerService.unlock, request, LIFECYCLE_TIMEOUT_MS);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      if (error.code === Status.INVALID_ARGUMENT) throw new ApiError(400, "invalid key string");
      if (error.code !== Status.PERMISSION_DENIED) throw error;
      throw new ApiError(401, "swarm could not be unlocked: invalid key provided");
    }
    return { status: 200 };
  },
};
