/** The stored variables of projects. */
import { StoredVariables } from "../../../../api/generated/tswarm/v1/project_variables.js";
import { Records } from "../../../resource-records.js";

/** Managers keep the kinds that begin with `tswarm.deployment` from watchers. */
export const VARIABLES_KIND = "tswarm.deployment-variables";

export const VARIABLES = new Records<StoredVariables>(
  VARIABLES_KIND,
  "tswarm.v1.StoredVariables",
  StoredVariables,
  ({ project }) => project,
);
