/** Converts the progress of a rollout's services to and from the message that the leader sends to a client. */
import type { DeployedService } from "../api/generated/tswarm/v1/deployments.js";
import type { RolloutServiceState } from "./steps.js";

export function deployedService({ name, progress, waitsFor }: RolloutServiceState): DeployedService {
  if (!progress) return { name, progress, waitsFor };
  const { slots, warning: _, surplus: __, ...counts } = progress;
  const { reason = "", isAdvice = false } = slots.find((slot) => slot.reason !== "") ?? {};
  return { name, waitsFor, progress: { ...counts, reason, isAdvice } };
}

export function serviceState({ name, progress, waitsFor }: DeployedService): RolloutServiceState {
  if (!progress) return { name, progress, waitsFor };
  const { reason, isAdvice = false } = progress;
  const slots = [{ key: "", slot: 0, nodeId: "", state: undefined, reason, isAdvice }];
  return { name, waitsFor, progress: { ...progress, wanted: progress.wanted, slots } };
}
