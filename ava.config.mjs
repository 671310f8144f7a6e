import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";

/**
 * `npm test` has 25 minutes on two cores. Long tests of whole clusters run in `npm run soak`, tests that need whole machines in `npm run systems`, and
 * those that need programs that Debian 12 lacks in `npm run engines`.
 */
const SERIES = {
  soak: [
    "address-change",
    "at-most-one",
    "identity-rotation",
    "identity-storm",
    "ipv6",
    "leader-loss",
    "manager-life",
    "net-check",
    "network-faults",
    "orchestration-failures",
    "orchestration-thousand",
    "service-updates",
    "task-churn",
    "volume-upgrade",
  ]
    .map((name) => `build/test/cluster/${name}.test.js`)
    .concat(
      "build/test/{backups,deployments,https,interop,monitoring}/*.test.js",
      "build/test/{daemon/copied-machine,packaging/lifecycle,packaging/migration,packaging/npm-package}.test.js",
      "build/test/{simulation,simulation-cluster}/planted.test.js",
    ),
  systems: ["build/test/systems/**/*.test.js"],
  engines: ["build/test/{docker-tools,interop-kernel}/*.test.js"],
};
/** `npm test` tries a few of their seeds and cases, `npm run soak` many: see test/soak.ts. */
const DEEPER = [
  "agent/crash/*",
  "agent/dns/mutation",
  "agent/gossip/{swim/simulation,networkdb/simulation,wire/codec}",
  "cluster/database",
  "daemon/flows",
  "manager/schedules/simulation",
  "native-bindings/*/{codec,message,mutation}",
  "overlay/{crash,plan-convergence}",
  "raft/core/exploration",
  "raft/storage/crash",
  "{simulation,simulation-orchestration,simulation-cluster/volumes}/simulation",
].map((name) => `build/test/${name}.test.js`);
/** Recorded state folders have private keys, so they are kept beside the repository, and a clone without them leaves their tests out. */
const RECORDED = {
  released: ["daemon/released-state"],
  "wire/docker-29": ["daemon/recorded-import", "migrate/docker-state/recorded", "migrate/docker-state/recorded-leader"],
};
const unavailable = Object.entries(RECORDED)
  .filter(([folder]) => !existsSync(new URL(`../shared/${folder}`, import.meta.url)))
  .flatMap(([, names]) => names.map((name) => `build/test/${name}.test.js`));
const chosen = process.env.TEST_SERIES;

/** Some tests build a release from the repository's history, which a shallow clone lacks. */
function soakWithoutHistory() {
  const git = spawnSync("git", ["cat-file", "-e", "b1ce8b26^{commit}"], { cwd: new URL(".", import.meta.url) });
  if (git.status === 0) return [];
  console.log("  - upgrades are not tested: this clone lacks the commit b1ce8b26");
  return ["!build/test/**/{volume,standalone,gossip,publish}-upgrade.test.js"];
}

/** In `npm test` and `npm run test:unit`, most files share a process with others: see scripts/joined/join-tests.ts. */
const JOINED = "build/test/joined";
const joinedFiles = () => JSON.parse(readFileSync(new URL(`${JOINED}/files.json`, import.meta.url), "utf8"));

function filesOf(series) {
  if (series === "unit") return joinedFiles().unit;
  // `npm run engines` names its files.
  if (series === "any") return ["build/test/**/*.test.js"];
  return [...SERIES[series], ...(series === "soak" ? [...DEEPER, ...soakWithoutHistory()] : [])];
}

const replaced = process.env.TSWARM_TEST_RUN ? joinedFiles().originals : [`${JOINED}/*`];

/** What takes longest begins first: begun last, it would run alone while the other cores have nothing to do. */
const FIRST = [
  "bed/bed",
  "cluster/database",
  "daemon/flows",
  "cluster/cluster",
  "cluster/logs",
  "security/secrets",
  "cluster/backup",
  "cluster/access",
  "cluster/health-and-secrets",
  "cluster/orchestration",
  "cluster/volume-backups",
  "cluster/https",
  "agent/mesh/engine-host",
  "agent/volumes/engine-volumes",
  "cluster/volumes",
  "stacks/deploy/cluster",
].map((name) => `/build/test/${name}.test.js`);

function rank(path) {
  const at = FIRST.findIndex((name) => path.endsWith(name));
  return at < 0 ? FIRST.length : at;
}

export default {
  files: chosen
    ? filesOf(chosen)
    : [
        "build/test/**/*.test.js",
        ...[...Object.values(SERIES).flat(), ...replaced, ...unavailable].map((path) => `!${path}`),
      ],
  sortTestFiles: (one, other) => rank(one) - rank(other) || (one < other ? -1 : 1),
  // One more than there are cores: whole clusters often wait for something.
  concurrency: 3,
  timeout: "30m",
  workerThreads: false,
  require: process.env.TEST_STALL_MS ? ["./build/scripts/stalls.js"] : [],
};
