/** Brings a stack's record up to date before its services are removed. */
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { DeployedCheckout } from "../../api/generated/tswarm/v1/checkout.js";
import type { RecordedPath } from "../../api/generated/tswarm/v1/stack_records.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { volumeName } from "../../model/stacks/project-volumes.js";
import { recordIn } from "../../model/stacks/record-config.js";
import { withDeployedVolumes, withEachPath } from "../../model/stacks/stack-record.js";
import type { Connection } from "../../operations/connection.js";
import { changeStackRecord, findRecordConfig } from "../../operations/stack-record.js";
import { listPins } from "../../operations/volumes/pins.js";
import { knownVariables } from "../checkout/observe-variables.js";

/** @throws ClientError */
export async function beforeRemoval(
  connection: Connection,
  stack: string,
  deployed: readonly Service[],
): Promise<void> {
  if (deployed.length === 0) return;
  const config = await findRecordConfig(connection, stack);
  const stored = recordIn(config);
  // A damaged record is for the next deployment to report.
  if (!stored) return;
  if (!deployed.some(({ spec }) => hasComposeMeaning(spec?.annotations?.labels))) {
    // As under Docker, nothing is left of a stack of `stack deploy`, unless its record says where a project's data is.
    const locatesData = Boolean(stored.paths?.paths.length) || Object.keys(stored.replicaVolumes).length > 0;
    if (config && !locatesData) await connection.call(ControlService.removeConfig, { configId: config.id });
    return;
  }
  const { pins } = await listPins(connection);
  const used = pins.flatMap(({ name, hasData }) => (hasData ? name : []));
  const markedAsUsed = (path: RecordedPath): RecordedPath =>
    used.includes(volumeName(stack, path.name)) ? { ...path, isUnused: undefined } : path;
  await changeStackRecord(connection, stack, (record) => {
    const variableNames = knownVariables(record.checkout, deployed);
    const checkout = DeployedCheckout.fromPartial({ ...record.checkout, variableNames });
    return withEachPath(withDeployedVolumes({ ...record, checkout }, deployed), markedAsUsed);
  });
}
