/** Moves every host of a Docker swarm to tswarm and back under load, and asserts at both ends what a migration promises. */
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

/** @param tag as for {@link withHosts} */
export function migrateUnderLoad(t: ExecutionContext, tag: string, scenario: Scenario): Promise<void> {
  const hosts = [...scenario.managers, ...scenario.workers];
  return withHosts(
    t,
    tag,
    { hosts, clients: scenario.route === "published ports" ? ["client"] : [] },
    async (cluster) => {
      const line = (text: string) => t.log(`${new Date().toISOString().slice(11, 23)} ${text}`);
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
      t.deepEqual(broken, []);
      t.deepEqual(failureLines(load.failures), []);
    },
  );
}
