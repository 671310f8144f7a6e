/** Runs pre-start steps, such as schema migrations, once before the tasks of a service's new version start. */

import { harmful } from "../../../../model/docker/docker-limits.js";
import { PRE_START_LABEL, PRE_START_LABELS, preStartLabel, stepsOf } from "../../../../model/hooks/pre-start.js";
import { CHOSEN } from "../../../control/hooks.js";
import type { Feature } from "../../../feature.js";
import { deferUntilStepsRan, pendingRun, saveRun } from "./pending-runs.js";
import { checkSteps } from "./step-checks.js";
import { removeSteps, StepRunner } from "./step-runner.js";
import { isHeldBack, taskSource } from "./task-source.js";

const STEPS = harmful("manager", `the label ${PRE_START_LABEL}`, "Docker's managers skip the steps");

export const PRE_START: Feature = {
  labels: PRE_START_LABELS,
  use: {
    byService: ({ spec }) => stepsOf(spec).length > 0 && STEPS,
    isChanged: ({ spec, before, isRollback }) => !isRollback && preStartLabel(spec) !== preStartLabel(before),
  },
  admission: [
    { paths: CHOSEN, check: checkSteps },
    {
      paths: ["create", "update"],
      apply(service, { stored, context, emptyVolumes }, tx) {
        // The rollback of a stack creates a removed service again. Its steps have passed in that release.
        const isRestored = !stored && emptyVolumes !== undefined;
        return isRestored ? service : deferUntilStepsRan(tx, service, stored, context.store.clock.now());
      },
    },
    {
      paths: ["rollback-to"],
      // As every rollback, this one skips the steps, unless the revision never passed them.
      apply(service, { revisionVersion: specVersion }, tx) {
        const run = specVersion && pendingRun(tx, { ...service, specVersion });
        if (run) saveRun(tx, service, { version: service.specVersion!.index, passed: run.passed });
        return service;
      },
    },
  ],
  removeService: removeSteps,
  tasks: { isHeldBack, taskSource },
  leader: ({ store, random, features }) => ({ reconcilers: [new StepRunner(store, random, features)] }),
};
