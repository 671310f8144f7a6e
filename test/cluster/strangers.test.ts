/**
 * One story drives the same restricted services by `up`, `stack deploy`, `service` and `docker`, and no step asks to open anything. All the while, those who
 * are not admitted try each port and route that the cluster lists, on each node and over both IPv4 and IPv6. None of them may get an answer.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import test from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { seedsIn } from "../seed-ranges.js";
import { cutPower, runInFolder } from "./story-parts.js";
import { CLIENTS } from "./strangers/clients.js";
import { IMAGES, LOGIN, PAGE } from "./strangers/services.js";
import { Site } from "./strangers/site.js";
import { drawStory, HOSTS, type Step } from "./strangers/story.js";
import { connectVisitors, OUTSIDE } from "./strangers/ways.js";
import { STEADY_LEADER, withCluster } from "./with-cluster.js";

const LIMIT_MS = 3_600_000;
/** The pause between two rounds of attempts, which leaves the daemons some of the machine. */
const ROUND_INTERVAL_MS = 500;

async function prepare(cluster: Cluster): Promise<void> {
  connectVisitors(cluster);
  const files = Object.fromEntries(["index.html", "admin", "admin.json"].map((name) => [`/www/${name}`, PAGE]));
  const config = { Cmd: ["sh", "-c", "test $BROKEN = no && exec httpd -f -h /www"], StopSignal: "SIGKILL" };
  await cluster.engines.load(makeImage({ tags: IMAGES, files, config }));
  const users = join(cluster.directory, LOGIN.secret);
  writeFileSync(users, LOGIN.file);
  cluster.control(["secret", "create", LOGIN.secret, users]);
}

/** Fails only when the work of all sites has ended, so that none goes on while the cluster is removed. */
async function everywhere(sites: readonly Site[], work: (site: Site) => Promise<void>): Promise<void> {
  const outcomes = await Promise.allSettled(sites.map(work));
  const failures = outcomes.flatMap((outcome) => (outcome.status === "rejected" ? String(outcome.reason) : []));
  if (failures.length > 0) throw new Error(failures.join("\n"));
}

async function play(cluster: Cluster, sites: readonly Site[], step: Step): Promise<unknown> {
  switch (step.kind) {
    case "action":
      return everywhere(sites, (site) => site.act(step.action));
    case "command":
      return runInFolder(cluster, cluster.directory, step.command);
    case "power cut":
      return cutPower(cluster, step.host);
    default:
      await cluster.stopDaemon(step.host, step.kind === "kill daemon" ? "SIGKILL" : "SIGTERM");
      await Promise.all(sites.map((site) => site.tryForbidden(`without the daemon of ${step.host}`)));
      await cluster.startDaemon(step.host);
      return cluster.untilReady();
  }
}

/** Lets the forbidden attempts go on while some work is done, and makes a last round after it. */
async function underAttempts(sites: readonly Site[], title: string, work: () => Promise<void>): Promise<void> {
  let isWorking = true;
  const rounds = sites.map(async (site) => {
    for (; isWorking; await setTimeout(ROUND_INTERVAL_MS)) await site.tryForbidden(`during "${title}"`);
    await site.tryForbidden(`after "${title}"`);
  });
  try {
    await work();
  } finally {
    isWorking = false;
    await Promise.all(rounds);
  }
}

for (const seed of seedsIn("STRANGER_SEEDS", "1-2")) {
  test.serial(`story ${seed}: nobody gets in whom no step has admitted`, (t) => {
    const hosts = { hosts: HOSTS, clients: [OUTSIDE], engines: {}, ownMounts: true };
    return withCluster(t, "sx", { ...hosts, daemonArguments: STEADY_LEADER, timeoutMs: 120_000 }, async (cluster) => {
      t.timeout(LIMIT_MS);
      await prepare(cluster);
      const sites = Object.keys(CLIENTS).map((stack, at) => new Site(cluster, stack, 8000 + 10 * at));
      const begunMs = performance.now();
      for (const step of drawStory(seed)) {
        const title =
          step.kind === "action"
            ? step.action
            : step.kind === "command"
              ? step.command.join(" ")
              : `${step.kind} ${step.host}`;
        await underAttempts(sites, title, async () => {
          await play(cluster, sites, step);
          const nodes = title.includes("drain") ? HOSTS.slice(0, 1) : HOSTS;
          await everywhere(sites, (site) => site.untilServed(!title.includes("ingress disable"), nodes));
        });
        const breaches = sites.flatMap((site) => [...site.breaches]);
        const attempts = sites.reduce((sum, site) => sum + site.attempts, 0);
        // AVA would show t.log only at the story's end.
        console.log(
          `story ${seed}, ${Math.round((performance.now() - begunMs) / 1000)} s: ${breaches.length} of ${attempts} forbidden attempts have passed after "${title}"`,
        );
        for (const text of breaches.filter((one) => one.includes(`"${title}"`))) console.log(text);
      }
      t.deepEqual(
        sites.flatMap((site) => [...site.breaches]),
        [],
      );
    });
  });
}
