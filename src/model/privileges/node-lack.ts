/** Says which of a container's privileges and devices one node cannot give it. The module is pure. */
import type { ContainerSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { NodeDescription } from "../../api/generated/docker/swarmkit/v1/types.js";
import { PRIVILEGE_PLUGIN } from "../labels/spec-labels.js";
import { hasDevice, neededDevices } from "./host-devices.js";
import { readHostPrivileges, wantedPrivileges } from "./host-privileges.js";

export interface NodeLack {
  /** It follows the node's name: "does not have the device /dev/ttyUSB0". */
  readonly fact: string;
  /** What to do on that node. */
  readonly remedy: string;
}

export function lackOfNode(
  container: ContainerSpec | undefined,
  description: NodeDescription | undefined,
): NodeLack | undefined {
  if (!container || !description?.engine) return undefined;
  const { plugins } = description.engine;
  const wanted = wantedPrivileges(readHostPrivileges(container.labels));
  const refused = wanted.filter((one) => !plugins.some(({ type, name }) => type === PRIVILEGE_PLUGIN && name === one));
  if (refused.length > 0)
    return {
      fact: `does not allow ${refused.join(" and ")}`,
      remedy: `start its tswarmd with --allow ${wanted.join(",")}`,
    };
  const device = neededDevices(container).find((path) => !hasDevice(description, path));
  return device ? { fact: `does not have the device ${device}`, remedy: "connect the device there" } : undefined;
}
