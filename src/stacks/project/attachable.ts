/**
 * Decides which networks of a project are attachable. Under Compose all are, and a service with Docker's socket, such
 * as JupyterHub, relies on that when it starts containers of its own. The module is pure.
 */
import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NetworkSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { canBeAttachable } from "../../model/network/attachable.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { Stack } from "../../rollout/stack.js";
import { mountsSocket } from "./one-node.js";

export interface AttachablePlan {
  readonly stack: Stack;
  /** The service with the socket. */
  readonly holder: string | undefined;
  /** The existing networks that become attachable only because of the socket. */
  readonly changed: readonly string[];
}

/**
 * A network whose file does not say `attachable` stays attachable once it is, also when the socket is gone.
 * @param changesExisting false if the leader runs Docker, which cannot change a network
 */
export function planAttachable(stack: Stack, live: readonly Network[], changesExisting = true): AttachablePlan {
  const holder = stack.services.find(({ spec }) => mountsSocket(spec))?.name;
  const changed: string[] = [];
  const networks = stack.networks.map((spec): NetworkSpec => {
    const name = nameOf({ spec });
    if (spec.attachable || stack.closedNetworks?.includes(name) || !canBeAttachable(spec)) return spec;
    const present = live.find((one) => nameOf(one) === name)?.spec;
    if (present?.attachable) return { ...spec, attachable: true };
    if (holder === undefined || (present && !(changesExisting && canBeAttachable(present)))) return spec;
    if (present) changed.push(name);
    return { ...spec, attachable: true };
  });
  return { stack: { ...stack, networks }, holder, changed };
}
