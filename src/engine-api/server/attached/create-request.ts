/**
 * Reads which networks a client requests for a container, and rewrites the request so that the engine creates the container for tswarm's OCI runtime,
 * with only the engine's own networks. Keys are compared without regard to case, as the engine does. This module is pure.
 */
import { linksOption } from "../../../model/network/container-links.js";
import { OCI_RUNTIME } from "../../../model/nodes/oci-runtime.js";
import { ApiError } from "../../route.js";

type Fields = Readonly<Record<string, unknown>>;

export interface RequestedNetwork {
  /** The name or the id of the network, as the client gave it. */
  readonly target: string;
  readonly aliases: readonly string[];
  readonly addresses: readonly string[];
  /** Has the container's links on the network, if there are any. */
  readonly driverAttachmentOpts?: Readonly<Record<string, string>>;
}

export interface RequestedNetworks {
  readonly mode: string;
  readonly networks: readonly RequestedNetwork[];
}

/** Networks that every engine has, and those of other containers. */
export const ENGINE_NETWORK = /^($|(default|bridge|host|none)$|container:)/;

/** Network modes that give a container no namespace of its own, or no network. */
export const EXCLUSIVE_MODE = /^((host|none)$|container:)/;

export function readRequestedNetworks(body: unknown): RequestedNetworks {
  const mode = String(fieldOf(fieldOf(body, "hostconfig"), "networkmode") ?? "");
  const endpoints = endpointsOf(body);
  // Older clients name the links on the first network only in the host's settings.
  const ofMode = { links: fieldOf(fieldOf(body, "hostconfig"), "links") };
  const networks = endpoints.map(([name, settings]) => {
    const hasOwnLinks = name !== mode || fieldOf(settings, "links");
    return readEndpoint(name, hasOwnLinks ? settings : { ...lowerCased(settings), ...ofMode });
  });
  // Endpoints replace the default network, and are added to a network mode that was chosen explicitly.
  const isOther = mode !== "" && !endpoints.some(([name]) => name === mode);
  const isAdded = isOther && (networks.length === 0 || !ENGINE_NETWORK.test(mode));
  const all = isAdded ? [readEndpoint(mode, ofMode), ...networks] : networks;
  return { mode: isAdded || !isOther ? mode || (all[0]?.target ?? "") : all[0]!.target, networks: all };
}

/** Reads the settings of a container on one network. @throws ApiError for what networks of the cluster do not have */
export function readEndpoint(target: string, settings: unknown): RequestedNetwork {
  const { aliases, ipamconfig, links } = lowerCased(settings);
  const { ipv4address, ipv6address } = lowerCased(ipamconfig);
  const addresses = [ipv4address, ipv6address].filter((one): one is string => typeof one === "string" && one !== "");
  const options = Array.isArray(links) && links.length > 0 && { driverAttachmentOpts: linksOption(links.map(String)) };
  return { target, aliases: Array.isArray(aliases) ? aliases.map(String) : [], addresses, ...options };
}

/**
 * Returns a warning, which docker shows, for each setting of a request that has no effect on networks of the cluster.
 * @param ofEngine the requested networks that are the engine's
 */
export function createWarnings(body: unknown, ofEngine: readonly string[] = []): readonly string[] {
  const ofCluster = endpointsOf(body)
    .filter(([name]) => !ofEngine.includes(name))
    .map(([, settings]) => lowerCased(settings));
  const general = { macaddress: fieldOf(body, "macaddress") };
  const ignored: readonly Fields[] = ofEngine.length === 0 ? [general, ...ofCluster] : ofCluster;
  return ignored.some(({ macaddress }) => macaddress)
    ? ["MAC addresses on swarm networks are derived from IP addresses: the given one is ignored"]
    : [];
}

/**
 * Returns the body for the engine: a container on the engine's networks alone, to which the OCI runtime adds those of the cluster.
 * @param ofEngine the requested networks that are the engine's
 * @throws ApiError for another runtime
 */
export function createForRuntime(body: unknown, ofEngine: readonly string[] = []): Fields {
  const host = fieldOf(body, "hostconfig");
  const wanted = String(fieldOf(host, "runtime") ?? "");
  if (wanted !== "" && wanted !== "runc" && wanted !== OCI_RUNTIME) {
    throw new ApiError(
      400,
      `--runtime ${wanted} cannot be used on a swarm network; ` +
        `such networks need the OCI runtime ${OCI_RUNTIME}, which runs the engine's default runtime; remove --runtime`,
    );
  }
  if (ofEngine.length === 0) {
    return {
      ...without(body, "hostconfig", "networkingconfig", "macaddress"),
      HostConfig: { ...without(host, "networkmode", "runtime", "links"), NetworkMode: "none", Runtime: OCI_RUNTIME },
    };
  }
  const { mode } = readRequestedNetworks(body);
  const NetworkMode = ofEngine.includes(mode) ? mode : ofEngine[0];
  return {
    ...without(body, "hostconfig", "networkingconfig"),
    HostConfig: { ...without(host, "networkmode", "runtime"), NetworkMode, Runtime: OCI_RUNTIME },
    NetworkingConfig: {
      EndpointsConfig: Object.fromEntries(endpointsOf(body).filter(([name]) => ofEngine.includes(name))),
    },
  };
}

/**
 * Returns the body for a container on networks of the engine. A container's runtime cannot be changed, and many clients connect further networks only after
 * they have created it, so it gets the one that can add them before its first instruction.
 * @returns undefined for a container that names its runtime, or can have no further network
 */
export function createConnectable(body: unknown): Fields | undefined {
  const host = fieldOf(body, "hostconfig");
  const isObject = (value: unknown) => typeof value === "object" && !Array.isArray(value);
  if (!body || !isObject(body) || !isObject(host ?? {}) || fieldOf(host, "runtime") || fieldOf(body, "networkdisabled"))
    return undefined;
  if (EXCLUSIVE_MODE.test(String(fieldOf(host, "networkmode")))) return undefined;
  return { ...without(body, "hostconfig"), HostConfig: { ...without(host, "runtime"), Runtime: OCI_RUNTIME } };
}

function endpointsOf(body: unknown): readonly (readonly [name: string, settings: unknown])[] {
  return Object.entries((fieldOf(fieldOf(body, "networkingconfig"), "endpointsconfig") as object | null) ?? {});
}

function fieldOf(value: unknown, key: string): unknown {
  return lowerCased(value)[key];
}

function without(value: unknown, ...keys: readonly string[]): Fields {
  if (typeof value !== "object" || value === null) return {};
  return Object.fromEntries(Object.entries(value).filter(([key]) => !keys.includes(key.toLowerCase())));
}

export function lowerCased(value: unknown): Fields {
  if (typeof value !== "object" || value === null) return {};
  return Object.fromEntries(Object.entries(value).map(([key, one]) => [key.toLowerCase(), one]));
}
