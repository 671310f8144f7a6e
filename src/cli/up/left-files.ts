/** Warns when a command has ended tasks of a project that had files in a VOLUME without a mount. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { tsctl } from "../../model/text/shell-quote.js";
import { hasChosenMount } from "../../model/volumes/image-volumes.js";
import type { Connection } from "../../operations/connection.js";
import { unlessFailed } from "../../operations/failure.js";
import { listNodes, listServices, listTasks, serviceName } from "../../operations/objects.js";
import { findFilledCopies } from "../../operations/volumes/filled-copies.js";
import { ASK_TIMEOUT_MS } from "../../operations/volumes/left-data-warnings.js";

/**
 * Notes the tasks that run. A server may write its files only when it is stopped, so the nodes are asked afterwards.
 * No failure stops the command, because `tsctl why` reports the same.
 * @returns a function that gives the warnings for those of the tasks that have ended since
 */
export async function watchLeftFiles(
  connection: Connection,
  services: readonly (Service | undefined)[],
): Promise<() => Promise<readonly string[]>> {
  const serviceIds = services.flatMap((one) => (hasComposeMeaning(one?.spec?.annotations?.labels) ? one!.id : []));
  const tasks = serviceIds.length > 0 ? await unlessFailed(listTasks(connection, { serviceIds })) : [];
  const running = (tasks ?? []).filter(({ status }) => status?.state === TaskState.RUNNING);
  const ask = async () => {
    const nodes = (await listNodes(connection)).filter(({ id }) => running.some(({ nodeId }) => nodeId === id));
    return findFilledCopies(connection, nodes, ASK_TIMEOUT_MS);
  };
  return async () => {
    const { kept = [] } = (running.length > 0 && (await unlessFailed(ask()))) || {};
    const left = kept.filter(({ taskId }) => running.some(({ id }) => id === taskId));
    const now = (left.length > 0 && (await unlessFailed(listServices(connection)))) || [];
    return left.map(({ name, service, target, node }) => {
      const fact = `service ${service} had files in ${target}, a VOLUME of its image; its next task starts without them`;
      const kept = `${fact}; the node ${node} keeps the files for a week`;
      if (hasChosenMount(now.find((one) => serviceName(one) === service)?.spec, target))
        return `${kept}, in the volume ${name}`;
      return `${kept}; to see how to bring them back while the service runs, run "${tsctl("why", service)}"`;
    });
  };
}
