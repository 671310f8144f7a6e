/** Words the plan of `tsctl node retire --restore`, and what is left to do after it. The module is pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { humanDuration, timestampMs } from "../../api/time.js";
import { retireCommand } from "../../model/nodes/node-ties.js";
import { EMPTY_VOLUMES_FLAG } from "../../model/stacks/releases.js";
import { quote } from "../../model/text/shell-quote.js";
import { tasksAtOnce } from "../../model/volumes/volume-use.js";
import { nodeName, serviceName } from "../../operations/objects.js";
import { DetailedError } from "../failure.js";
import { isManager } from "./retire-plan.js";
import {
  type DownReason,
  isUnrestored,
  type PlannedData,
  type PlannedService,
  type RecoveryPlan,
} from "./retire-restore-plan.js";

const FROM_CHECKOUT = `tsctl up ${EMPTY_VOLUMES_FLAG}`;
const NEW_IMAGES = "tsctl up --resolve-image always";
const LABEL_CONSTRAINT = /^\s*node\.labels\.(\S+?)\s*==\s*(.*?)\s*$/i;

type Hint = readonly [purpose: string, command: string];

const DOWN_TEXTS: Readonly<Record<DownReason, string>> = {
  data: "data is missing",
  checkout: "data has to be copied again from the project folder",
  image: "only the lost host had the image",
  node: "no other node has what the constraints, devices or privileges ask for",
};

/** @returns lines, which may need wrapping. What has no copy comes first */
export function recoveryText(node: Node, { data, services, removesNode }: RecoveryPlan, nowMs: number): string[] {
  const name = nodeName(node) || node.id;
  const sorted = data.toSorted((a, b) => Number(a.fate === "restored") - Number(b.fate === "restored"));
  const freed = [
    ...Map.groupBy(
      services.filter(({ isFreed }) => isFreed),
      ({ home }) => home,
    ),
  ];
  const starting = services.filter(({ staysDown, service }) => !staysDown && tasksAtOnce(service.spec) !== 0);
  const removal = `- ${name} is ${isManager(node) ? "demoted, and " : ""}removed from the cluster`;
  return [
    `${name} is down, and its host does not answer. The plan:`,
    ...sorted.map((one) => `- ${one.name}: ${fateText(one, nowMs)}`),
    ...freed.map(([home, all]) =>
      home
        ? `- the constraint to ${name} is changed to ${nodeName(home)}, to keep these together: ${namesOf(all)}`
        : `- the constraint to ${name} is lifted: ${namesOf(all)}`,
    ),
    ...(starting.length > 0 ? [`- started on other nodes: ${namesOf(starting)}`] : []),
    ...downLines(services).map((line) => `- ${line}`),
    removesNode
      ? removal
      : `- ${name} stays in the cluster until all its data is restored, or given up with --accept-loss`,
    ...(data.some(({ fate }) => fate === "restored") ? ["What was written after a backup is lost."] : []),
    `Make sure that ${name} is switched off. A host that is only cut off keeps running its databases, and clients may still write to them.`,
  ];
}

function fateText(data: PlannedData, nowMs: number): string {
  const { fate, restore, problem, volume } = data;
  const age = restore && humanDuration(Math.max(1000, nowMs - timestampMs(restore.snapshot?.time)));
  if (fate === "restored") return `restored on ${restore!.nodeName} from a backup that is ${age} old`;
  if (fate === "deferred") return "not restored yet, since its services would then start without their other data";
  if (fate === "left")
    return `not pinned, and there is no copy; ${data.services.join(", ")} already started without this data`;
  const lack = volume ? "NO BACKUP" : "NO BACKUP, since it is not pinned";
  if (fate === "open") return problem ? `NOT RESTORED: ${problem}` : lack;
  return `${restore ? `its backup, which is ${age} old, is not used` : problem ? "NOT RESTORED" : lack}; ${lossText(data)}`;
}

/** Says what takes the place of data that is given up. */
export function lossText({ project, volume, isSentFile, services, name }: PlannedData): string {
  if (project) return `"${FROM_CHECKOUT}" then creates it again from the project folder of ${project}`;
  if (isSentFile) return "it starts with the files that the project folder had at the last deployment";
  if (services.length === 0) return "it is given up";
  return volume || !name.startsWith("/")
    ? "it starts empty"
    : "its services get whatever is at this path on their new node";
}

