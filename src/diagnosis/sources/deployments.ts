/** Adds to a snapshot the deployments and releases of stacks. */
import {
  DeploymentFailure,
  DeploymentsService,
  type ListDeploymentsResponse_Entry as Entry,
  type ListDeploymentsResponse,
} from "../../api/generated/tswarm/v1/deployments.js";
import { HIDDEN } from "../../model/secrets/hidden-values.js";
import { unlessFailed } from "../../operations/failure.js";
import { IN_USE_MS, LEADER_TIMEOUT_MS, type Source, UNUSED_MS } from "./source.js";

export const DEPLOYMENTS: Source<ListDeploymentsResponse> = {
  ask: ({ connection, timeoutMs = LEADER_TIMEOUT_MS }) =>
    unlessFailed(connection.call(DeploymentsService.list, { stack: "" }, timeoutMs)),
  forViewer: ({ entries, stacks }) => ({
    entries: entries.map(viewerEntry),
    stacks: stacks.map((one) =>
      one.wayBack?.refusal ? { ...one, wayBack: { ...one.wayBack, refusal: HIDDEN } } : one,
    ),
  }),
  gap: ({ deployments }, target) =>
    target?.kind === "stack" &&
    !deployments && {
      source: "deployments",
      reason: "the leader has not reported on deployments, or your client certificate may not list them",
    },
  // Watches do not show the records, and a deployment may write a thousand services.
  outdatedBy: (last) => (last?.stacks.length ? [] : ["service"]),
  intervalMs: (last) => (last?.stacks.length ? IN_USE_MS : UNUSED_MS),
};

/** An error may quote the values of a specification that is gone, so they cannot be picked out. */
function viewerEntry({ deployment, services }: Entry): Entry {
  const { failure, undoFailure } = deployment!;
  return {
    deployment: {
      ...deployment!,
      failure: failure && DeploymentFailure.fromPartial({ service: failure.service }),
      undoFailure: undoFailure && HIDDEN,
      undoNotes: [],
    },
    services: services.map((one) => ({
      ...one,
      progress: one.progress && { ...one.progress, reason: "", step: one.progress.step && HIDDEN },
    })),
  };
}
