/** Looks for the project's containers of `docker compose`, and offers to take them over. It changes nothing. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { cleanPath } from "../../model/volumes/volume-directories.js";
import type { Connection } from "../../operations/connection.js";
import { chooseByName, findByNames } from "../../operations/image/short-names.js";
import { listNodes } from "../../operations/objects.js";
import type { Stack } from "../../rollout/stack.js";
import type { FolderOnNode } from "../../stacks/project/plan.js";
import { type FoundProject, planTakeover, type TakeoverPlan } from "../../stacks/takeover/plan.js";
import { readRecord, type StoredRecord } from "../../stacks/takeover/record.js";
import { afterTakeover } from "../../stacks/takeover/services.js";
import { findContainers, withBoundPaths } from "../../stacks/takeover/steps.js";
import { CommandError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";

export interface Takeover {
  /** The stack with the images and anonymous volumes of the containers, also those of an earlier takeover. */
  readonly stack: Stack;
  /** Undefined when there is nothing to take over. */
  readonly plan?: TakeoverPlan;
  readonly stored: StoredRecord | undefined;
  /** What the nodes have answered, if they were asked. */
  readonly found?: readonly FoundProject[];
}

/** @param live the stack's services @throws ClientError */
export async function findTakeover(
  { flags, terminal }: Invocation,
  connection: Connection,
  stack: Stack,
  live: readonly Service[],
): Promise<Takeover> {
  const stored = await readRecord(connection, stack.name);
  const record = stored?.record;
  const begunOn = record?.isDone ? undefined : record?.nodeId;
  const isDeployed = live.length > 0;
  // A constraint to a removed node would keep a service down even where its image has been loaded.
  const hasNode = record && (await listNodes(connection)).some(({ id }) => id === record.nodeId);
  const kept = flags.resolveImage === "always" || !hasNode ? [] : live;
  const without = { stored, stack: record ? afterTakeover(stack, record, kept) : stack };
  if (isDeployed && !begunOn && !flags.takeOver) return without;
  const { found: answers, problems } = await findContainers(connection, stack.name, begunOn);
  const found = await Promise.all(answers.map((one) => withBoundPaths(connection, stack, one)));
  const images = found.flatMap(({ containers }) => containers.map(({ image }) => image));
  const ofCluster = await findByNames(connection, images);
  const pushed = images.filter((image) => chooseByName(image, ofCluster).found);
  const plan = planTakeover(stack, { found, record, isDeployed, pushed });
  if (plan) return { stored, plan, found, stack: plan.stack };
  if (begunOn && problems.length > 0)
    throw new CommandError(`nothing was changed: the takeover from docker compose cannot go on; ${problems[0]}`);
  if (flags.takeOver && !record) {
    const reason = problems[0] ?? 'compare the project\'s name with "docker compose ls", or leave out --take-over';
    throw new CommandError(`nothing was changed: found no container of the project ${stack.name}; ${reason}`);
  }
  if (!record && problems.length > 0)
    printWarnings(terminal, [
      `cannot check every node for docker compose containers of project ${stack.name}; ${problems[0]}; this does not prevent the deployment; if such containers are running, stop them, or the project will run twice`,
    ]);
  return { ...without, found };
}

/** Says where a project still runs under Compose, for commands that find no stack. @throws ClientError */
export async function runningUnderCompose(connection: Connection, project: string): Promise<string | undefined> {
  const { found } = await findContainers(connection, project);
  const node = found.find(({ containers }) => containers.some(({ isRunning }) => isRunning))?.node;
  return (
    node &&
    `${project} runs under docker compose on node ${node}; use docker compose there, or take the project over with "tsctl up"`
  );
}

export function folderOnNode({ plan }: Takeover): FolderOnNode | undefined {
  if (!plan) return undefined;
  const sourceOf = (service: string, target: string) =>
    plan.containers
      .find((one) => one.service === service)
      ?.mounts.find((one) => one.source.startsWith("/") && cleanPath(one.target) === cleanPath(target))?.source;
  const mounted = new Map(plan.surroundings?.mounted.map((one) => [one.source, one]));
  return { nodeId: plan.nodeId, directory: plan.directory, sourceOf, mounted };
}
