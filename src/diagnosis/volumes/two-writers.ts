/** Finds two database servers that write to one copy of a volume, which Docker or an earlier release has started. It is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { compareTimes } from "../../api/time.js";
import { stateOf } from "../../model/task-states.js";
import { clashes, isOneCopy, type ServerVolume, serverVolumes } from "../../model/volumes/database-servers.js";
import { directoryOf } from "../../model/volumes/volume-directories.js";
import { AT_MOST_ONE_LABEL } from "../../model/volumes/volume-use.js";
import { serviceName } from "../../operations/objects.js";
import { isDown, type ServiceCase } from "../facts.js";
import { scaleService } from "../next-step.js";
import { type Problem, problemAbout } from "../problem.js";
import { hostOf, serviceSubject, shownTaskName, tsctl } from "../wording.js";

/** Both services have the problem, and both get the command that stops the later one. */
export function writerProblem({ snapshot, service }: ServiceCase): Problem | undefined {
  const served = (task: Task): readonly ServerVolume[] =>
    stateOf(task) === TaskState.RUNNING &&
    snapshot.services.has(task.serviceId) &&
    !isDown(snapshot.nodes.get(task.nodeId))
      ? serverVolumes(task, snapshot.services.get(task.serviceId))
      : [];
  for (const task of snapshot.tasksByService.get(service.id) ?? []) {
    for (const volume of served(task)) {
      const near = isOneCopy(volume, service.spec)
        ? [...snapshot.tasks.values()]
        : snapshot.tasksByNode.get(task.nodeId);
      const rival = near?.find((other) => other.id !== task.id && served(other).some((one) => clashes(volume, one)));
      if (!rival) continue;
      const pair = [task, rival].sort((a, b) => compareTimes(a.meta?.createdAt, b.meta?.createdAt));
      const names = pair.map((one) => `${shownTaskName(snapshot, one)} on ${hostOf(snapshot, one.nodeId)}`);
      const later = snapshot.services.get(pair[1]!.serviceId)!;
      const scale = scaleService(serviceName(later), rival.serviceId === service.id ? 1 : 0);
      return {
        ...problemAbout("two-writers", serviceSubject(service), "writers"),
        severity: "error",
        summary: `two servers write volume ${directoryOf(volume.name) ?? volume.name}`,
        cause: `${names.join(" and ")} have the same files open, which corrupts a database; take a dump, stop one of the two tasks, and check the data; if one of them is not a database server and may share the files, give its service the label ${AT_MOST_ONE_LABEL}=false`,
        command: later.spec?.mode?.$case === "replicated" ? scale : tsctl("service ps", serviceName(later)),
      };
    }
  }
  return undefined;
}
