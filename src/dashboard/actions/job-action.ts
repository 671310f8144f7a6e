/** Starts a run of a scheduled job, as `tsctl job run --detach` does. */
import { SchedulesService } from "../../api/generated/tswarm/v1/schedules.js";
import { tsctl } from "../../model/text/shell-quote.js";
import { findJob } from "../../operations/jobs/calls.js";
import { serviceName } from "../../operations/objects.js";
import type { Action } from "../protocol.js";
import { type ActionContext, basisOf, type PreparedAction } from "./prepared-action.js";

/** What becomes of a run that is under way, by the job's overlap setting. */
const OVERLAPS: Readonly<Record<string, string>> = {
  skip: "a new run cannot start until that run has ended",
  replace: "the new run stops it",
  allow: "the new run starts beside it",
};

export async function prepareJobRun(
  { connection }: ActionContext,
  action: Extract<Action, { readonly kind: "run-job" }>,
): Promise<PreparedAction> {
  const { service, status } = await findJob(connection, action.serviceId);
  const name = serviceName(service);
  const active = status.active.map(({ number }) => number);
  return {
    basis: basisOf(action, service.spec, active),
    plan: async () => ({
      title: `Start a run of ${name}`,
      changes: [],
      effects: [
        `the job ${name} runs once, now`,
        status.isPaused ? "its schedule stays paused" : "its schedule stays as it is",
      ],
      warnings: active.slice(0, 1).map((number) => `run ${number} is under way, and ${OVERLAPS[status.overlap]}`),
      command: tsctl("job run", name),
    }),
    async apply() {
      await connection.call(SchedulesService.startRun, { serviceId: service.id });
      return [];
    },
  };
}
