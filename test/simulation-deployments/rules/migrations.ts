/** Rule 4: a migration runs only when its version is deployed, and once for each deployment. */
import type { RuleMaker } from "../journal.js";
import type { Process } from "../site.js";

export const migrationRule: RuleMaker = ({ acts, wasDisturbed }, broken) => {
  const runs = new Set<Process>();
  const migrated = new Set<string>();
  /** The versions of services that have had a task after their steps. */
  const passed = new Set<string>();
  return {
    started(process) {
      const { role, service, version, config } = process;
      const subject = `${service} ${version} ${config}`;
      if (role === "web" && migrated.has(subject)) passed.add(subject);
      if (role !== "migration") return;
      runs.add(process);
      migrated.add(subject);
      const count = [...runs].filter((run) => run.service === service && run.version === version).length;
      const deployments = acts.filter(({ step, app }) => {
        if (step.kind === "deploy") return app.web === version;
        if (step.kind === "service update") return step.version === version;
        // A rollback by hand deploys pre-start steps that have never passed.
        const isDue = !passed.has(subject);
        return step.kind.endsWith("rollback") && service !== "migrate" && isDue;
      });
      if (count > deployments.length)
        broken(
          `a migration of ${service} that nobody has deployed: run ${count} of ${version} for ${deployments.length} deployments`,
        );
    },
    ended(process, wasStopped) {
      // One that was stopped halfway may begin again, and so may one that a drain has told to stop.
      if (wasStopped || wasDisturbed(process.host)) runs.delete(process);
    },
    rested: () => runs.clear(),
  };
};
