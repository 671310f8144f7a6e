/** Remembers which defaults a project has, also after `tsctl down`. */
import type { Config, Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { attempt } from "../../../async/attempt.js";
import {
  FIRST_DEFAULTS,
  hasNewDefaults,
  NEW_DEFAULTS,
  type ProjectDefaults,
  RECORDED_DEFAULTS_LABEL,
} from "../../../model/stacks/project-defaults.js";
import { VARIABLE_NAMES_LABEL } from "../../../model/stacks/project-volumes.js";
import type { Connection } from "../../../operations/connection.js";
import { ClientError } from "../../../operations/failure.js";
import { labelIn, pathsIn, writeLabel } from "../paths-record.js";

/**
 * @param config the project's record of paths
 * @param deployed the stack's services
 * @returns undefined for a project that has never been deployed
 */
export function recordedDefaults(
  config: Config | undefined,
  deployed: readonly Service[],
): ProjectDefaults | undefined {
  const text = labelIn(config, RECORDED_DEFAULTS_LABEL);
  if (text !== undefined) return text === FIRST_DEFAULTS ? FIRST_DEFAULTS : NEW_DEFAULTS;
  if (deployed.some(({ spec }) => hasNewDefaults(spec))) return NEW_DEFAULTS;
  // A record of 0.6.0 has no defaults. The config alone shows no deployment, since `pull` creates it too.
  const hasPaths = attempt(() => pathsIn(config).paths.length > 0, ClientError) ?? true;
  const wasDeployed = deployed.length > 0 || hasPaths || labelIn(config, VARIABLE_NAMES_LABEL) !== undefined;
  return wasDeployed ? FIRST_DEFAULTS : undefined;
}

/** @throws ClientError */
export function recordDefaults(connection: Connection, stack: string, defaults: ProjectDefaults): Promise<void> {
  return writeLabel(connection, stack, RECORDED_DEFAULTS_LABEL, () => defaults);
}
