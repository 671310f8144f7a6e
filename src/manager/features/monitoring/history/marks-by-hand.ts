/** Marks the restrictions that an update outside of a deployment sets, so that the next deployment keeps them. */
import { markedByHand } from "../../../../model/updates/set-by-hand.js";
import type { AdmissionStep } from "../../../control/hooks.js";
import { isOwnChoice } from "../../../control/own-choice.js";
import { mayBeginAccessDefault } from "../../../derived-defaults.js";
import { releasesOf, stackOf } from "./release-records.js";

export const MARKS_BY_HAND: AdmissionStep = {
  paths: ["update"],
  apply(service, write, tx) {
    const stack = stackOf(service);
    if (stack === undefined || write.takesOverRoutes || write.isFromFile || !isOwnChoice(write, tx)) return service;
    const spec = markedByHand(write.stored!.spec!, service.spec!);
    // Without releases, only other clients deploy the stack, whose deployments may look like any other update.
    const isMarked = spec !== service.spec && releasesOf(tx, stack).length > 0 && mayBeginAccessDefault(tx);
    return isMarked ? { ...service, spec } : service;
  },
};
