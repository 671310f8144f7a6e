/**
 * Makes existing networks attachable. The copies of a network in its tasks stay as they are, so no node is told
 * anything. Only the leader decides whether a container may attach, and Docker's leaders read the network
 * itself too.
 */
import { NetworkChangesService } from "../../../../api/generated/tswarm/v1/network_changes.js";
import { canBeAttachable } from "../../../../model/network/attachable.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import { existing } from "../../../calls/refusals.js";
import { unaryService } from "../../../calls/unary-service.js";
import type { Feature, FeatureContext } from "../../../feature.js";

export const ATTACHABLE_NETWORKS: Feature = {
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
  });
}
