/** Environment variables that take their values from secrets. The manager checks them, and the agents fill them in. */
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { SECRET_VARIABLE } from "../../../../model/docker/docker-limits.js";
import {
  hasSecretVariables,
  SECRET_ENV_LABELS,
  secretNamed,
  secretVariablesOf,
  valueProblem,
  variableProblem,
} from "../../../../model/secrets/secret-variables.js";
import { readWorkload } from "../../../../model/workload.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { CHOSEN, type ServiceWrite } from "../../../control/hooks.js";
import type { Feature } from "../../../feature.js";

export const SECRET_VARIABLES: Feature = {
  labels: SECRET_ENV_LABELS,
  use: {
    byService: ({ spec }) => hasSecretVariables(spec?.task) && SECRET_VARIABLE,
  },
  admission: [{ paths: CHOSEN, verify: refuseNewProblems }],
};

function refuseNewProblems({ spec, stored }: ServiceWrite, read: StoreReader): void {
  const known = problemsOf(stored?.spec, read);
  const problem = problemsOf(spec, read).find((one) => !known.includes(one));
  if (problem !== undefined) throw invalidArgument(problem);
}

function problemsOf(spec: ServiceSpec | undefined, read: StoreReader): readonly string[] {
  const task = spec?.task;
  return Object.entries(secretVariablesOf(task)).flatMap(([name, source]) => {
    const problem = variableProblem(name, source, task);
    if (problem !== undefined) return problem;
    const { secretId, secretName } = secretNamed(source, readWorkload(task).settings.secrets)!;
    const secret = read.get("secret", secretId)?.spec;
    // Only the node knows what a template results in.
    return (secret && !secret.templating && valueProblem(name, secretName, secret.data)) || [];
  });
}
