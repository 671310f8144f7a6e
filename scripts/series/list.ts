/**
 * The one list of which test file runs where. A name is a file's path below `test` without ".test.ts", and `*` stands for any text within one part of it.
 * A file that no series names runs in `npm test`.
 */

export type Series = "test" | "promises" | "timed" | "soak" | "replication" | "life" | "systems" | "engines";

/** The series beside `npm test`. A file may be in several. */
export const NAMED: Readonly<Record<Exclude<Series, "test">, readonly string[]>> = {
  /** `npm run test:promises`. docs/testing.md says what each file stands for. */
  promises: [
    "backups/checks",
    "backups/disaster",
    "cluster/absent-daemons",
    "cluster/ipvs",
    "cluster/manager-life",
    "cluster/native-ports",
    "cluster/network-faults",
    "cluster/operations",
    "cluster/packaged-node",
    "cluster/renamed-database",
    "cluster/vpn-clients",
    "cluster/work-counts",
    "daemon/recorded-import",
    "daemon/released-stack",
    "daemon/released-state",
    "https/first-application",
    "migrate/docker-state/recorded",
    "migrate/docker-state/recorded-leader",
    "packaging/three-commands",
    "simulation/planted",
    "simulation-cluster/planted",
    "up/guide",
  ],
  /** The first part of `npm run test:promises`: these depend on a time, so nothing runs beside them. */
  timed: ["cluster/failover-time", "cluster/postgres-ha", "cluster/upgrade-under-load", "interop/migration"],
  /** `npm run soak`: long tests of whole clusters. */
  soak: [
    "agent/ingress/released-proxy",
    "agent/volumes/transfer-upgrade",
    "backups/*",
    "cluster/access-old-node",
    "cluster/address-change",
    "cluster/at-most-one",
    "cluster/full-upgrade",
    "cluster/identity-rotation",
    "cluster/identity-storm",
    "cluster/ipv6",
    "cluster/ipvs-features",
    "cluster/lan-networks",
    "cluster/leader-loss",
    "cluster/limited-certificate-upgrade",
    "cluster/manager-life",
    "cluster/names-restart",
    "cluster/native-firewall",
    "cluster/net-check",
    "cluster/native-ports",
    "cluster/network-faults",
    "cluster/network-recipes",
    "cluster/network-software",
    "cluster/one-off-old-node",
    "cluster/operations",
    "cluster/orchestration-failures",
    "cluster/orchestration-thousand",
    "cluster/primaries",
    "cluster/primaries-old-node",
    "cluster/redis-hand-over",
    "cluster/redis-partitions",
    "cluster/retire",
    "cluster/service-updates",
    "cluster/sidecar-move",
    "cluster/slow-init",
    "cluster/standalone-containers",
    "cluster/task-churn",
    "cluster/volume-upgrade",
    "cluster/vpn",
    "daemon/copied-machine",
    "deployments/*",
    "guides/*",
    "https/*",
    "interop/*",
    "monitoring/*",
    "monitoring/faults/*",
    "packaging/exit",
    "packaging/ipv6-hosts",
    "packaging/laptop",
    "packaging/lifecycle",
    "packaging/migration",
    "packaging/npm-package",
    "packaging/other-engines",
    "packaging/own-package",
    "packaging/pipelines",
    "packaging/setup",
    "packaging/system-updates",
    "packaging/three-commands",
    "packaging/upgrade",
    "simulation/planted",
    "simulation-cluster/planted",
    "simulation-deployments/many-seeds",
    "simulation-deployments/real/cluster",
    "stacks/traefik/differential",
    "up/folder-engine",
    "up/differential",
    "up/node-cluster",
    "up/node-unit",
    "up/health-and-exits",
  ],
  /** `npm run replication`: replicated databases under random operations and power losses. */
  replication: ["cluster/replication"],
  /** `npm run life`: an hour in the life of a cluster. */
  life: ["life/working-life"],
  /** `npm run systems`: these need whole machines. */
  systems: ["systems/*"],
  /** `npm run engines`: these need programs that Debian 12 lacks. */
  engines: ["docker-tools/*", "interop-kernel/*"],
};

/** `npm test` tries a few of their seeds and cases, and `npm run soak` many: see test/soak.ts. */
export const DEEPER: readonly string[] = [
  "agent/crash/*",
  "agent/dns/keeper",
  "agent/dns/mutation",
  "agent/gossip/networkdb/simulation",
  "agent/gossip/swim/simulation",
  "agent/gossip/wire/codec",
  "agent/ingress/haproxy/changing-rules",
  "agent/ingress/haproxy/limits",
  "agent/ingress/haproxy/path-matches",
  "agent/ingress/haproxy/paths",
  "agent/mesh/differential",
  "cluster/database",
  "daemon/flows",
  "manager/budgets/simulation",
  "manager/schedules/simulation",
  "native-bindings/*/codec",
  "native-bindings/*/message",
  "native-bindings/*/mutation",
  "overlay/administered",
  "overlay/crash",
  "overlay/plan-convergence",
  "raft/core/exploration",
  "raft/storage/crash",
  "simulation/simulation",
  "simulation-cluster/volumes/simulation",
  "simulation-orchestration/simulation",
];

/** The files that read a folder of `../shared`, by that folder. Recordings have private keys, so they are kept beside the repository. */
export const NEED_SHARED: Readonly<Record<string, readonly string[]>> = {
  faults: ["cluster/network-faults"],
  released: ["daemon/released-stack", "daemon/released-state"],
  "wire/docker-29": ["daemon/recorded-import", "migrate/docker-state/recorded", "migrate/docker-state/recorded-leader"],
};

/** The files that build an earlier release from the repository's history, by its commit. A shallow clone lacks it. */
export const NEED_COMMIT: Readonly<Record<string, readonly string[]>> = {
  ae3b577: ["systems/rolling-upgrade", "systems/upgrade"],
  b1ce8b26: ["cluster/volume-upgrade", "deployments/*-upgrade"],
  "87e7ad40": [
    "agent/volumes/transfer-upgrade",
    "cluster/limited-certificate-upgrade",
    "cluster/names-restart",
    "cluster/upgrade-under-load",
    "https/access-faults",
    "monitoring/upgrade",
    "packaging/system-updates",
    "packaging/upgrade",
  ],
  "2b5ef5b7": [
    "agent/ingress/released-proxy",
    "cluster/access-old-node",
    "cluster/full-upgrade",
    "cluster/one-off-old-node",
    "cluster/primaries-old-node",
    "packaging/upgrade",
    "simulation-deployments/many-seeds",
    "simulation-deployments/real/cluster",
  ],
};

/** What takes longest begins first: begun last, it would run alone while the other cores have nothing to do. */
export const FIRST: readonly string[] = [
  "bed/bed",
  "simulation-cluster/simulation",
  // Promises that compute take turns with those that mostly wait.
  "packaging/three-commands",
  "cluster/absent-daemons",
  "cluster/work-counts",
  "cluster/network-faults",
  "cluster/ipvs",
  "backups/disaster",
  "cluster/operations",
  "https/first-application",
];
