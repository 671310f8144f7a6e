/** Judges what a migration promises, once all hosts have moved in one direction. None of the counts comes from tswarm. */
import { type ClusterFacts, changedFacts, withHold } from "./cluster-facts.js";
import { failureLines } from "./load.js";
import type { Direction, LoadedSwarm } from "./loaded-swarm.js";
import { STACK } from "./stack.js";

export interface Verdict {
  /** What should be true. */
  readonly claim: string;
  /** What contradicts it; empty when it holds. */
  readonly breaches: readonly string[];
}

/** @param before the facts of the swarm before the first move */
export async function audit(
  swarm: LoadedSwarm,
  before: ClusterFacts,
  direction: Direction,
): Promise<readonly Verdict[]> {
  const ofLoad = await auditLoad(swarm);
  const { database } = swarm;
  const isHeld = database !== undefined && direction === "back";
  const expected = isHeld ? withHold(before, `${STACK}_${database.name}`, database.host) : before;
  const webHosts = await swarm.webHosts();
  return [
    ...ofLoad,
    {
      claim: `these are as before${isHeld ? ", but for the hold of the database" : ""}: ${Object.keys(before).join("; ")}`,
      breaches: changedFacts(expected, await swarm.facts()),
    },
    {
      claim: "every host has its share of the web tasks",
      breaches: swarm.hosts.filter((host) => !webHosts.includes(host)).map((host) => `${host} has none`),
    },
  ];
}

/** Judges the requests and commits so far, which also holds while the cluster is mixed. */
export async function auditLoad(swarm: LoadedSwarm): Promise<readonly Verdict[]> {
  await swarm.untilServed();
  const { requests, failures } = swarm.load;
  const claim = `all ${requests.length} requests through hosts that were not moving got the page with the secret and the config`;
  return [{ claim, breaches: failureLines(failures) }, ...(await auditDatabase(swarm))];
}

async function auditDatabase(swarm: LoadedSwarm): Promise<readonly Verdict[]> {
  if (!swarm.database) return [];
  const acknowledged = swarm.load.commits.length;
  const lost = await swarm.lostCommits();
  const [first, ...later] = swarm.database.witness.starts;
  return [
    {
      claim: `all ${acknowledged} acknowledged commits are in the database`,
      breaches: lost.length === 0 ? [] : [`${lost.length} are missing`],
    },
    {
      claim: `the database has only ever started alone, and on its volume on ${first!.node}`,
      breaches: later
        .filter(({ node, isEmpty, overlaps }) => isEmpty || overlaps || node !== first!.node)
        .map(
          ({ node, isEmpty, overlaps }) =>
            `a start on ${node}${isEmpty ? ", on an empty volume" : ""}${overlaps ? ", beside another" : ""}`,
        ),
    },
  ];
}
