/**
 * After a restore of the state or a forced new cluster, what a surviving node has that is newer is not undone until a
 * person decides. See docs/design/backups.md.
 */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { HeldDeployment, RecoveriesService } from "../../../../api/generated/tswarm/v1/recovery.js";
import { WhenHeld } from "../../../../api/generated/tswarm/v1/service_images.js";
import { holdText } from "../../../../model/held-services.js";
import { internalLabel } from "../../../../model/labels/label.js";
import { SENT_WHILE_HELD_LABEL, SERVICE_DIGEST_LABEL } from "../../../../model/service-digest.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { Transaction } from "../../../../store/transaction.js";
import { serviceName } from "../../../calls/names.js";
import { unaryService } from "../../../calls/unary-service.js";
import type { ServiceWrite } from "../../../control/hooks.js";
import type { Feature, FeatureContext } from "../../../feature.js";
import { ControlLoop } from "../../../loop/control-loop.js";
import { isHeld, recoveryOf } from "../../../recovery-holds.js";
import { beginRecovery } from "./begin.js";
import { decidesHold, refuseOldFiles, refuseOldValues } from "./decisions.js";
import { RECOVERY_AMENDMENT } from "./service-digest.js";
import { decide, giveUp, refuseNewerCopies } from "./settle.js";
import { SurvivorCalls } from "./survivor-calls.js";

export const RECOVERY: Feature = {
  labels: [internalLabel(SERVICE_DIGEST_LABEL, "service"), internalLabel(SENT_WHILE_HELD_LABEL, "service")],
  use: {
    // A Docker leader would replace the held tasks, and start services on outdated copies.
    byCluster: (read) =>
      (recoveryOf(read)?.services ?? []).slice(0, 1).map(({ name }) => `service ${name} is held since a recovery`),
  },
  amendment: RECOVERY_AMENDMENT,
  tasks: { ownsTasks: isHeld },
  afterRestore: (tx, { nodeId = "", isRehearsal }) => {
    if (!isRehearsal) beginRecovery(tx, { id: nodeId, hasSurvived: false });
  },
  afterForcedStart: (tx, id) => beginRecovery(tx, { id, hasSurvived: true }),
  admission: [{ paths: ["create", "update", "rollback-to"], apply: admit }],
  // A deployment is refused before its first write, and not at the service that has the old value.
  reviewDryRun({ before, read, writes, attempt }) {
    for (const { serviceId, stored, spec } of writes) {
      if (stored) attempt(read.get("service", serviceId) ?? stored, () => refuseOldValues(stored, { spec }, before));
    }
    return [];
  },
  removeService: (tx, service) => giveUp(tx, service),
  leader: ({ store, caller, log }) => new ControlLoop(store, store.clock, [new SurvivorCalls(store, caller)], log),
  rpcs: [
    {
      definition: RecoveriesService,
      callers: "users",
      reads: ["getRecovery"],
      onLeader: (_, context) => recoveries(context),
    },
  ],
};

/** Ends a hold in the transaction of the write that decides about it, so the recovered specification never applies. */
function admit(service: Service, { stored, whenHeld = WhenHeld.STORE }: ServiceWrite, tx: Transaction): Service {
  const name = serviceName(service);
  if (!stored || decidesHold(stored, service, whenHeld, tx)) decide(tx, [name]);
  if (whenHeld === WhenHeld.STORE) return service;
  refuseNewerCopies(tx, [name]);
  const held = recoveryOf(tx)?.services.find((one) => one.name === name);
  if (held) throw failedPrecondition(holdText(held, "the update was refused"));
  return service;
}

function recoveries(context: FeatureContext) {
  const { store } = context;
  return unaryService(RecoveriesService, context, {
    getRecovery: async () => ({ recovery: store.view(recoveryOf) }),
    async endHolds({ names, deployment = HeldDeployment.create() }, cause) {
      await store.update((tx) => {
        refuseNewerCopies(tx, [...names, ...deployment.writtenNames, ...deployment.keptNames]);
        refuseOldFiles(tx, deployment);
        decide(tx, names);
      }, cause);
      return {};
    },
  });
}