function downLines(services: readonly PlannedService[]): string[] {
  return [...Map.groupBy(services, ({ staysDown }) => staysDown)].flatMap(([reason, all]) =>
    reason ? `${namesOf(all)} ${all.length === 1 ? "stays" : "stay"} down, since ${DOWN_TEXTS[reason]}` : [],
  );
}

function namesOf(services: readonly PlannedService[]): string {
  return services
    .map(({ service }) => serviceName(service))
    .sort()
    .join(", ");
}

/**
 * @param argument the node, as the user has named it
 * @param failures why restores or starts have failed
 * @returns undefined if the node is removed and all its services run
 */
export function recoveryFailure(
  argument: string,
  { data, services, removesNode }: RecoveryPlan,
  failures: readonly string[],
): DetailedError | undefined {
  const open = data.filter(({ fate }) => fate === "open");
  const details = [
    ...open.map(({ name, problem }) => (problem ? `${name} is not restored: ${problem}.` : `${name} has no backup.`)),
    ...[...downLines(services), ...failures].map((line) => `${line}.`),
  ];
  if (details.length === 0) return undefined;
  const has = (reason: DownReason): boolean => services.some(({ staysDown }) => staysDown === reason);
  const unrestored = data.filter(isUnrestored);
  const blocked = services.filter(({ obstacle }) => obstacle);
  if (unrestored.some((one) => !blocked.some(({ service }) => one.services.includes(serviceName(service)))))
    details.push("If a backup cannot be restored at all, --accept-loss NAME gives its data up.");
  // A command that is pasted must not give up data that may have a backup.
  const unsaved = open.filter((one) => !isUnrestored(one));
  const accepting = (losses: readonly PlannedData[]): string =>
    [retireCommand(argument), ...losses.map(({ name }) => `--accept-loss ${quote(name)}`)].join(" ");
  const givenUp = data.filter(({ fate }) => fate === "given-up");
  // Several services may need the same node.
  const remedies = new Map(blocked.flatMap(obstacleHints).map((hint) => [hint[1], hint]));
  const hints: (Hint | false)[] = [
    ...remedies.values(),
    unrestored.length > 0 && [remedies.size > 0 ? "Then try again" : "To try again", retireCommand(argument)],
    unsaved.length > 0 && [
      unrestored.length > 0 ? "To give up what has no backup" : "To go on without that data",
      accepting([...givenUp, ...unsaved]),
    ],
    removesNode && has("checkout") && ["To use the checkout's files, in the project's folder", FROM_CHECKOUT],
    removesNode && has("image") && ["To build or pull images again, in the project's folder", NEW_IMAGES],
    (has("node") || failures.length > 0) && ["To see what the services wait for", "tsctl why"],
  ];
  const message = removesNode
    ? `${argument} was removed, but not all of its services run`
    : `${argument} was not removed, because some of its data is not restored`;
  return new DetailedError(
    message,
    details,
    hints.filter((hint) => hint !== false),
  );
}

function obstacleHints({ service, obstacle }: PlannedService): readonly Hint[] {
  const name = serviceName(service);
  if (obstacle?.kind === "inactive") {
    const node = nodeName(obstacle.node) || obstacle.node.id;
    return [[`To let ${node} take tasks`, `tsctl node update --availability active ${quote(node)}`]];
  }
  if (obstacle?.kind !== "constraints") return [];
  const labels = obstacle.constraints.filter((one) => LABEL_CONSTRAINT.test(one));
  const others = obstacle.constraints.filter((one) => !labels.includes(one));
  const additions = labels.map((one) => `--label-add ${quote(one.replace(LABEL_CONSTRAINT, "$1=$2"))}`).join(" ");
  const removals = others.map((one) => `--constraint-rm ${quote(one)}`).join(" ");
  const hints: Hint[] = [];
  if (additions) hints.push([`To label a node for ${name}`, `tsctl node update ${additions} NODE`]);
  if (removals) hints.push([`To let ${name} run elsewhere`, `tsctl service update --detach ${removals} ${name}`]);
  return hints;
}
