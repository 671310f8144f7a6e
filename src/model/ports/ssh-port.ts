/** Reads the label with which a service takes the port of sshd on purpose. The module is pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { SSH_PORTS_LABEL } from "../labels/node-labels.js";

export const SSH_PORT_TAKEN_LABEL = "tswarm.takes-ssh-port";

/** Reads that label. Earlier releases took any value for yes, so the usual spellings remain. */
export function parseSwitch(text: string): boolean | undefined {
  return /^(?:yes|true|on|1)$/i.test(text) || (/^(?:no|false|off|0)$/i.test(text) ? false : undefined);
}

/** Returns the ports of a node's sshd that a service may take, such as "22/tcp". */
export function takenSshPorts(spec: ServiceSpec | undefined, { description }: Node): readonly string[] {
  if (parseSwitch(spec?.annotations?.labels[SSH_PORT_TAKEN_LABEL] ?? "no") === false) return [];
  return description?.engine?.labels[SSH_PORTS_LABEL]?.split(",").map((port) => `${port}/tcp`) ?? [];
}
