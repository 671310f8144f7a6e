/** Tests that the history and the logs of three real managers tell what happened, and who changed a service. Needs root. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { start } from "../cli/run.js";
import { running, withCluster } from "../cluster/with-cluster.js";

const HOSTS = ["host1", "host2", "host3"];
const HIDDEN = /hunter\d|swordfish/;

interface Event {
  readonly Type: string;
  readonly Action: string;
  readonly Actor: { readonly ID: string; readonly Attributes: Readonly<Record<string, string>> };
}

const parse = (text: string): readonly Event[] =>
  text
    .split("\n")
    .slice(0, -1)
    .map((line) => JSON.parse(line) as Event);

test("after changes, a drain, a killed leader and a crash loop, every manager tells who and why", async (t) => {
  await withCluster(t, "hi", { hosts: HOSTS, managers: HOSTS }, async (cluster) => {
    const leader = await cluster.untilLeader();
    const [follower, third] = HOSTS.filter((host) => host !== leader) as [string, string];
    const as = async (user: string, ...args: readonly string[]) => {
      const { status, stdout, stderr } = await start(args, {
        SWARM_SOCKET: cluster.socketOf(follower),
        SUDO_USER: user,
      }).outcome;
      t.is(status, 0, `${args.join(" ")}: ${stderr}`);
      return stdout;
    };
    const past = (host: string, ...flags: readonly string[]) =>
      cluster.control(["events", "--since", "1h", "--until", "0s", ...flags], host);
    // This stream's own manager is the one that is killed.
    const stream = start(["events", "--since", "1h", "--format", "json"], { SWARM_SOCKET: cluster.socketOf(leader) });
    t.teardown(() => stream.signal("SIGKILL"));

    const secret = join(cluster.directory, "secret");
    writeFileSync(secret, "swordfish");
    await as("alice", "secret", "create", "key", secret);
    const quick = [
      "--update-monitor",
      "1ms",
      "--rollback-monitor",
      "1ms",
      "--update-parallelism",
      "0",
      "--rollback-parallelism",
      "0",
    ];
    await as(
      "alice",
      "service",
      "create",
      "--name",
      "web",
      "--replicas",
      "3",
      "--secret",
      "key",
      "--env",
      "PASSWORD=hunter1",
      ...quick,
      "--",
      "sleep",
      "1000001",
    );
    await as("bob", "service", "update", "web", "--env-add", "PASSWORD=hunter2", "--", "sleep", "1000002");
    await as("carol", "node", "update", "--availability", "drain", third);
    await cluster.until(
      "the tasks have left",
      () => running(cluster, "web").filter(({ node }) => node !== third).length === 3,
    );

    // A stopped daemon does not restart its manager, so another one has to lead.
    cluster.killManager(leader);
    await cluster.stopDaemon(leader, "SIGKILL");
    await cluster.until("another manager leads", async () => ![undefined, leader].includes(await cluster.leaderName()));
    const successor = await cluster.untilLeader();
    await cluster.startDaemon(leader);
    await cluster.untilReady();
    await as("dave", "service", "update", "-d", "web", "--label-add", "team=shop");

    await as(
      "erin",
      "service",
      "create",
      "-d",
      "--name",
      "crash",
      "--replicas",
      "2",
      "--restart-delay",
      "1ms",
      "--",
      "sh",
      "-c",
      "exit 3",
    );
    const failures = () =>
      parse(past(follower, "--filter", "service=crash", "--filter", "event=failed", "--format", "json"));
    await cluster.until(
      "it has failed again and again",
      () => failures().reduce((sum, { Actor }) => sum + Number(Actor.Attributes.count ?? 1), 0) >= 8,
    );
    await as("erin", "service", "rm", "crash");
    await as("frank", "service", "rollback", "--to", "1", "web");
    for (const { id } of running(cluster, "web")) {
      t.is(cluster.control(["exec", id, "--", "printenv", "PASSWORD"]), "hunter1\n");
    }
    await as("frank", "network", "create", "last");
    await stream.untilOutput(async () => undefined, /"name":"last".*\n/);
    stream.signal("SIGTERM");

    const told: readonly RegExp[] = [
      new RegExp(`secret create .*author=alice on ${follower}`),
      new RegExp(
        `service update .*name=web.*author=bob on ${follower}, changes=command: changed; env PASSWORD: changed`,
      ),
      new RegExp(`node update .*name=${third}, availability.new=drain.*author=carol on ${follower}`),
      /task replace .*name=web\.\d.*reason=.*drain/,
      new RegExp(`name=${successor}.*message=.*leader`),
      /service update .*author=dave .*label team: shop \(new\)/,
      /task failed .*name=crash\.\d.*error=.*3/,
      /service remove .*name=crash, author=erin/,
      /service update .*author=frank/,
    ];
    for (const host of HOSTS) {
      await cluster.until(`${host} has caught up`, () => past(host).includes("name=last"));
      const lines = past(host);
      for (const pattern of told) t.regex(lines, pattern, host);
      t.notRegex(lines + past(host, "--format", "json"), HIDDEN);
      const revisions = cluster.control(
        ["service", "history", "web", "--format", "{{.Revision}} {{.Author}} {{.Note}}"],
        host,
      );
      t.is(
        revisions,
        ["alice", "bob", "dave", "frank"]
          .map((user, at) => `${at + 1} ${user} on ${follower} ${at === 3 ? "rollback to revision 1" : ""}\n`)
          .join(""),
      );
    }

    // Tasks and nodes go on changing while the two are read.
    const changes = (events: readonly Event[]) =>
      events
        .filter(({ Type, Actor }) => Type !== "task" && (Type !== "node" || "availability.new" in Actor.Attributes))
        .filter(({ Actor }) => !("updatestate.new" in Actor.Attributes))
        .map(({ Type, Action, Actor }) => `${Type} ${Action} ${Actor.Attributes.name}`)
        .sort();
    const streamed = parse((await stream.outcome).stdout);
    const elected = streamed.filter(({ Actor }) => Actor.Attributes["leader.new"] === "true");
    t.true(
      elected.some(({ Actor }) => Actor.Attributes.name === successor),
      "it has what happened while its manager was away",
    );
    t.deepEqual(
      changes(streamed),
      changes(parse(past(follower, "--format", "json"))),
      "the stream has no gap and no duplicate",
    );

    const logs = HOSTS.map((host) => readFileSync(join(cluster.directory, `${host}.log`), "utf8")).join("");
    for (const pattern of [
      /web.*bob on host\d/,
      new RegExp(`${third}.*drain`),
      new RegExp(`${successor}.*leader`),
      /crash\.\d.*3/,
    ]) {
      t.regex(logs, pattern);
    }
    t.notRegex(logs, HIDDEN);
  });
});
