/** Lists the stages of `tsctl up`, in their order. */

import type { Stack } from "../../rollout/stack.js";
import { skippedStepsWarnings } from "../../stacks/project/defaults/shared-code.js";
import { FlagReader } from "../flag-reader.js";
import { printWarnings } from "../render/warnings.js";
import { showAbsentSecrets } from "./absent-secrets.js";
import { planAttachableNetworks } from "./attachable.js";
import { planProjectFolder } from "./folder.js";
import { placeHostServices } from "./host-services.js";
import { replaceTasksWithoutFiles } from "./missing-files.js";
import { keepExisting } from "./no-recreate.js";
import { keepOnOneNode } from "./one-node.js";
import { planOverlaps } from "./overlaps.js";
import { withPullOrBuild } from "./pull-or-build.js";
import { withPulls } from "./pull-policy.js";
import { planReplicaVolumes } from "./replica-volumes.js";
import { withScales } from "./scale.js";
import { withScaledToZero } from "./selection.js";
import type { SelectionFacts, Stage, StageResult } from "./stage.js";
import { showOtherSources } from "./stored-variables.js";
import { checkTakeover, offerTakeover } from "./takeover-stages.js";

/** These see all services of the files, so that a service is planned alike whether or not others are deployed with it. */
export const PROJECT_STAGES: readonly Stage[] = [
  planProjectFolder,
  planReplicaVolumes,
  // The mounts are final from here on.
  planAttachableNetworks,
  keepOnOneNode,
  placeHostServices,
  // So are the constraints.
  planOverlaps,
  checkTakeover,
];

/** These see the services that the command deploys. */
export const SELECTION_STAGES: readonly Stage<SelectionFacts>[] = [
  scaleServices,
  keepExisting,
  choosePullOrBuild,
  choosePulls,
  replaceTasksWithoutFiles,
  explainChoices,
  offerTakeover,
];

function scaleServices(stack: Stack, { given, live }: SelectionFacts): StageResult {
  return { stack: withScaledToZero(given, withScales(stack, new FlagReader(given.flags)), live) };
}

async function choosePullOrBuild(given: Stack, facts: SelectionFacts): Promise<StageResult> {
  const { invocation, connection, live, takeover } = facts;
  const { stack, show } = await withPullOrBuild(invocation, connection, given, live.services, takeover);
  return { stack, explain: show };
}

async function choosePulls(given: Stack, facts: SelectionFacts): Promise<StageResult> {
  const { invocation, connection, live, takeover, isOneOff } = facts;
  const { stack, edits } = await withPulls(invocation, connection, given, live.services, takeover.plan?.nodeId);
  // What was pulled for the service of `run` is left for the next `up`.
  return { stack, edits: isOneOff ? undefined : edits };
}

/** Names the values that do not come from where the user may expect, and the pre-start steps that are left out. */
function explainChoices(stack: Stack, facts: SelectionFacts): StageResult {
  const { given, stored, usedNames, whole, deployed, isOneOff } = facts;
  return {
    stack,
    explain(planned) {
      showOtherSources(given, stored, usedNames);
      showAbsentSecrets(given, planned);
    },
    explainPlan(plan) {
      if (isOneOff || given.flags.dryRun) return;
      printWarnings(given.terminal, skippedStepsWarnings(plan, whole.services, deployed));
    },
  };
}
