/** Begins the default that keeps a database's new port from strangers, and refuses the port where it would not hold. */
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  type PortConfig,
  PortConfig_PublishMode as PublishMode,
} from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { OpenDatabasePort } from "../../../../api/generated/tswarm/v1/database_ports.js";
import { ALLOW_FROM_LABEL } from "../../../../model/network/allow-lists.js";
import { portsText } from "../../../../model/network/listed-ports.js";
import { nodeLocalDriver } from "../../../../model/network/node-local-networks.js";
import {
  databasePorts,
  newDatabasePorts,
  PRIVATE_CLIENTS,
  privateKeysIn,
  privatePorts,
} from "../../../../model/network/private-ports.js";
import { continuedPorts, portKey } from "../../../../model/ports/publish-label.js";
import { serviceNetworks } from "../../../../model/service-spec.js";
import { isSameEndpoint } from "../../../../model/task-meaning.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { hostnameOf, serviceName } from "../../../calls/names.js";
import type { AdmissionStep, DryRun, ServiceWrite } from "../../../control/hooks.js";
import { isTakenOver } from "../../../control/own-choice.js";
import { mayBeginAccessDefault } from "../../../derived-defaults.js";
import type { FeatureUse, ReturningHost } from "../../../docker-guards/feature-use.js";
import { PRIVATE_PORTS, privateKeysOf, servicesWithPrivatePorts } from "../../../private-ports.js";
import { addExtension } from "../../../resource-records.js";
import { isNodeLost } from "../../../task-rules/task-life.js";
import { hasDatabaseImage } from "../../images/cluster-images/records.js";
import { beginningFreePorts } from "../free-ports/beginning.js";
import { lacksLists } from "./assignments.js";

export const DATABASE_PORTS: AdmissionStep = {
  paths: ["create", "update", "dry-run", "rollback", "rollback-to"],
  verify: checkEnforced,
  apply(service, write, tx, record) {
    const ports = beginningPorts(write, tx);
    if (ports.length === 0) return service;
    const { id } = service;
    addExtension(tx, PRIVATE_PORTS.kind);
    PRIVATE_PORTS.put(tx, { serviceId: id, keys: [...new Set([...privateKeysOf(tx, id), ...ports.map(portKey)])] });
    const name = serviceName(service);
    const message = `service ${name}: ${admitsText(ports)}`;
    record({ type: "service", id, action: "restrict", attributes: { name }, message, serviceId: id });
    return service;
  },
};

export function noteDatabasePorts({ writes, read, ...run }: DryRun): readonly string[] {
  return (run.isRollback ? [] : writes).flatMap((write) => {
    const ports = beginningPorts(write, read);
    if (ports.length === 0) return [];
    return `service ${write.spec.annotations?.name}: ${admitsText(ports)}, because the service is a database; to choose the clients yourself, list their addresses in the label ${ALLOW_FROM_LABEL}`;
  });
}

export function openDatabasePorts(read: StoreReader): readonly OpenDatabasePort[] {
  return read.all("service").flatMap(({ id: serviceId, spec }) => {
    const keys = databasePorts(spec, hasDatabaseImage(read, spec)).map(portKey);
    return keys.filter((key) => !privateKeysOf(read, serviceId).includes(key)).map((key) => ({ serviceId, key }));
  });
}

/** Returns the ports that the default closes once a write is stored. */
export function portsKeptPrivate(write: ServiceWrite, read: StoreReader): readonly PortConfig[] {
  return privatePorts(write.spec, [
    ...privateKeysOf(read, write.serviceId),
    ...beginningPorts(write, read).map(portKey),
  ]);
}

/** Lists the reasons why no manager may be Docker's. */
export function* privatePortUses(read: StoreReader): Iterable<string> {
  for (const service of servicesWithPrivatePorts(read)) {
    const ports = privatePorts(service.spec, privateKeysOf(read, service.id));
    if (ports.length > 0)
      yield `service ${serviceName(service)} keeps ${portsText(ports)} private: Docker allows all addresses`;
  }
}

