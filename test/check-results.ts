/** Results of route checks for tables. */
import { CheckOutcome, CheckResult } from "../src/api/generated/tswarm/v1/route_checks.js";
import { resultsLabel } from "../src/model/ingress/check-results.js";
import { CHECK_RESULTS_LABEL } from "../src/model/labels/task-label.js";

export const UNASKED: CheckResult = CheckResult.fromPartial({ port: 8000, url: "https://a.test/" });
/** That of a new task whose predecessor has passed. */
export const REQUIRED: CheckResult = { ...UNASKED, isRequired: true, goodStatus: 200 };
export const PASSING: CheckResult = { ...REQUIRED, outcome: CheckOutcome.CHECK_PASSED, status: 200, hasPassed: true };
export const BROKEN_AT_START: CheckResult = { ...REQUIRED, outcome: CheckOutcome.CHECK_BAD_STATUS, status: 500 };
export const BROKEN_LATER: CheckResult = { ...BROKEN_AT_START, hasPassed: true };

export function withResult(result: CheckResult): { readonly labels: Record<string, string> } {
  return { labels: { [CHECK_RESULTS_LABEL]: resultsLabel([result])! } };
}
