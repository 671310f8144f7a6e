/**
 * After a restore of the state or a forced new cluster, what a surviving node has that is newer is not undone until a
 * person decides. See docs/design/recovery.md.
 */
import { RecoveriesService } from "../../../../api/generated/tswarm/v1/recovery.js";
import { internalLabel } from "../../../../model/labels/label.js";
import { SENT_WHILE_HELD_LABEL, SERVICE_DIGEST_LABEL } from "../../../../model/service-digest.js";
import { serviceName } from "../../../calls/names.js";
import { unaryService } from "../../../calls/unary-service.js";
import type { Feature, FeatureContext } from "../../../feature.js";
import { ControlLoop } from "../../../loop/control-loop.js";
import { isHeld, recoveryOf } from "../../../recovery-holds.js";
import { beginRecovery } from "./begin.js";
import { deploysAgain } from "./decisions.js";
import { RECOVERY_AMENDMENT } from "./service-digest.js";
import { decide, giveUp, refuseNewerCopies } from "./settle.js";
import { SurvivorCalls } from "./survivor-calls.js";

export const RECOVERY: Feature = {
  labels: [internalLabel(SERVICE_DIGEST_LABEL, "service"), internalLabel(SENT_WHILE_HELD_LABEL, "service")],
  use: {
    capability: "recovery-holds",
    // An older leader would replace the held tasks, and start services on outdated copies.
    byCluster: (read) =>
      (recoveryOf(read)?.services ?? []).slice(0, 1).map(({ name }) => ({
        what: `the hold of service ${name} since a recovery`,
        underDocker: `service ${name} is held since a recovery`,
        remedy: 'settle what "tsctl why" lists',
      })),
  },
  amendment: RECOVERY_AMENDMENT,
  tasks: { ownsTasks: isHeld },
  afterRestore: (tx, { nodeId = "", isRehearsal }) => {
    if (!isRehearsal) beginRecovery(tx, { id: nodeId, hasSurvived: false });
  },
  afterForcedStart: (tx, id) => beginRecovery(tx, { id, hasSurvived: true }),
  admission: [
    {
      paths: ["create", "update", "rollback-to"],
      apply(service, { stored }, tx) {
        // The nodes may have a service of this name that was removed and created again, and so has another id.
        const held = recoveryOf(tx)?.services.filter(({ name }) => name === serviceName(service)) ?? [];
        const isDecided = held.some((one) =>
          stored && one.id === service.id ? deploysAgain(one, stored, service, tx) : one.isBeingDeployed,
        );
        if (!stored || isDecided) decide(tx, [serviceName(service)]);
        return service;
      },
    },
  ],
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

function recoveries(context: FeatureContext) {
  const { store } = context;
  return unaryService(RecoveriesService, context, {
    getRecovery: async () => ({ recovery: store.view(recoveryOf) }),
    async endHolds({ names, writtenNames }, cause) {
      await store.update((tx) => {
        refuseNewerCopies(tx, [...names, ...writtenNames]);
        decide(tx, names, writtenNames);
      }, cause);
      return {};
    },
  });
}
