/** Moves every host of a Docker swarm to tswarm and back under load, and asserts at both ends what a migration promises. */
import { readFileSync } from "node:fs";
import type { ExecutionContext } from "ava";
import { isSlow } from "../../scripts/fabric/steady-load.js";
import { audit } from "../../scripts/migration/audit.js";
import { failureLines, hasFailed } from "../../scripts/migration/load.js";
import { LoadedSwarm, type LoadedSwarmOptions, type Screen } from "../../scripts/migration/loaded-swarm.js";
import { withHosts } from "./with-hosts.js";

export interface Scenario extends LoadedSwarmOptions {
  /** The least number of requests through hosts that are not moving. */
  readonly requests: number;
}

/** A failure names the steps that have ended so close to the first failed request. */
const NEARBY_MS = 15_000;
const STOPS_AND_MEMBERS = /disableServiceInNetworkDB|kill signal|gossip cluster|memberlist: (Suspect|Marking|Refuting)/;

/** @param tag as for {@link withHosts} */
export function migrateUnderLoad(t: ExecutionContext, tag: string, scenario: Scenario): Promise<void> {
  const hosts = [...scenario.managers, ...scenario.workers];
  return withHosts(
    t,
    tag,
    // The engines' debug logs tell where a task's name has gone: see scripts/migration/docker-fault.ts.
    scenario.route === "published ports" ? { hosts, clients: ["client"] } : { hosts, engines: { debug: true } },
    async (cluster) => {
      const shown: { readonly atMs: number; readonly text: string }[] = [];
      const line = (text: string) => {
        shown.push({ atMs: Date.now(), text: `${new Date().toISOString().slice(11, 23)} ${text}` });
        t.log(shown.at(-1)!.text);
      };
      const screen: Screen = { command: (host, words) => line(`${host}# ${words.join(" ")}`), line };
      const swarm = await LoadedSwarm.start(cluster, { screen, ...scenario });
      const { load } = swarm;
      const before = await swarm.facts();
      const broken: string[] = [];
      for (const direction of ["host", "back"] as const) {
        await swarm.moveAll(direction);
        if (direction === "back") await load.untilSent(scenario.requests);
        for (const { claim, breaches } of await audit(swarm, before, direction)) {
          line(`${breaches.length === 0 ? "true" : "FALSE"}: ${claim}`);
          broken.push(...breaches.map((breach) => `after migrate ${direction}: ${breach}`));
        }
      }
      await swarm.stop();

      t.log(
        `${load.requests.length} requests, ${load.requests.filter(isSlow).length} slow; ${load.commits.length} commits`,
      );
      t.log("Failed through the moving hosts:", failureLines(load.all.filter(hasFailed)));
      const ofDocker = load.dockersFaults(load.requests.filter(hasFailed));
      t.log("Failed by a fault between two Docker Engines:", failureLines(ofDocker));
      const [first] = load.failures;
      const steps = shown.filter(({ atMs }) => first && Math.abs(atMs - first.started) < NEARBY_MS);
      const gossip = (host: string) =>
        readFileSync(cluster.engines.of(host).logFile, "utf8")
          .split("\n")
          .filter((text) => Math.abs(Date.parse(text.split('"')[1] ?? "") - first!.started) < NEARBY_MS)
          .filter((text) => STOPS_AND_MEMBERS.test(text) || text.includes(` ${first?.address} [`))
          .map((text) => `dockerd on ${host}: ${text}`);
      const story = [
        ...steps.map(({ text }) => text),
        ...load.failures.slice(0, 5).map((one) => JSON.stringify(one)),
        ...(first ? hosts.flatMap(gossip) : []),
      ];
      t.deepEqual(broken, [], story.join("\n"));
      t.deepEqual(failureLines(load.failures), []);
    },
  );
}
