/** The features of the releases. test/cli/downgrade.test.ts compares them with the releases' commits. Pure. */
import { FEATURES, type Feature } from "../../model/labels/node-labels.js";
import { compareVersions, releaseOf } from "../../packages/version.js";

/** What each release has added. Those of 0.1.0 have none of the features. */
const ADDED: Readonly<Record<string, readonly Feature[]>> = {
  "0.2.0": [
    "volume-pins",
    "pre-start",
    "host-gateway",
    "image-look-up",
    "image-access",
    "task-sockets",
    "load-balancing",
    "history",
    "http-routes",
    "publish-address",
    "schedules",
    "backups",
  ],
  "0.3.0": [
    "run-timeouts",
    "backup-checks",
    "pinned-directories",
    "anonymous-volumes",
    "route-rules",
    "tmpfs-owners",
    "secret-env",
    "cluster-images",
    "default-encryption",
    "node-reports",
    "notifications",
  ],
  "0.4.0": [
    "restore-pauses",
    "backup-makers",
    "dump-loads",
    "silences",
    "restarts",
    "pseudo-ipv4",
    "ipv6-egress",
    "lan-networks",
    "sidecars",
    "budgets",
    "lifecycle-hooks",
    "native-ipv6",
    "readiness",
    "rehearsal",
    "one-off-tasks",
    "route-conditions",
  ],
  "0.5.0": [
    "offline-loads",
    "project-files",
    "internal-dns",
    "early-pre-stop",
    "single-primary",
    "deployments",
    "toolboxes",
    "compose-meaning",
    "proxy-protocol",
    "route-fallbacks",
  ],
  "0.6.0": ["file-owners", "kept-hostnames", "route-checks", "same-node", "allow-lists", "allow-list-labels"],
  "0.7.0": [
    "change-backups",
    "pinned-files",
    "system-paths",
    "raw-file-names",
    "project-defaults",
    "hostless-checks",
    "refused-gateways",
    "shared-addresses",
    "recovery-holds",
    "team-notifications",
    "allow-list-names",
    "project-variables",
  ],
};

/**
 * Returns the features that a version is known to have. An unknown release gets those of the known ones before it, and
 * a version that is no release gets none.
 * @param own the version of this build
 */
export function featuresOf(version: string, own: string): Feature[] {
  const release = releaseOf(version);
  if (!/^\d+\.\d+\.\d+$/.test(release)) return [];
  if (compareVersions(version, own) >= 0) return [...FEATURES];
  return Object.entries(ADDED).flatMap(([one, added]) => (compareVersions(one, release) <= 0 ? added : []));
}
