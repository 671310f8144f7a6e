/** Says what to write instead of Compose's top-level `jobs`: in a cluster, a job is a service. */
import { SCHEDULE_LABEL } from "../../model/schedules/labels.js";
import type { Field } from "./field.js";
import { readDependencies } from "./service.js";
import type { ComposeWarnings } from "./warnings.js";

const MOVE = 'move the job to "services:"';

/**
 * Warns of a job that only a command would run, as `docker compose up` does nothing with it either.
 * @throws StackFileError for a job that has a schedule, or that a service waits for
 */
export function checkJobs(root: Field, notes: ComposeWarnings): void {
  for (const [name, job] of root.get("jobs")?.entries() ?? []) {
    const [schedule] = job.get("triggers")?.get("schedule")?.list("orOne") ?? [];
    if (schedule) {
      const cron = schedule.isMapping ? schedule.textOf("cron") : schedule.text();
      const zone = schedule.isMapping ? schedule.textOf("timezone") : "";
      const labels = [`${SCHEDULE_LABEL}: '${cron}'`, ...(zone ? [`${SCHEDULE_LABEL}.time-zone: ${zone}`] : [])];
      throw job.error(
        `"jobs:" is not supported, so this job would never run; ${MOVE}, and replace its "triggers:" by "deploy: { mode: replicated-job, labels: { ${labels.join(", ")} } }"`,
      );
    }
    const waiting = root
      .get("services")!
      .entries()
      .find(([, service]) => waitsFor(service, name));
    if (waiting) {
      throw job.error(
        `"jobs:" is not supported, so ${waiting[0]} would start without this job; ${MOVE}, and remove its "triggers:"`,
      );
    }
    notes.warn(
      `job ${name}: "jobs:" has no effect in a cluster; to run the job with "tsctl run ${name}", ${MOVE}, and replace its "triggers:" by "profiles: [manual]"`,
    );
  }
}

function waitsFor(service: Field, job: string): boolean {
  return service.isMapping && readDependencies(service.get("depends_on")).some((one) => one.service === job);
}
