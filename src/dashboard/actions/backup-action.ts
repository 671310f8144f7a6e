/** Starts a backup of a volume, as `tsctl backup create --detach` does. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { BackupsService } from "../../api/generated/tswarm/v1/backups.js";
import { attempt } from "../../async/attempt.js";
import { askForPins } from "../../diagnosis/sources/pins.js";
import { mustStopForBackup } from "../../model/backups/freezing.js";
import { missesNewWrites } from "../../model/backups/health.js";
import { type BackupPolicy, effectiveLabels, parseBackupLabels } from "../../model/backups/labels.js";
import { BackupSettingError } from "../../model/backups/setting-error.js";
import { isJob } from "../../model/service-spec.js";
import { hasEnded, isWanted } from "../../model/task-states.js";
import { tsctl } from "../../model/text/shell-quote.js";
import { usesVolume, volumeUses } from "../../model/volumes/volume-use.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { nameList } from "../../operations/name-list.js";
import { listServices, listTasks, serviceName } from "../../operations/objects.js";
import { lacksBudget } from "../../operations/warnings/member-warnings.js";
import { stopWarnings } from "../../operations/warnings/stop-warnings.js";
import type { Action } from "../protocol.js";
import { type ActionContext, basisOf, type PreparedAction } from "./prepared-action.js";

/** A service with a task that has the volume now. */
interface User {
  readonly service: Service;
  /** Undefined for labels that cannot be read. The leader then refuses the backup. */
  readonly policy: BackupPolicy | undefined;
  readonly mustStop: boolean;
}

export async function prepareBackup(
  { connection }: ActionContext,
  action: Extract<Action, { readonly kind: "back-up" }>,
): Promise<PreparedAction> {
  const { volume, target = "" } = action;
  const users = await usersOf(connection, volume);
  const isDumped = users.some(({ policy }) => policy?.dump);
  const hasFinalPass = !isDumped && !users.some(({ policy }) => policy?.isLive);
  const stops = users.some(({ policy, mustStop }) => policy?.stops || mustStop);
  const paused = hasFinalPass ? users.map(({ service }) => service).filter(({ spec }) => !isJob(spec)) : [];
  const names = paused.map(serviceName).sort();
  const [pause, resume] = stops ? ["stop", "start again"] : ["are frozen", "go on with their connections"];
  const stop = { cause: `the backup of ${volume}`, stops: (task: Task) => usesVolume(task, volume) };
  return {
    basis: basisOf(action, [...names, pause]),
    plan: async () => ({
      title: `Start a backup of ${volume}`,
      changes: [],
      effects: [
        `${isDumped ? "a dump of " : ""}volume ${volume} is copied to ${target ? `the target ${target}` : "its backup target"}`,
        names.length > 0
          ? `the tasks of ${nameList(names)} ${pause} while the last changes are copied, and then ${resume}`
          : "no service stops",
        "older backups are then removed, except those that the volume's retention policy keeps",
      ],
      warnings: await stopWarnings(
        connection,
        paused.filter(({ spec }) => stops && lacksBudget(spec)),
        () => stop,
      ),
      command: tsctl("backup create", volume, ...(target ? ["--target", target] : [])),
    }),
    async apply() {
      const call = connection.call(BackupsService.startBackup, { volume, target });
      if (!missesNewWrites(await call)) return [];
      throw new ClientError(`an earlier backup of ${volume} is in progress; try again when it has ended`);
    },
  };
}

/** @throws ClientError */
async function usersOf(connection: Connection, volume: string): Promise<readonly User[]> {
  const pins = await askForPins(connection);
  if (!pins) throw new ClientError("the leader does not answer; try again in a moment");
  const serviceIds = pins.uses.filter((use) => use.volume === volume).map(({ serviceId }) => serviceId);
  if (serviceIds.length === 0) return [];
  const [services, tasks] = await Promise.all([
    listServices(connection, { idPrefixes: serviceIds }),
    listTasks(connection, { serviceIds }),
  ]);
  return services.flatMap((service) => {
    const live = tasks.filter((task) => task.serviceId === service.id && isWanted(task) && !hasEnded(task));
    const use = live.flatMap((task) => volumeUses(task)).find(({ name }) => name === volume);
    if (!use) return [];
    const labels = effectiveLabels(service.spec?.annotations?.labels ?? {}, use.labels);
    const mustStop = use.isWritable && live.some((task) => mustStopForBackup(task, service, [volume]));
    return { service, mustStop, policy: attempt(() => parseBackupLabels(labels), BackupSettingError) };
  });
}
