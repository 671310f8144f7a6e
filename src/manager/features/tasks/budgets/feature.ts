/** The feature of budgets, which are like Kubernetes' PodDisruptionBudget: it checks the labels and takes overrides. */
import { BudgetsService } from "../../../../api/generated/tswarm/v1/budgets.js";
import { BUDGET_LABEL, GROUP_LABEL, hasBudget, MEMBER_LABELS } from "../../../../model/budgets/budget-labels.js";
import { harmful } from "../../../../model/docker/docker-limits.js";
import { isJob } from "../../../../model/service-spec.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import { unaryService } from "../../../calls/unary-service.js";
import { CHOSEN, type ServiceWrite } from "../../../control/hooks.js";
import type { Feature } from "../../../feature.js";
import { overrideBudget } from "./override.js";

const LABELS = `the label ${BUDGET_LABEL} or ${GROUP_LABEL}`;
const BUDGET = harmful("manager", LABELS, "Docker's managers may stop all of the protected tasks at once");

export const BUDGETS: Feature = {
  labels: MEMBER_LABELS,
  use: { byService: ({ spec }) => hasBudget(spec) && BUDGET },
  admission: [{ paths: CHOSEN, check: refuseJobs }],
  rpcs: [
    {
      definition: BudgetsService,
      callers: "users",
      purpose: "ignoring a budget",
      onLeader: (_, context) =>
        unaryService(BudgetsService, context, {
          async override(request, cause) {
            await overrideBudget(context, request, cause);
            return {};
          },
        }),
    },
  ],
};

/** @throws StatusError (INVALID_ARGUMENT) */
function refuseJobs({ spec, stored }: ServiceWrite): void {
  if (isJob(spec) && hasBudget(spec) && !hasBudget(stored?.spec)) {
    throw invalidArgument(
      `a job cannot have ${LABELS}; these labels are for services that keep running; remove them from the job`,
    );
  }
}
