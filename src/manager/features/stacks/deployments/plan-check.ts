/** Validates the structure of a submitted plan. The services are validated later, as each is written. */
import type { DeploymentPlan, SubmitDeploymentRequest } from "../../../../api/generated/tswarm/v1/deployments.js";
import { StackRecord } from "../../../../api/generated/tswarm/v1/stack_records.js";
import { STACK_LABEL, STACK_NAME } from "../../../../model/labels/stack-labels.js";
import { MAX_RECORD_BYTES } from "../../../../model/stacks/record-config.js";
import { invalidArgument } from "../../../../rpc/status-error.js";

const ID = /^[a-zA-Z0-9-]{1,64}$/;

/** @throws StatusError (INVALID_ARGUMENT) */
export function checkPlan({ id, plan }: SubmitDeploymentRequest): DeploymentPlan {
  const check = (isValid: boolean, what: string): void => {
    if (!isValid) throw invalidArgument(`invalid deployment: ${what}`);
  };
  check(ID.test(id), "its id must have 1 to 64 letters, digits and hyphens");
  check(STACK_NAME.test(plan?.stack ?? ""), "the name of its stack must have 1 to 63 letters, digits, - and _");
  const { stack, services, removals, handovers, verifyMs, timeoutMs = 1 } = plan!;
  check(verifyMs >= 0 && timeoutMs > 0, "its times must be positive");
  check(new Set(services.map(({ key }) => key)).size === services.length, "two services have the same key");
  for (const { name, before, spec } of services) {
    const { annotations } = spec ?? before?.spec ?? {};
    const isOwn = annotations?.name === name && annotations.labels[STACK_LABEL] === stack;
    check(isOwn && (!before || !!before.spec), `${name} is not a service of the stack ${stack}`);
  }
  const { record, deployedVariables } = plan!;
  check((deployedVariables?.project ?? stack) === stack, "its variables are those of another stack");
  const fits = (one: StackRecord | undefined): boolean =>
    !one || StackRecord.encode(one).finish().length <= MAX_RECORD_BYTES;
  check(
    [record?.begun, record?.succeeded, record?.undone].every(fits),
    `the record of its stack would be larger than ${MAX_RECORD_BYTES / 1024} KiB`,
  );
  const leaving = [...removals, ...handovers.map(({ predecessor }) => predecessor)];
  check(
    leaving.every((one) => one?.spec),
    "a service to remove has no specification",
  );
  return plan!;
}
