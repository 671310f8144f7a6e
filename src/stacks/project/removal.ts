/** Saves what the next `tsctl up` has to know of a stack, before its services are removed. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { attempt } from "../../async/attempt.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { volumeName } from "../../model/stacks/project-volumes.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { listPins } from "../../operations/volumes/pins.js";
import { findPathsConfig, pathsIn, writePaths } from "./paths-record.js";
import { rememberMounts } from "./replica-record.js";
import { rememberVariableNames } from "./variable-names.js";

/** @throws ClientError */
export async function beforeRemoval(
  connection: Connection,
  stack: string,
  deployed: readonly Service[],
): Promise<void> {
  if (!deployed.some(({ spec }) => hasComposeMeaning(spec?.annotations?.labels))) return;
  await rememberVariableNames(connection, stack, deployed);
  await rememberMounts(connection, stack, deployed);
  const [config, { pins }] = await Promise.all([findPathsConfig(connection, stack), listPins(connection)]);
  // A damaged config is for the next `up` to report.
  const recorded = attempt(() => pathsIn(config), ClientError);
  if (!recorded) return;
  const used = pins.flatMap(({ name, hasData }) => (hasData ? name : []));
  const paths = recorded.paths.map((path) =>
    used.includes(volumeName(stack, path.name)) ? { ...path, isUnused: undefined } : path,
  );
  await writePaths(connection, stack, config, { ...recorded, paths });
}
