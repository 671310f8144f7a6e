/** Reads the variables that the cluster keeps for projects. Under Docker's leader there are none. */
import {
  type NoteDeployedVariablesRequest,
  ProjectVariablesService,
  type ReadVariablesRequest,
  type ReadVariablesResponse,
  type VariableList,
} from "../api/generated/tswarm/v1/project_variables.js";
import type { Connection } from "./connection.js";
import { unlessStatus } from "./connection.js";
import { Status } from "./rpc-status.js";

/** Lists names, authors and times. @param project empty for all @throws ClientError */
export async function listVariables(connection: Connection, project = ""): Promise<readonly VariableList[]> {
  return (
    (await unlessStatus(Status.UNIMPLEMENTED, connection.call(ProjectVariablesService.listVariables, { project })))
      ?.projects ?? []
  );
}

/** Reads values, which the history records. @throws ClientError */
export async function readStoredVariables(
  connection: Connection,
  project: string,
  which: Partial<Omit<ReadVariablesRequest, "project">> = {},
): Promise<ReadVariablesResponse> {
  const request = { project, names: [], onlyOfImages: false, ...which };
  const response = await unlessStatus(
    Status.UNIMPLEMENTED,
    connection.call(ProjectVariablesService.readVariables, request),
  );
  return response ?? { values: {}, version: 0 };
}

/** Marks the variables as deployed, for a full `up` that the leader has not carried out itself. @throws ClientError */
export async function noteDeployedVariables(
  connection: Connection,
  request: NoteDeployedVariablesRequest,
): Promise<void> {
  await unlessStatus(Status.UNIMPLEMENTED, connection.call(ProjectVariablesService.noteDeployedVariables, request));
}
