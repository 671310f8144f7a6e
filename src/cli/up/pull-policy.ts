/** The stage of `tsctl up` that chooses images by `pull_policy`, --pull and earlier pulls, and checks logins. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { mapConcurrently } from "../../async/map-concurrently.js";
import { nodeConstraint } from "../../model/constraint.js";
import type { RecordEdits } from "../../model/stacks/stack-record.js";
import type { Connection } from "../../operations/connection.js";
import { findByNames } from "../../operations/image/short-names.js";
import { listTasks } from "../../operations/objects.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import { withContainer, withTask } from "../../stacks/compose/meaning/changes.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { imageOf } from "../../stacks/deploy/built-names.js";
import { type PullStep, planPull } from "../../stacks/project/pull-plan.js";
import { type ImageUse, imageUses, type PullRecord, readPulls, withPullChanges } from "../../stacks/project/pulls.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { readResolve } from "../stack/load.js";
import { oneOf } from "../values/amount.js";
import { checkPull, findImages, type ImageQuery, SERVICES_AT_ONCE } from "./find-images.js";

export interface ProjectPulls {
  readonly stack: Stack;
  /** Records what the deployment has used and looked up. Until it has succeeded, the next `up` tries the same images. */
  readonly edits: RecordEdits;
}

/** @throws UsageError */
export function readPull(flags: FlagReader): "always" | "missing" | "never" | undefined {
  return flags.value("--pull", oneOf("always", "missing", "never"));
}

/** Changes nothing in the cluster. @param takeoverNode the id of the node whose containers are taken over @throws ClientError */
export async function withPulls(
  invocation: Invocation,
  connection: Connection,
  given: Stack,
  live: readonly Service[],
  takeoverNode: string | undefined,
): Promise<ProjectPulls> {
  const { terminal } = invocation;
  const flags = new FlagReader(invocation.flags);
  // In a takeover, the names of builds stand for the containers' images.
  const stack = takeoverNode ? { ...given, builders: [] } : given;
  const deployed = live.filter((one) => stack.services.some((service) => nameOf(service) === nameOf(one)));
  const [kept, records, rejected] = await Promise.all([
    findByNames(connection, stack.services.map(imageOf)),
    readPulls(connection, stack.name),
    rejectedServices(connection, deployed),
  ]);
  const pull = takeoverNode ? "missing" : readPull(flags);
  const resolve = takeoverNode ? "never" : readResolve(flags);
  const facts = { pull, resolve, keepsImages: flags.isSet("--keep-images"), nowMs: terminal.now() } as const;
  const steps = imageUses(stack, live, kept).map((use) => {
    const [record, isRejected] = [records[nameOf(use.service)], rejected.has(use.present?.id ?? "")];
    return { use, record, isRejected, ...planPull(stack, use, { ...facts, record, isRejected }) };
  });
  const queries = steps.flatMap(({ use, find, change, isRejected }): ImageQuery[] => {
    if (find !== "newest" && find !== "login") return [];
    const settled = find === "login" && resolve !== "always" ? (change?.pulled ?? use.running) : undefined;
    const image = settled?.image ?? use.text;
    const hasStarted = use.running !== undefined && !isRejected && pull !== "always";
    return [{ use: withoutNode(use, takeoverNode), image, needsDigest: find === "newest", hasStarted }];
  });
  const isDryRun = flags.isSet("--dry-run");
  const logins = await findImages(invocation, connection, queries, !isDryRun && !stack.obstacles?.length);
  const isOnlyShown = isDryRun && terminal.input.isTerminal;
  if (isOnlyShown) for (const text of logins.obstacles) terminal.writeError(`would ask: ${visible(text)}\n`);
  const obstacles = isOnlyShown ? [] : [...logins.obstacles];
  const warnings = steps.flatMap(({ warning }) => warning ?? []);
  const changed = new Map<string, StackService>();
  const remembered = new Map<string, (record: PullRecord) => PullRecord>();
  await mapConcurrently(steps, SERVICES_AT_ONCE, async ({ use, record, find, change }) => {
    const { service, text, running } = use;
    const { found, problem, auth } = logins.answers.find((one) => one.use.service.name === service.name) ?? {};
    const failure = `service ${service.name}: cannot look up ${text}; ${problem}`;
    if (find === "newest" && !found && logins.obstacles.length === 0) {
      if (pull === "always") obstacles.push(failure);
      else if (running)
        warnings.push(
          `${failure}; the service ${change?.pulled ? "gets the image that was pulled last time instead" : "keeps its image"}`,
        );
    }
    const onNodes = find === "nodes" ? await findOnNodes(invocation, connection, use, obstacles) : undefined;
    // An image that was resolved while checking the login is passed on, which saves a second look-up.
    const ofRegistry =
      found && (find === "newest" ? ({ resolve: "always", pulled: found } as const) : !running && { pulled: found });
    const withLogin = auth ? withContainer(service, { pullOptions: { registryAuth: auth } }) : service;
    changed.set(service.name, { ...withLogin, ...change, ...onNodes, ...ofRegistry });
    // The interval of `pull_policy` starts again with each successful look-up.
    const isLookedUp =
      !running || record?.lookedUpMs === undefined || (find === "newest" ? found : !record.next && change);
    const lookedUpMs = service.refreshMs !== undefined && isLookedUp ? facts.nowMs : undefined;
    if (record?.next || lookedUpMs !== undefined)
      remembered.set(nameOf(service), () => ({ lookedUpMs: lookedUpMs ?? record?.lookedUpMs }));
  });
  printWarnings(terminal, warnings);
  const services = stack.services.map((one) => changed.get(one.name) ?? one);
  return {
    stack: { ...stack, services, obstacles: [...(stack.obstacles ?? []), ...obstacles] },
    edits: { afterSuccess: (record) => withPullChanges(record, remembered) },
  };
}

