/** Stores the restarts that daemons announce, and removes what an interrupted `tsctl upgrade` has left. See docs/design/node-failures.md. */
import { RestartsService } from "../../../../api/generated/tswarm/v1/restarts.js";
import { BY_DAEMON, isBeingDowngraded, withAnnouncement, withOwnPeriod } from "../../../../model/nodes/restarts.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import type { Store } from "../../../../store/store.js";
import { existing } from "../../../calls/refusals.js";
import { unaryService } from "../../../calls/unary-service.js";
import type { Feature, FeatureContext } from "../../../feature.js";
import { AnnouncementExpiry } from "./announcement-expiry.js";

const INSTANCE = /^[\w-]{1,64}$/;

export const RESTARTS: Feature = {
  leader: ({ store }) => ({ adopt: () => restorePeriod(store), reconcilers: [new AnnouncementExpiry(store)] }),
  rpcs: [{ definition: RestartsService, callers: "nodes", onLeader: (_, context) => announcements(context) }],
};

function announcements(context: FeatureContext) {
  return unaryService(RestartsService, context, {
    async announce({ instance }, _, call) {
      const { nodeId } = context.identity.identify(call);
      if (!INSTANCE.test(instance))
        throw invalidArgument(
          "invalid argument: the restart announcement has no valid ID of a tswarmd process; please report that as a bug in tswarm",
        );
      await context.store.update((tx) => {
        const node = existing(tx, "node", nodeId);
        if (isBeingDowngraded(node)) return;
        tx.update("node", { ...node, spec: withAnnouncement(node.spec, BY_DAEMON + instance) });
      });
      return {};
    },
  });
}

/** This leader knows announcements, so the longer heartbeat period for Docker's leader is no longer needed. */
async function restorePeriod(store: Store): Promise<void> {
  await store.update((tx) => {
    const [cluster] = tx.all("cluster");
    const spec = withOwnPeriod(cluster?.spec);
    if (cluster && spec) tx.update("cluster", { ...cluster, spec });
  });
}
