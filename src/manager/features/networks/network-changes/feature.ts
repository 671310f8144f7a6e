/**
 * Makes existing networks attachable, and renames those that a deployment replaces. The copies of a network in its tasks
 * stay as they are, so no node is told anything. Only the leader decides whether a container may attach, and Docker's
 * leaders read the network itself too.
 */

import type { Network } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NetworkChangesService } from "../../../../api/generated/tswarm/v1/network_changes.js";
import { isDockerNode } from "../../../../model/labels/node-labels.js";
import { stackOf } from "../../../../model/labels/stack-labels.js";
import { canBeAttachable } from "../../../../model/network/attachable.js";
import { RENAME_ADVICE, retired } from "../../../../model/network/replaced-networks.js";
import { failedPrecondition, invalidArgument } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { hostnameOf, serviceName } from "../../../calls/names.js";
import { existing } from "../../../calls/refusals.js";
import { unaryService } from "../../../calls/unary-service.js";
import type { Feature, FeatureContext } from "../../../feature.js";
import { isOver } from "../../../task-rules/task-life.js";

export const NETWORK_CHANGES: Feature = {
  rpcs: [{ definition: NetworkChangesService, callers: "users", onLeader: (_, context) => networkChanges(context) }],
};

function networkChanges(context: FeatureContext) {
  return unaryService(NetworkChangesService, context, {
    async makeAttachable({ networkIds }, cause) {
      await context.store.update((tx) => {
        for (const id of networkIds) {
          const network = existing(tx, "network", id);
          const spec = network.spec!;
          if (!canBeAttachable(spec)) {
            throw invalidArgument(
              `network ${spec.annotations?.name} cannot be attachable: containers can join only overlay networks other than the ingress network`,
            );
          }
          if (!spec.attachable) tx.update("network", { ...network, spec: { ...spec, attachable: true } });
        }
      }, cause);
      return {};
    },
    async retire({ networkIds }, cause) {
      await context.store.update((tx) => {
        for (const id of networkIds) {
          const network = existing(tx, "network", id);
          const obstacle = replacementObstacle(tx, network);
          if (obstacle) {
            throw failedPrecondition(
              `network ${network.spec?.annotations?.name} cannot be replaced, because ${obstacle}`,
            );
          }
          tx.update("network", retired(network));
        }
      }, cause);
      return {};
    },
  });
}

function replacementObstacle(read: StoreReader, network: Network): string | undefined {
  const stack = stackOf(network);
  if (stack === undefined || !canBeAttachable(network.spec!)) return "it is no overlay network of a stack";
  // Docker's engine refuses a second network with the name of one that it has.
  const node = read.all("node").find(({ description }) => isDockerNode(description));
  if (node) return `node ${hostnameOf(node)} runs Docker; ${RENAME_ADVICE}`;
  const service = read.find("service", "network", network.id).find((one) => stackOf(one) !== stack);
  if (service)
    return `service ${serviceName(service)} of another stack uses it; take that service off the network first`;
  const task = read.find("task", "network", network.id).find((one) => one.serviceId === "" && !isOver(one));
  const host = task && read.get("node", task.nodeId);
  return host && `a container on node ${hostnameOf(host)} uses it, and would stay behind; stop that container first`;
}
