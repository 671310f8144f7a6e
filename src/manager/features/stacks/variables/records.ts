/** The stored variables of projects. */
import {
  type NoteDeployedVariablesRequest,
  StoredVariables,
} from "../../../../api/generated/tswarm/v1/project_variables.js";
import { MAX_PROJECT_BYTES } from "../../../../model/stacks/variable-names.js";
import type { StoreReader } from "../../../../store/tables.js";
import { Records, type RecordWriter } from "../../../resource-records.js";
import { afterDeployment } from "./changes.js";

/** Managers keep the kinds that begin with `tswarm.deployment` from watchers. */
export const VARIABLES_KIND = "tswarm.deployment-variables";

export const VARIABLES = new Records<StoredVariables>(
  VARIABLES_KIND,
  "tswarm.v1.StoredVariables",
  StoredVariables,
  ({ project }) => project,
);

export function variablesVersion(read: StoreReader, project: string): number {
  return VARIABLES.get(read, project)?.version ?? 0;
}

/** Ends the wait of the changes that a full `up` has deployed. @returns false if the names of the images do not fit */
export function noteDeployed(tx: RecordWriter, deployed: NoteDeployedVariablesRequest): boolean {
  const stored = VARIABLES.get(tx, deployed.project);
  if (!stored) return true;
  const after = afterDeployment(stored, deployed);
  if (after.entries.length > 0) return VARIABLES.put(tx, after, 2 * MAX_PROJECT_BYTES);
  VARIABLES.remove(tx, deployed.project);
  return true;
}
