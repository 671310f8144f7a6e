/**
 * Protects a project from a `tsctl up` of an earlier release, which leaves out the settings that it does not know. The
 * leader keeps what it can, and refuses the rest in the dry run, which every `up` makes before its first change.
 */
import { stackOf } from "../../../../model/labels/stack-labels.js";
import { hasComposeMeaning } from "../../../../model/stacks/compose-meaning.js";
import { PATHS_CONFIG_SUFFIX, pathsConfigName } from "../../../../model/stacks/project-volumes.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { DryRun } from "../../../control/hooks.js";
import type { Feature } from "../../../feature.js";
import { withKeptRecord } from "./kept-record.js";
import { lostSettings } from "./lost-settings.js";

export const EARLIER_CLIENTS: Feature = {
  configLabels: (name, asked, before) => (name.endsWith(PATHS_CONFIG_SUFFIX) ? withKeptRecord(asked, before) : asked),
  reviewDryRun(run) {
    if (run.projectFormat === undefined && !run.isRollback) refuseLosses(run);
    return [];
  },
};

function refuseLosses({ writes, before, read, attempt }: DryRun): void {
  const given = new Set<string>();
  for (const { serviceId, spec, stored } of writes) {
    const stack = stackOf({ spec });
    const service = read.get("service", serviceId);
    if (!stack || !service || !hasComposeMeaning(spec.annotations?.labels)) continue;
    const name = pathsConfigName(stack);
    const record = before.all("config").find((one) => one.spec?.annotations?.name === name);
    const reason = lostSettings(spec, stored?.spec, record?.spec?.annotations?.labels ?? {});
    // What concerns the whole project is said once.
    if (reason === undefined || given.has(reason)) continue;
    given.add(reason);
    attempt(service, () => {
      throw failedPrecondition(reason);
    });
  }
}
