/** Names the secrets and variables that `tsctl up` changes. */
import { isArchiveSecret } from "../../model/stacks/project-files.js";
import { readWorkload } from "../../model/workload.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import type { StackService } from "../../rollout/stack.js";
import type { ObservedValues } from "../../stacks/checkout/observe-values.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { ALLOW_REPLACED } from "./flags.js";

const UNCHECKED =
  "cannot check whether your local secrets and variables are outdated, because the leader runs Docker; " +
  "your values may overwrite newer values that somebody else has deployed";

export function showChangedValues({ terminal, flags }: Invocation, values: ObservedValues, plan: StackPlan): void {
  const secrets = changedSecrets(plan);
  const changes = secrets.length > 0 || plan.services.some(({ action }) => action === "update");
  if (values.isUnchecked && changes && !new FlagReader(flags).isSet(ALLOW_REPLACED))
    printWarnings(terminal, [UNCHECKED]);
  if (flags.quiet) return;
  const fields = plan.services.flatMap(({ changes }) => changes.map(({ field }) => field));
  const variables = [...values.changedVariables, ...fields.flatMap((field) => /^env (.*)/s.exec(field)?.[1] ?? [])];
  for (const [kind, names] of Object.entries({ secrets, variables })) {
    if (names.length === 0) continue;
    terminal.writeError(`${kind} that change: ${visible([...new Set(names)].sort().join(", "))}\n`);
  }
}

/** A secret that returns to an earlier content is not created again. */
function changedSecrets({ payloads, services }: StackPlan): readonly string[] {
  const uses = (spec: StackService["spec"] | undefined, name: string): boolean =>
    readWorkload(spec?.task).settings.secrets.some(({ secretName }) => secretName === name);
  return payloads.flatMap(({ kind, name, fileName, action, earlier }) => {
    if (kind !== "secret" || isArchiveSecret({ kind, name })) return [];
    const isGained = services.some(({ live, wanted }) => live && uses(wanted.spec, fileName) && !uses(live.spec, name));
    return isGained || (action === "create" && earlier.length > 0) ? fileName : [];
  });
}
