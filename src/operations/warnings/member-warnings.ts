/** Says when a command stops a second member of a replicated application that has no budget to make it wait. The module is pure. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { BUDGET_LABEL, GROUP_LABEL, groupOf, hasBudget } from "../../model/budgets/budget-labels.js";
import { type MemberView, membersOf } from "../../model/budgets/member-budget.js";
import { normalizedName, parseImage } from "../../model/images/image-reference.js";
import { mentionedNames } from "../../model/network/ambiguous-names.js";
import { serviceNetworks } from "../../model/service-spec.js";
import { slotUser, type VolumeUse, volumeBinding, volumeUses } from "../../model/volumes/volume-use.js";
import { containerOf, readWorkload } from "../../model/workload.js";
import { nameList } from "../name-list.js";

export interface PlannedStop {
  /** The subject of the warning: "the drain of host2". */
  readonly cause: string;
  readonly stops: (task: Task) => boolean;
  /** How many members it stops at a time; by default all. */
  readonly atOnce?: number;
}

/** A service of a stack whose tasks a deployment replaces. */
export interface ReplacedService {
  /** Its name in the file. */
  readonly name: string;
  readonly spec: ServiceSpec;
  /** The names of the services that the deployment waits for before it updates this one. */
  readonly after: readonly string[];
}

/** Two services that are merely numbered are as often two databases as one. */
const MIN_NUMBERED = 3;

/** Returns whether a service has several replicas with pinned volumes of their own, and no budget. */
export function lacksBudget(spec: ServiceSpec | undefined): boolean {
  return !hasBudget(spec) && replicasOf(spec) > 1 && pinnedVolumes(spec).some(({ isPerSlot }) => isPerSlot);
}

/** Warns if a stop leaves a service that {@link lacksBudget} with more than one member away. */
export function stopWarning(service: Service, view: MemberView, stop: PlannedStop): string | undefined {
  const { cause, stops, atOnce = Number.POSITIVE_INFINITY } = stop;
  const members = membersOf(service, view);
  const leaving = members.filter(({ serving }) => serving.length > 0 && serving.every(stops));
  const names = nameList(leaving.map(({ name }) => name));
  const remedy = `if these tasks form a replicated database, that database may lose its quorum; to let only one task be down at a time, give service ${service.spec?.annotations?.name} the label ${BUDGET_LABEL}=1`;
  if (leaving.length > 1 && atOnce > 1) {
    const how = atOnce < leaving.length ? `, ${atOnce} at a time` : " together";
    return `${cause} stops the tasks ${names}${how}; ${remedy}`;
  }
  const away = members.find(({ serving }) => serving.length === 0);
  if (!away || leaving.length === 0) return undefined;
  return `task ${away.name} ${away.absence}, and ${cause} also stops ${names}; ${remedy}`;
}

/** Warns of the services that look like the members of one application, and that a deployment replaces together. */
export function groupWarnings(replaced: readonly ReplacedService[]): readonly string[] {
  const candidates = replaced.filter(
    ({ spec }) => groupOf(spec) === undefined && replicasOf(spec) === 1 && pinnedVolumes(spec).length > 0,
  );
  return [...Map.groupBy(candidates, ({ spec }) => programOf(spec)).values()].flatMap((alike) => {
    const members = alike.filter((one) => isMember(one, alike));
    const awaited = ({ after }: ReplacedService) => members.filter(({ name }) => after.includes(name)).map(nameOf);
    const waves = Map.groupBy(members, (one) => awaited(one).join());
    const together = [...waves.values()].find((wave) => wave.length > 1);
    if (!together) return [];
    return `the deployment stops ${nameList(together.map(nameOf))} together; if these services are members of one replicated database, that database may lose its quorum; to stop only one service at a time, give all of them the same label ${GROUP_LABEL}=NAME under deploy.labels`;
  });
}

/** Tells a member from an unrelated database of the same image: members name each other, or are numbered. */
function isMember(one: ReplacedService, alike: readonly ReplacedService[]): boolean {
  const stem = ({ name }: ReplacedService) => name.replace(/\d+/g, "");
  if (alike.filter((other) => stem(other) === stem(one)).length >= MIN_NUMBERED) return true;
  return alike.some((other) => other !== one && (mentions(one, other) || mentions(other, one)));
}

function mentions({ spec }: ReplacedService, other: ReplacedService): boolean {
  const words = mentionedNames(spec);
  const aliases = serviceNetworks(other.spec).flatMap((network) => network.aliases);
  const names = [other.name, nameOf(other), readWorkload(other.spec.task).settings.hostname, ...aliases];
  // A service that is called like its program shares that name with a user and a command: POSTGRES_USER=postgres.
  const program = programOf(spec).split("/").at(-1);
  return names.some((name) => name !== program && words.has(name.toLowerCase()));
}

/** Returns the name of the image without its tag, or the command of a process. */
function programOf({ task }: ServiceSpec): string {
  const workload = readWorkload(task);
  const image = parseImage(containerOf(task)?.image ?? "");
  if (image) return normalizedName(image);
  return workload.kind === "process" ? (workload.spec.command[0] ?? "") : "";
}

function pinnedVolumes(spec: ServiceSpec | undefined): readonly VolumeUse[] {
  return volumeUses(slotUser("", spec, 1)).filter((use) => volumeBinding(use, spec) === "pinned");
}

function replicasOf(spec: ServiceSpec | undefined): number {
  return spec?.mode?.$case === "replicated" ? spec.mode.value.replicas : 0;
}

function nameOf({ spec }: ReplacedService): string {
  return spec.annotations?.name ?? "";
}
