/**
 * After a restore of the state or a forced new cluster, what a surviving node has that is newer is not undone until a
 * person decides. See docs/design/recovery.md.
 */
import { isDeepStrictEqual } from "node:util";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { RecoveriesService } from "../../../../api/generated/tswarm/v1/recovery.js";
import { internalLabel } from "../../../../model/labels/label.js";
import { SENT_WHILE_HELD_LABEL, SERVICE_DIGEST_LABEL } from "../../../../model/service-digest.js";
import { withoutStop } from "../../../../model/stacks/user-stop.js";
import { serviceName } from "../../../calls/names.js";
import { unaryService } from "../../../calls/unary-service.js";
import type { Feature, FeatureContext } from "../../../feature.js";
import { ControlLoop } from "../../../loop/control-loop.js";
import { isHeld, recoveryOf } from "../../../recovery-holds.js";
import { beginRecovery } from "./begin.js";
import { RECOVERY_AMENDMENT } from "./service-digest.js";
import { decide, refuseNewerCopies } from "./settle.js";
import { SurvivorCalls } from "./survivor-calls.js";

export const RECOVERY: Feature = {
  labels: [internalLabel(SERVICE_DIGEST_LABEL, "service"), internalLabel(SENT_WHILE_HELD_LABEL, "service")],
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
        if (recoveryOf(tx) && isDecision(stored?.spec, service.spec)) decide(tx, [serviceName(service)]);
        return service;
      },
    },
  ],
  removeService: (tx, service) => decide(tx, [serviceName(service)]),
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

/** Scaling, stopping, starting and restarting say nothing about which specification is the right one. */
function isDecision(before: ServiceSpec | undefined, after: ServiceSpec | undefined): boolean {
  const essence = (spec: ServiceSpec | undefined) => {
    const started = spec && withoutStop(spec);
    return started && { ...started, mode: started.mode?.$case, task: { ...started.task, forceUpdate: 0 } };
  };
  return !isDeepStrictEqual(essence(before), essence(after));
}

function recoveries(context: FeatureContext) {
  const { store } = context;
  return unaryService(RecoveriesService, context, {
    getRecovery: async () => ({ recovery: store.view(recoveryOf) }),
    async endHolds({ names, writtenNames }, cause) {
      await store.update((tx) => {
        refuseNewerCopies(tx, [...names, ...writtenNames]);
        decide(tx, names);
      }, cause);
      return {};
    },
  });
}
