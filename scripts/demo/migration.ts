/** The demo of a migration: a real Docker swarm moves to tswarm host by host while it serves requests and commits, and one host moves back. */
import { audit, auditLoad, type Verdict } from "../migration/audit.js";
import { LoadedSwarm, type Screen } from "../migration/loaded-swarm.js";
import { STACK } from "../migration/stack.js";
import type { Shop } from "./shop.js";
import type { Stage } from "./stage.js";

const PER_SECOND = 25;

export async function migrateSwarm({ cluster, stage, signal }: Omit<Shop, "workload">): Promise<void> {
  const managers = cluster.hosts.map(({ name }) => name);
  const first = managers[0]!;
  const screen: Screen = {
    command: (host, words) => stage.command(host, words, ""),
    line: (text) => signal.aborted || stage.output(text),
  };
  const swarm = new LoadedSwarm(cluster, {
    managers,
    workers: [],
    route: "task names",
    perSecond: PER_SECOND,
    screen,
    signal,
  });
  const docker = async (words: readonly string[]) =>
    stage.command(first, ["docker", ...words], await swarm.docker(words));

  stage.tell("They form a swarm of three managers with autolock. So far it is all Docker's.");
  await swarm.form();
  await docker(["node", "ls"]);

  stage.title("A stack with a secret and a database takes load");
  await swarm.deploy();
  await docker(["stack", "services", STACK]);
  stage.tell(
    `The page of "web" is made from a secret and a config. "db" is PostgreSQL on a named volume of ${swarm.database!.host}, with no constraint. ` +
      `From now on, "client" on each host sends ${PER_SECOND} requests a second to tasks.web, without retries, and commits rows.`,
  );
  const before = await swarm.facts();

  stage.title("tswarm is installed, and checks the swarm");
  await swarm.startDaemons();
  await swarm.tsctl(first, ["migrate", "check"]);

  const begunMs = Date.now();
  const order = await swarm.order("host");
  for (const host of order) {
    stage.title(`${host} moves to tswarm`);
    await swarm.move(host, "host");
    if (host === order[0]) await swarm.tsctl(host, ["migrate", "status"]);
  }

  stage.title("It is the same cluster, and nothing was lost");
  await swarm.tsctl(first, ["node", "ls"]);
  report(stage, await audit(swarm, before, "host"));
  const outage = (swarm.load.longestOutageMs(begunMs) / 1000).toFixed(1);
  stage.tell(`The database took no commits for ${outage} s while its own host moved.`);

  const last = managers.at(-1)!;
  stage.title(`There is a way back: ${last} returns to Docker`);
  await swarm.move(last, "back");
  await swarm.tsctl(first, ["node", "ls"]);
  report(stage, await auditLoad(swarm));
}

function report(stage: Stage, verdicts: readonly Verdict[]): void {
  for (const { claim, breaches } of verdicts) {
    stage.check(claim, breaches.length === 0);
    for (const breach of breaches) stage.say(`    ${breach}`);
  }
}