export function* privatePortsOnReturn({
  worker,
  services = [],
  servicesElsewhere,
  tasks = [],
}: ReturningHost): ReturnType<NonNullable<FeatureUse["onReturn"]>> {
  for (const service of services) {
    const ports = privatePorts(service.spec, privateKeysIn(service, tasks));
    const subject = `service ${serviceName(service)}`;
    const inMesh = ports.filter(({ publishMode }) => publishMode === PublishMode.INGRESS);
    if (ports.length > 0 && !(worker && servicesElsewhere.includes(service))) {
      const text = `${admitsText(ports)}, and Docker allows all addresses; stop publishing ${ports.length === 1 ? "the port" : "the ports"} first`;
      yield { subject, text, isRefusal: true };
    } else if (inMesh.length > 0) {
      const text = `under Docker, this node will not accept connections on ${portsText(inMesh)}, which only ${PRIVATE_CLIENTS} may call`;
      yield { subject, text, isRefusal: false };
    }
  }
}

function admitsText(ports: readonly PortConfig[]): string {
  return `${portsText(ports)} ${ports.length === 1 ? "admits" : "admit"} only ${PRIVATE_CLIENTS}`;
}

/** A port that gets its first free number has been closed so far, so it counts as new. */
function beginningPorts(write: ServiceWrite, read: StoreReader): readonly PortConfig[] {
  const changed = changedPorts(write, read);
  const free = new Set(beginningFreePorts(write, read));
  if (free.size === 0 || !mayBeginAccessDefault(read) || isTakenOver(write, read)) return changed;
  const opened = databasePorts(write.spec, hasDatabaseImage(read, write.spec)).filter((port) => free.has(port));
  return [...new Set([...changed, ...opened])];
}

function changedPorts(write: ServiceWrite, read: StoreReader): readonly PortConfig[] {
  const { spec, stored } = write;
  if (isRollback(write)) return returningPorts(write, read);
  const ports = newDatabasePorts(spec, stored?.spec, hasDatabaseImage(read, spec));
  if (ports.length === 0 || isUndo(write) || !mayBeginAccessDefault(read)) return [];
  return isTakenOver(write, read) ? [] : ports;
}

/** Lists the ports of a rollback that take the place of private ones. A port that was open and is not replaced stays open. */
function returningPorts(
  { spec, stored, serviceId, privateKeys = [] }: ServiceWrite,
  read: StoreReader,
): readonly PortConfig[] {
  const own = privateKeysOf(read, serviceId);
  const continued = continuedPorts(stored?.spec?.endpoint?.ports ?? [], spec.endpoint?.ports ?? []);
  return databasePorts(spec, hasDatabaseImage(read, spec)).filter((port) => {
    const present = continued(port);
    if (own.includes(portKey(port))) return false;
    return present ? own.includes(portKey(present)) : privateKeys.includes(portKey(port));
  });
}

function isRollback({ emptyVolumes }: ServiceWrite): boolean {
  return emptyVolumes !== undefined;
}

function isUndo({ spec, restoredSpec }: ServiceWrite): boolean {
  return restoredSpec !== undefined && isSameEndpoint(restoredSpec.endpoint, spec.endpoint);
}

/** @throws StatusError (FAILED_PRECONDITION) */
function checkEnforced(write: ServiceWrite, read: StoreReader): void {
  const { spec, stored } = write;
  const beginning = beginningPorts(write, read);
  const ports = portsKeptPrivate(write, read);
  if (ports.length === 0 || isUndo(write) || (isRollback(write) && beginning.length === 0)) return;
  const rule = `${portsText(ports)} of a database must admit only ${PRIVATE_CLIENTS}`;
  const known = beginning.length > 0 ? [] : localNetworks(stored?.spec, read);
  const network = localNetworks(spec, read).find((name) => !known.includes(name));
  if (network !== undefined) {
    throw failedPrecondition(
      `${rule}, which cannot be enforced on network ${network}; use overlay networks only, or publish no port`,
    );
  }
  const node = beginning.length > 0 && read.all("node").find((one) => lacksLists(one) && !isNodeLost(one));
  if (node) {
    throw failedPrecondition(
      `${rule}, which node ${hostnameOf(node)} cannot enforce without nf_tables; publish the port on one address, as in 127.0.0.1:5432:5432`,
    );
  }
}

function localNetworks(spec: ServiceSpec | undefined, read: StoreReader): readonly string[] {
  return serviceNetworks(spec).flatMap(({ target }) => {
    const network = read.get("network", target);
    return nodeLocalDriver(network) ? (network?.spec?.annotations?.name ?? target) : [];
  });
}
