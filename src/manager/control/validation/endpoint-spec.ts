/** This module checks the published ports of a service: by themselves, against the cluster's own ports, and against other services. */
import {
  EndpointSpec,
  EndpointSpec_ResolutionMode as Mode,
  type ServiceSpec,
} from "../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  type PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { SSH_PORTS_LABEL } from "../../../model/labels/node-labels.js";
import { parseSwitch, SSH_PORT_TAKEN_LABEL } from "../../../model/ports/ssh-port.js";
import { invalidArgument } from "../../../rpc/status-error.js";
import { MAX_TRANSACTION_BYTES } from "../../../store/change.js";
import { portKey, type StoreReader } from "../../../store/tables.js";
import { findPortConflict } from "../../task-rules/port-needs.js";

/** A cluster port is one that the cluster itself uses. */
export interface ClusterPort {
  readonly protocol: Protocol;
  readonly port: number;
  readonly use: string;
}

/**
 * Lists the ports that the cluster itself uses.
 * @param managerPort the TCP port of the managers
 * @param dataPathPort the UDP port of VXLAN
 */
export function clusterPorts(managerPort: number, dataPathPort: number): readonly ClusterPort[] {
  return [
    { protocol: Protocol.TCP, port: 2377, use: "managers" },
    { protocol: Protocol.TCP, port: managerPort, use: "managers" },
    { protocol: Protocol.TCP, port: 7946, use: "gossip between nodes" },
    { protocol: Protocol.UDP, port: 7946, use: "gossip between nodes" },
    { protocol: Protocol.UDP, port: dataPathPort, use: "the overlay networks" },
  ];
}

const LAST_PORT = 65_535;
/** A stored service has its ports four times, and must fit into one transaction with the rest of it. */
const MAX_ENDPOINT_BYTES = MAX_TRANSACTION_BYTES / 4 - 32 * 1024;

/** Refuses more ports than the allocator could store. @throws StatusError (INVALID_ARGUMENT) */
export function checkPortCount(endpoint: EndpointSpec): void {
  const bytes = EndpointSpec.encode(endpoint).finish().length;
  if (bytes <= MAX_ENDPOINT_BYTES) return;
  const { length } = endpoint.ports;
  const most = Math.floor((length * MAX_ENDPOINT_BYTES) / bytes);
  throw invalidArgument(
    `${length} ports are too many for one service; publish at most about ${most}, or put the service on the network "host"`,
  );
}

/**
 * Validates the ports of a service, none of which may be reserved for the cluster.
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function checkEndpoint(endpoint: EndpointSpec | undefined, reserved: readonly ClusterPort[]): void {
  if (!endpoint) return;
  const published = new Set<string>();
  for (const port of endpoint.ports) {
    if (port.targetPort < 1 || port.targetPort > LAST_PORT) {
      throw invalidArgument(`EndpointSpec: target port ${port.targetPort} must be between 1 and ${LAST_PORT}`);
    }
    if (port.publishedPort > LAST_PORT) {
      throw invalidArgument(`EndpointSpec: published port ${port.publishedPort} must be between 1 and ${LAST_PORT}`);
    }
    if (Protocol[port.protocol] === undefined || PublishMode[port.publishMode] === undefined) {
      throw invalidArgument(`EndpointSpec: port ${port.publishedPort} has an unknown protocol or publish mode`);
    }
    if (endpoint.mode === Mode.DNSRR && port.publishMode === PublishMode.INGRESS) {
      throw invalidArgument("EndpointSpec: port published with ingress mode can't be used with dnsrr mode");
    }
    if (port.publishedPort === 0) continue;
    const key = portText(port);
    if (published.has(key)) throw invalidArgument(`EndpointSpec: duplicate published ports provided: ${key}`);
    published.add(key);
    const own = reserved.find((one) => one.port === port.publishedPort && one.protocol === port.protocol);
    if (own) {
      throw invalidArgument(
        `port ${key} is used by the cluster itself (${own.use}); publishing this port would disconnect nodes; ` +
          "publish another port",
      );
    }
  }
}

/**
 * Checks ports against other services.
 * @throws StatusError (INVALID_ARGUMENT) that names the other service
 */
export function checkPortConflicts(serviceId: string, endpoint: EndpointSpec | undefined, read: StoreReader): void {
  const conflict = findPortConflict(read, serviceId, endpoint?.ports ?? []);
  if (!conflict) return;
  const { service, port } = conflict;
  const as = port.publishMode === PublishMode.HOST ? " as a host-published port" : "";
  throw invalidArgument(
    `port '${port.publishedPort}' is already in use by service '${service.spec?.annotations?.name}' (${service.id})${as}`,
  );
}

/**
 * Refuses to publish the port of sshd in ingress mode, because such a port is taken over on every node, and nobody could log in any more.
 * @param known the service's present specification, whose ports are not checked again
 * @throws StatusError (INVALID_ARGUMENT) that says how many nodes are concerned
 */
export function checkRemoteLogin(
  { annotations, endpoint }: ServiceSpec,
  known: ServiceSpec | undefined,
  read: StoreReader,
): void {
  if (parseSwitch(annotations?.labels[SSH_PORT_TAKEN_LABEL] ?? "no") !== false) return;
  const isIngressTcp = (port: PortConfig) => port.protocol === Protocol.TCP && port.publishMode === PublishMode.INGRESS;
  const before = new Set((known?.endpoint?.ports ?? []).filter(isIngressTcp).map(portKey));
  const added = (endpoint?.ports ?? []).filter((port) => isIngressTcp(port) && !before.has(portKey(port)));
  if (added.length === 0) return;
  const ssh = read
    .all("node")
    .flatMap(({ description }) => description?.engine?.labels[SSH_PORTS_LABEL]?.split(",") ?? []);
  const listening = new Set(ssh.map(Number));
  const taken = added.find(({ publishedPort }) => listening.has(publishedPort))?.publishedPort;
  if (taken === undefined) return;
  const nodes = ssh.filter((port) => Number(port) === taken).length;
  throw invalidArgument(
    `port ${taken} is used by sshd on ${nodes === 1 ? "a node" : `${nodes} nodes`}; ` +
      `publish another port, or add the service label ${SSH_PORT_TAKEN_LABEL}=yes to take the port from sshd`,
  );
}

function portText({ publishedPort, protocol }: PortConfig): string {
  return `${publishedPort}/${Protocol[protocol]?.toLowerCase()}`;
}
