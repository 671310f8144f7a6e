/** The files of a Compose project in the mounts of its services. The manager checks the label, and agents unpack them. */
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { PROJECT_FILE } from "../../../../model/docker/docker-limits.js";
import { internalLabel } from "../../../../model/labels/label.js";
import {
  FILE_EDITS_LABEL,
  hasProjectFiles,
  PROJECT_FILES_LABEL,
  projectFilesProblem,
} from "../../../../model/stacks/project-files.js";
import { containerOf } from "../../../../model/workload.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import { CHOSEN, type ServiceWrite } from "../../../control/hooks.js";
import type { Feature } from "../../../feature.js";

export const PROJECT_FILES: Feature = {
  labels: [internalLabel(PROJECT_FILES_LABEL, "container"), internalLabel(FILE_EDITS_LABEL, "container")],
  use: {
    byService: ({ spec }) => hasProjectFiles(containerOf(spec?.task)) && PROJECT_FILE,
  },
  admission: [{ paths: CHOSEN, verify: refuseNewProblem }],
};

function refuseNewProblem({ spec, stored }: ServiceWrite): void {
  const problem = problemOf(spec);
  if (problem !== undefined && problem !== problemOf(stored?.spec)) throw invalidArgument(problem);
}

function problemOf(spec: ServiceSpec | undefined): string | undefined {
  const container = containerOf(spec?.task);
  return container && projectFilesProblem(container);
}
