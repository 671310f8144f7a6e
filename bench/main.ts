/** `npm run bench [GROUP …] [-- OPTION …]`: runs the groups one after the other, each in a process of its own. */
import { spawnSync } from "node:child_process";
import { cpus, release, totalmem } from "node:os";
import { join } from "node:path";

/** The benchmark groups, in the order in which they run. */
const GROUPS = [
  "netlink",
  "load-balancer",
  "overlay",
  "ipsec",
  "wireguard",
  "virtual-address",
  "marking",
  "published-port",
  "routing-mesh",
  "counted-mesh",
  "routed-client",
  "native-ipv6",
  "https",
  "route-checks",
  "project-releases",
  "dns",
  "listed-names",
  "store",
  "cluster",
  "raft",
  "history",
  "identity",
  "allocator",
  "scheduler",
  "pinned-scheduling",
  "schedules",
  "dispatcher",
  "process-tasks",
  "full-node",
  "many-services",
  "failover",
  "containers",
  "idle",
  "port-ranges",
  "monitoring",
  "beside-swarm",
  "slow-pull",
  "source-deploy",
  "compose-up",
  "project-files",
  "volume-move",
  "database-move",
  "backup",
  "port-forward",
  "cp",
  "migrate",
  "engine-api",
  "dashboard",
  "scale",
  "metrics",
  "tsctl",
  "stack-deploy",
];
const WITH_OPTIONS = ["failover", "many-services"];

const words = process.argv.slice(2);
const firstOption = words.findIndex((word) => word.startsWith("-"));
const asked = firstOption < 0 ? words : words.slice(0, firstOption);
const options = words.slice(asked.length);
if (options.length > 0 && !WITH_OPTIONS.includes(asked.join())) {
  console.error(`bench: ${options[0]}: only the groups ${WITH_OPTIONS.join(" and ")} take options, when named alone`);
  process.exit(2);
}
const unknown = asked.filter((group) => !GROUPS.includes(group));
if (unknown.length > 0) {
  console.error(`bench: no group ${unknown.join(", ")}; there are ${GROUPS.join(", ")}`);
  process.exit(2);
}

const gib = (totalmem() / 2 ** 30).toFixed(0);
console.log(`${cpus().length} × ${cpus()[0]?.model}, ${gib} GiB, Linux ${release()}, Node ${process.version}`);
let failed = 0;
for (const group of asked.length > 0 ? asked : GROUPS) {
  console.log(`\n## ${group}`);
  const { status } = spawnSync(
    process.execPath,
    ["--expose-gc", join(import.meta.dirname, `${group}.js`), ...options],
    {
      stdio: "inherit",
    },
  );
  if (status !== 0) {
    failed++;
    console.error(`bench: ${group} failed with status ${status}`);
  }
}
process.exitCode = failed > 0 ? 1 : 0;
