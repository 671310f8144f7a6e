/** Words the warning that a restored backup is older than a schema migration, and how to repeat that. Pure. */
import type { LostMigration } from "../../api/generated/tswarm/v1/restores.js";

/** Returns the command that repeats schema migrations. It works for jobs, completed services and pre-start steps. */
export function migrateCommand(services: readonly string[]): string {
  return services.map((name) => `tsctl service update --force ${name}`).join(" && ");
}

export function lostMigrationsText(lost: readonly LostMigration[]): string {
  const [volumes, services] = (["volume", "service"] as const).map((key) => [...new Set(lost.map((one) => one[key]))]);
  return `volume ${volumes!.join(", ")} was restored from a backup that is older than the schema migration of ${services!.join(", ")}; to migrate again, run "${migrateCommand(services!)}"`;
}
