/** Walkthroughs of the guides about creating and running a cluster. */
import { ADD_AND_DEPLOY, addTo, deployLabel, OPEN_SHOP } from "../shop.js";
import { createService, DAEMON_FLAGS, plugIn, type Step, unplug, type Walkthrough } from "../walkthrough.js";
import { BLOCK_TUNNELS } from "./traffic.js";

const THREE_COMMANDS = "packaging/three-commands";

export const FIRST_CLUSTER: Walkthrough = {
  managers: 0,
  on: "laptop",
  skippedChapters: {
    "# First cluster": { reason: "another test runs this summary on hosts without Docker", test: THREE_COMMANDS },
    "Remove everything": { reason: "the next guides continue on this cluster", test: THREE_COMMANDS },
  },
  steps: [
    {
      at: "tsctl setup",
      before: {
        host1: "dpkg --purge tswarm",
        host2: "dpkg --purge tswarm",
        host3: "dpkg --purge tswarm; dpkg --remove docker.io haproxy rsync restic",
        host4: "dpkg --purge tswarm",
      },
    },
    { at: "FROM", file: "Dockerfile" },
    { at: "services:", file: "compose.yaml" },
    { at: "curl", repeat: true },
    { at: "tsctl up", status: 1, check: "curl -f https://shop.example.com" },
    { at: "root@host4", check: "tsctl node ls | grep 'host4 *Ready'" },
  ],
};

export const OPERATIONS: Walkthrough = {
  managers: 3,
  continues: "services#Scheduled jobs",
  on: "laptop",
  steps: [
    { at: "update_config", ...ADD_AND_DEPLOY },
    {
      at: "tsctl up",
      before: `cp compose.yaml good.yaml; ${addTo("web", 'command: "false"')}`,
      status: 1,
      after: "mv good.yaml compose.yaml",
    },
    {
      at: "service ps",
      before: "tsctl service update --update-failure-action pause --image example/broken shop_web 2>&1 | grep paused",
    },
    {
      at: "rollback --to",
      after: "tsctl service update --detach --env-add BY_HAND=1 --label-add BY_HAND=1 --replicas 1 shop_web",
    },
    {
      at: "service scale",
      after: "tsctl up",
      check: `tsctl service ls | grep 'shop_web .* 3/3' && tsctl service ls | grep 'shop_worker .* 2/2' &&
        ! tsctl service inspect --format '{{json .Spec}}' shop_web | grep BY_HAND`,
    },
    {
      at: "why big",
      before: createService("big", "--detach --reserve-memory 500G --image nginx"),
      repeat: true,
    },
    {
      at: "service rebalance",
      before: `tsctl node update --availability drain host2
        until [ $(tsctl service ps shop_web | grep -c 'host[13] *Running *Running') = 3 ]; do sleep 1; done
        tsctl node update --availability active host2`,
      after: deployLabel("web", "tswarm.rebalance: auto"),
    },
  ],
};

export const FAILOVER: Walkthrough = {
  managers: 1,
  workers: 2,
  on: "laptop",
  steps: [
    { at: "healthcheck", before: OPEN_SHOP, ...ADD_AND_DEPLOY },
    { at: "net members", before: unplug("host3"), repeat: true },
    { at: "net members", before: { host3: BLOCK_TUNNELS, ...plugIn("host3") }, repeat: true },
    { at: "net check", status: 1 },
  ],
};

const unlock = (before: string): Step => ({ at: "tsctl unlock ", before, answers: [["key", "cat unlock.key"]] });

export const RAFT: Walkthrough = {
  managers: 2,
  workers: 1,
  steps: [
    { at: "node promote", before: createService("shop_web", "--image nginx") },
    { at: "node demote", after: "tsctl node promote host3", check: "tsctl node ls | grep 'host3.*Reachable'" },
    { at: "node ls", before: unplug("host3"), repeat: true },
    { at: "service scale", before: unplug("host2"), status: 1, repeat: true },
    {
      at: "--force-new-cluster",
      after: {
        host1: "tsctl node demote host2; tsctl node rm --force host2",
        host2: "systemctl stop tswarmd; tswarmd leave --force; ! systemctl is-active tswarm-manager",
      },
    },
    {
      at: "tsctl backup",
      before: "mkdir -p /backup; tsctl cluster update --autolock; tsctl unlock-key --quiet >unlock.key",
      after: "tsctl leave --force",
    },
    { at: "tswarmd restore", fill: { "2026-12-20": "*" } },
    unlock(":"),
    { at: "--force-new-cluster", after: "tsctl service inspect shop_web; tsctl cluster update --autolock=false" },
    unlock("tsctl unlock-key --quiet >unlock.key; systemctl restart tswarm-manager"),
  ],
};

export const SECURITY: Walkthrough = {
  managers: 3,
  workers: 1,
  steps: [
    { at: "--read-only anna", check: { laptop: "tsctl -s host1:2377 --certificate anna.pem node ls" } },
    {
      at: "TSWARMD_FLAGS",
      ...DAEMON_FLAGS,
      check: "tsctl node inspect self | grep -i 'host access'",
    },
    { at: "node rm", fill: { NODE: "host4" } },
    { at: "rotate-network-keys", after: "tsctl cluster rotate-network-keys; tsctl cluster rotate-network-keys" },
    { at: "node demote", before: unplug("host3"), fill: { NODE: "host3" } },
    { at: "node rm", fill: { NODE: "host3" } },
    { at: "unlock-key", before: "tsctl cluster update --autolock" },
  ],
};

/** The older package is this build under an earlier version. test/packaging/upgrade.test.ts begins with a real release. */
const MAKE_PACKAGES = `cp /mnt/tswarm.deb tswarm_NEWER.deb; dpkg-deb --raw-extract tswarm_NEWER.deb older
  sed -i -E 's/\\+[0-9]{14}\\.[0-9a-f]{12}/+20200101000000.000000000000/' older/DEBIAN/control older/usr/lib/tswarm/build/package/version.txt
  dpkg-deb --build -Znone older tswarm_OLDER.deb`;
const INSTALL_OLDER = "dpkg --install tswarm_OLDER.deb";
const IS_OLDER = "dpkg --status tswarm | grep +2020";

export const UPGRADE: Walkthrough = {
  managers: 0,
  on: "laptop",
  steps: [
    {
      at: "npm install",
      skip: { reason: "the machines reach no registry of npm", test: "systems/npm-repository" },
      after: `${MAKE_PACKAGES}; for host in host1 host2 host3; do ssh $host dpkg --purge tswarm; done
        tsctl setup --yes root@host1 root@host2 root@host3 --email me@example.com --package tswarm_OLDER.deb`,
    },
    { at: "tsctl upgrade", check: { host1: `! ${IS_OLDER}` } },
    { at: "admin@host3", before: { host3: INSTALL_OLDER }, check: { host3: `! ${IS_OLDER}` } },
    { at: "apt install", on: "host2", before: { host2: INSTALL_OLDER } },
    { at: "tsctl doctor", on: "host1", repeat: true },
    { at: "--allow-downgrade", check: { host1: IS_OLDER } },
  ],
};
