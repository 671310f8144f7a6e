/** Keeps the UDP port of WireGuard free where a network of the cluster is encrypted by it: a published port would take its packets on every node. */
import type { EndpointSpec, NetworkSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { PortConfig_Protocol as Protocol } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { encryptionOf } from "../../../model/encryption/network-encryption.js";
import { DEFAULT_DATA_PATH_PORT, wireguardPort } from "../../../model/network/data-path.js";
import { failedPrecondition, invalidArgument } from "../../../rpc/status-error.js";
import { portKey, type StoreReader } from "../../../store/tables.js";

/**
 * Refuses a service that publishes WireGuard's port while a network uses it.
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function checkWireguardPort(endpoint: EndpointSpec | undefined, read: StoreReader): void {
  const port = portOf(read);
  const publishes = endpoint?.ports.some((one) => one.publishedPort === port && one.protocol === Protocol.UDP);
  if (!publishes) return;
  const network = read.all("network").find(({ spec }) => isByWireguard(spec));
  if (!network) return;
  throw invalidArgument(
    `port ${port}/udp is used by the cluster itself (WireGuard, for network ${network.spec?.annotations?.name}); ` +
      "publish another port",
  );
}

/**
 * Refuses a WireGuard network while a service publishes WireGuard's port.
 * @throws StatusError (FAILED_PRECONDITION) that names the service
 */
export function checkWireguardPortIsFree(spec: NetworkSpec, read: StoreReader): void {
  if (!isByWireguard(spec)) return;
  const port = portOf(read);
  const [service] = read.find("service", "publishedPort", portKey({ publishedPort: port, protocol: Protocol.UDP }));
  if (!service) return;
  throw failedPrecondition(
    `WireGuard needs port ${port}/udp, which service ${service.spec?.annotations?.name} publishes; ` +
      "change the service's port first",
  );
}

function isByWireguard(spec: NetworkSpec | undefined): boolean {
  return encryptionOf(spec?.driverConfig?.options) === "wireguard";
}

function portOf(read: StoreReader): number {
  return wireguardPort(read.all("cluster")[0]?.VXLANUDPPort || DEFAULT_DATA_PATH_PORT);
}
