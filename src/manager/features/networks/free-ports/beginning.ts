/** Decides which write lets a service's ports in host mode get free numbers. The module is pure. */
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import type { PortConfig } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { isLanNetwork } from "../../../../model/network/lan-networks.js";
import { predefinedNetwork } from "../../../../model/network/node-local-networks.js";
import { ACCESS_DEFAULTS_LEVEL } from "../../../../model/nodes/levels.js";
import { isUnnumbered } from "../../../../model/ports/free-ports.js";
import { serviceNetworks } from "../../../../model/service-spec.js";
import { isSameEndpoint, isSameTask } from "../../../../model/task-meaning.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import { levelOf } from "../../../cluster-level.js";
import type { ServiceWrite } from "../../../control/hooks.js";
import { isOwnChoice } from "../../../control/own-choice.js";
import { FREE_PORT_SERVICES } from "../../../free-ports.js";

/** Returns the ports for which nodes have to choose a number. On `bridge` the engine does, and `host` and a LAN have no published ports. */
export function portsToChoose(spec: ServiceSpec | undefined, read: StoreReader): readonly PortConfig[] {
  const ports = spec?.endpoint?.ports.filter(isUnnumbered) ?? [];
  if (ports.length === 0) return ports;
  const isOfEngine = serviceNetworks(spec).some(({ target }) => {
    const network = read.get("network", target) ?? read.find("network", "name", nameKey(target))[0];
    return predefinedNetwork(network) !== undefined || (isLanNetwork(network?.spec) && !network?.spec?.internal);
  });
  return isOfEngine ? [] : ports;
}

/** Returns the ports that a write opens by this. Only one that replaces all tasks does, so that the tasks of a service are alike. */
export function beginningFreePorts(write: ServiceWrite, read: StoreReader): readonly PortConfig[] {
  const { spec, stored, serviceId } = write;
  const ports = portsToChoose(spec, read);
  if (ports.length === 0 || levelOf(read) < ACCESS_DEFAULTS_LEVEL || FREE_PORT_SERVICES.get(read, serviceId)) return [];
  if (!stored) return ports;
  const keepsTasks = isSameTask(spec.task, stored.spec?.task) && isSameEndpoint(spec.endpoint, stored.spec?.endpoint);
  return keepsTasks || !isOwnChoice(write, read) ? [] : ports;
}
