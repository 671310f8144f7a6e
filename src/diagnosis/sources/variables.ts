/** Adds to a snapshot the names of the variables that the cluster keeps for projects. */
import { ProjectVariablesService, type VariableList } from "../../api/generated/tswarm/v1/project_variables.js";
import { unlessFailed } from "../../operations/failure.js";
import { LEADER_TIMEOUT_MS, POLLED, type Source, whole } from "./source.js";

export const VARIABLES: Source<readonly VariableList[]> = {
  ask: async ({ connection, timeoutMs = LEADER_TIMEOUT_MS }) =>
    (await unlessFailed(connection.call(ProjectVariablesService.listVariables, { project: "" }, timeoutMs)))?.projects,
  forViewer: whole,
  // Watchers do not see these records.
  ...POLLED,
};