/** Returns the ids of the services whose tasks have been rejected, and have never started. */
async function rejectedServices(connection: Connection, deployed: readonly Service[]): Promise<ReadonlySet<string>> {
  const tasks = deployed.length > 0 ? await listTasks(connection, { serviceIds: deployed.map(({ id }) => id) }) : [];
  const rejected = [...Map.groupBy(tasks, ({ serviceId }) => serviceId)].filter(([, own]) => {
    const states = own.map(({ status }) => status?.state ?? TaskState.NEW).filter((one) => one >= TaskState.RUNNING);
    return states.length > 0 && states.every((state) => state === TaskState.REJECTED);
  });
  return new Set(rejected.map(([id]) => id));
}

/** Drops a takeover's constraint, so that the logins are checked for all nodes that a later `up` may use. */
function withoutNode(use: ImageUse, nodeId: string | undefined): ImageUse {
  const { placement } = use.service.spec.task!;
  if (!nodeId || !placement) return use;
  const constraints = placement.constraints.filter((one) => one !== nodeConstraint(nodeId));
  return { ...use, service: withTask(use.service, { placement: { ...placement, constraints } }) };
}

/** Implements --pull never for a new image. @param obstacles gets the reason if a node would have to pull it */
async function findOnNodes(
  invocation: Invocation,
  connection: Connection,
  use: ImageUse,
  obstacles: string[],
): Promise<PullStep["change"]> {
  const check = (image: string) => checkPull(invocation, connection, use, { image, platforms: [] }, true);
  const image = (await check(use.text))?.heldAs || use.text;
  const lacking = (await check(image))?.lacking;
  const subject = `service ${use.service.name}: --pull never`;
  if (!lacking) obstacles.push(`${subject} needs full access, and a leader that runs tswarm instead of Docker`);
  else if (lacking.length > 0)
    obstacles.push(
      `${subject} cannot work, because ${use.text} is missing on ${shortList(lacking)}; leave the flag out`,
    );
  return image.includes("@") ? { resolve: "always", pulled: { image, platforms: [] } } : undefined;
}
