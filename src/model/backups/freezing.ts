/** Says which writers of a volume a backup has to stop, because a freeze would not do. The module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { hasBudget } from "../budgets/budget-labels.js";
import { parseImage } from "../images/image-reference.js";
import { primaryCheckOf } from "../readiness/readiness-checks.js";
import { wantedTasks } from "../service-spec.js";
import { serverVolumes } from "../volumes/database-servers.js";
import { cleanPath, isWithin } from "../volumes/volume-directories.js";
import { type VolumeUser, volumeUses } from "../volumes/volume-use.js";
import { containerOf, readWorkload } from "../workload.js";

/** These keep their data in memory, and save it when they stop. */
const SAVING_IMAGE = /(^|\/)(redis(-stack(-server)?)?|valkey|keydb|dragonfly)$/;
const SAVING_COMMAND = /\b(redis|valkey|keydb)-server\b/;
/** Matches the paths at which databases keep a part of their files apart from the others. */
const DATABASE_PART = /(?<![a-z])(pg)?(wal|xlog|journal|redo|undo|tablespace|tblspc)/i;

/**
 * @param task a task of the service, or one of its slots
 * @param frozen the volumes that would be in the freeze; undefined if it will have all of the task's
 */
export function mustStopForBackup(task: VolumeUser, service: Service | undefined, frozen?: readonly string[]): boolean {
  return savesAtStop(task) || isMember(task, service) || (frozen !== undefined && splitsDatabase(task, frozen));
}

function savesAtStop({ spec }: VolumeUser): boolean {
  const workload = readWorkload(spec);
  if (workload.kind === "other") return false;
  const { image = "", args = [] } = containerOf(spec) ?? {};
  const line = [...workload.spec.command, ...args].join(" ");
  return SAVING_IMAGE.test(parseImage(image)?.path ?? "") || SAVING_COMMAND.test(line);
}

/** The peers of a frozen member would take it for dead, and a frozen primary would return as a second one. */
function isMember(task: VolumeUser, service: Service | undefined): boolean {
  if (hasBudget(service?.spec) || primaryCheckOf(task.spec)) return true;
  return serverVolumes(task, service).length > 0 && service?.spec !== undefined && wantedTasks(service.spec) !== 1;
}

/** A database that was not stopped cannot recover from a part of its files, such as its tables without their log. */
function splitsDatabase(task: VolumeUser, frozen: readonly string[]): boolean {
  const data = serverVolumes(task).map(({ target }) => cleanPath(target));
  const isPart = (target: string): boolean =>
    DATABASE_PART.test(target) || data.some((directory) => isWithin(cleanPath(target), directory));
  const parts = data.length > 0 ? volumeUses(task).filter((use) => use.isWritable && isPart(use.target)) : [];
  return new Set(parts.map(({ name }) => frozen.includes(name))).size > 1;
}
