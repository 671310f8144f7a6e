/** Words what follows from the restore of a backup that is older than a migration. The module is pure. */
import type { LostMigration } from "../../api/generated/tswarm/v1/restores.js";

/** A forced update runs a job, a service that has completed, and pre-start steps alike. */
export function migrateCommand(services: readonly string[]): string {
  return services.map((name) => `tsctl service update --force ${name}`).join(" && ");
}

export function lostMigrationsText(lost: readonly LostMigration[]): string {
  const [volumes, services] = (["volume", "service"] as const).map((key) => [...new Set(lost.map((one) => one[key]))]);
  return `volume ${volumes!.join(", ")} was restored from a backup that is older than the migration of ${services!.join(", ")}: to migrate again, run "${migrateCommand(services!)}"`;
}
