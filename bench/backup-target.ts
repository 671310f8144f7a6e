/** The backup target of the benchmarks that time backups. */
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Cluster } from "../scripts/fabric/cluster.js";

/** Returns the file with the target's recovery key. */
export function keyFileOf(cluster: Cluster): string {
  return join(cluster.directory, "key");
}

/** Creates a target in a local folder. It has no schedule, so no backup begins beside a measured one. */
export function createBackupTarget(cluster: Cluster): void {
  const share = join(cluster.directory, "share");
  mkdirSync(share);
  writeFileSync(keyFileOf(cluster), randomBytes(32).toString("hex"));
  cluster.control(["secret", "create", "key", keyFileOf(cluster)]);
  const flags = ["--no-nightly", "--repository", share, "--password-secret", "key"];
  cluster.control(["backup-target", "create", "main", ...flags]);
}
