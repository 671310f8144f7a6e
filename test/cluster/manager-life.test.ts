/** Tests managers that are promoted, demoted, lost, replaced, locked, and restarted without a quorum, while tasks keep running. */

import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import test from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import type { Outcome } from "../../scripts/fabric/tsctl.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { answersAt, running, webServer } from "./with-cluster.js";

const CONTROL = resolve(import.meta.dirname, "../../src/cli/main.js");

interface NodeRow {
  readonly hostname: string;
  readonly status: string;
  readonly role: string;
  readonly managerStatus: string;
}

class Story {
  constructor(readonly cluster: Cluster) {}

  nodes(asked: string): readonly NodeRow[] {
    return JSON.parse(this.cluster.control(["node", "ls", "--format", "json"], asked)) as NodeRow[];
  }

  /** Lists the nodes, or returns an empty list while the managers elect a leader. */
  #nodesNow(asked: string): readonly NodeRow[] {
    const { status, stdout } = this.run(asked, ["node", "ls", "--format", "json"]);
    return status === 0 ? (JSON.parse(stdout) as NodeRow[]) : [];
  }

  /** Waits until the manager `asked` lists exactly these hosts as reachable managers. */
  async untilManaging(asked: string, ...hosts: readonly string[]): Promise<void> {
    await this.cluster.until(`${hosts.join(", ")} manage, as ${asked} sees it`, () => {
      const managing = this.#nodesNow(asked).filter((node) => /^(leader|reachable)$/.test(node.managerStatus));
      return sorted(managing.map((node) => node.hostname)).join() === sorted(hosts).join();
    });
  }

  async untilReady(asked: string, host: string): Promise<void> {
    await this.cluster.until(`${host} is ready`, () =>
      this.#nodesNow(asked).some((node) => node.hostname === host && node.status === "ready"),
    );
  }

  run(host: string, args: readonly string[], input?: string): Outcome {
    if (input === undefined) return this.cluster.outcome(args, host);
    const socket = this.cluster.socketOf(host);
    const { status, stdout, stderr } = spawnSync(process.execPath, [CONTROL, "-s", socket, ...args], {
      encoding: "utf8",
      input,
    });
    return { status, stdout, stderr };
  }

  /** Which tasks answer at a host's published port. */
  answers(host: string): readonly string[] {
    return answersAt(this.cluster, this.cluster.host(host).address);
  }

  log(host: string): string {
    return readFileSync(join(this.cluster.directory, `${host}.log`), "utf8");
  }

  hasManagerState(host: string): boolean {
    return existsSync(join(this.cluster.stateDir(host), "manager"));
  }
}

test("managers are promoted, demoted, lost, replaced, forced, locked; tasks go on", async (t) => {
  t.timeout(480_000);
  const cluster = await Cluster.start({
    tag: `p${process.pid % 10000}`,
    hosts: ["host1", "host2", "host3", "host4"],
    managers: ["host1", "host2", "host3"],
    clients: ["client"],
  });
  const story = new Story(cluster);
  try {
    cluster.control([
      ...["service", "create", "--name", "web", "--replicas", "2", "--publish", "8080:80"],
      ...["--constraint", "node.hostname!=host2", "--constraint", "node.hostname!=host3"],
      ...webServer(),
    ]);
    const tasks = story.answers("host1");
    t.is(tasks.length, 2);

    // A worker is promoted and demoted, twice.
    const ends = ["host1", "host4"].map((asked) => () => cluster.control(["node", "demote", "host4"], asked));
    for (const end of ends) {
      t.is(cluster.control(["node", "promote", "host4"], "host2"), "Node host4 promoted to a manager in the swarm.\n");
      await story.untilManaging("host1", "host1", "host2", "host3", "host4");
      await cluster.until("its own manager answers", () => story.run("host4", ["node", "ls", "-q"]).status === 0);
      end();
      await story.untilManaging("host2", "host1", "host2", "host3");
      await cluster.until("its manager has ended, with its log and its key", () => {
        return cluster.managerPid("host4") === undefined && !story.hasManagerState("host4");
      });
      t.deepEqual(story.answers("host4"), tasks, "its tasks run on");
    }

    // A manager's host is lost permanently, removed and replaced.
    await cluster.stopDaemon("host3", "SIGKILL");
    await cluster.until("host3 cannot be reached", () =>
      story.nodes("host1").some((node) => node.hostname === "host3" && node.managerStatus === "unreachable"),
    );
    const refused = story.run("host1", ["node", "rm", "host3"]);
    t.is(refused.status, 1);
    t.regex(refused.stderr, /^tsctl: node \S+ is a cluster manager [^\n]*must be demoted to worker before removal\n$/);
    cluster.control(["node", "demote", "host3"]);
    cluster.control(["node", "rm", "--force", "host3"]);
    await story.untilManaging("host1", "host1", "host2");
    cluster.control(["node", "promote", "host4"]);
    await story.untilManaging("host2", "host1", "host2", "host4");

    // A restart without any flag, as after a reboot.
    await cluster.stopDaemon("host4");
    await cluster.startDaemon("host4");
    await story.untilManaging("host1", "host1", "host2", "host4");
    t.deepEqual(story.answers("host2"), tasks);

    // A manager is demoted and promoted while it is down, so its node sees no change of its role.
    await cluster.stopDaemon("host4");
    cluster.control(["node", "demote", "host4"]);
    const untilRole = (role: string) =>
      cluster.until(`host4 is a ${role}`, () =>
        story.nodes("host1").some((node) => node.hostname === "host4" && node.role === role && !node.managerStatus),
      );
    await untilRole("worker");
    cluster.control(["node", "promote", "host4"]);
    await untilRole("manager");
    await cluster.startDaemon("host4");
    await story.untilManaging("host1", "host1", "host2", "host4");

    // The quorum is lost: writes fail, but tasks keep running.
    for (const host of ["host2", "host4"]) await cluster.stopDaemon(host, "SIGKILL");
    const create = (name: string) => ["service", "create", "-d", "--name", name, "--", "true"];
    await cluster.until("the quorum is missed", () => {
      const { status, stderr } = story.run("host1", create("early"));
      return (
        status === 1 && /^tsctl: The swarm does not have a leader\. [^\n]*more than half[^\n]*\n$/.test(oneLine(stderr))
      );
    });
    const read = story.run("host1", ["node", "ls", "--format", "json"]);
    t.is(read.status, 1, "what is read may be old, and the status says so");
    t.regex(
      oneLine(read.stderr),
      /^tsctl: the managers have had no leader for [^\n]*; the output shows the state at \d{4}-\S+Z; nothing can be changed [^\n]*\n$/,
    );
    const known = JSON.parse(read.stdout) as readonly NodeRow[];
    t.deepEqual(Object.fromEntries(known.map(({ hostname, managerStatus }) => [hostname, managerStatus])), {
      host1: "reachable",
      host2: "unreachable",
      host4: "unreachable",
    });
    t.deepEqual(story.answers("host1"), tasks);

    // Force a new cluster from the remaining manager.
    await cluster.stopDaemon("host1");
    await cluster.startDaemon("host1", "--force-new-cluster");
    await story.untilManaging("host1", "host1");
    // Use a new name, because the write that was tried without a quorum may have been committed.
    t.like(story.run("host1", create("late")), { status: 0, stderr: "" }, "changes work again");
    t.deepEqual(story.answers("host1"), tasks);
    const advice = () => oneLine(story.run("host1", ["why"]).stdout);
    await cluster.until("why names both dropped managers", () =>
      ["host2", "host4"].every((host) => advice().includes(`tsctl node demote ${host}`)),
    );
    t.notRegex(advice(), /start it first|systemctl status/);
    const lostId = cluster.nodeId("host2");
    cluster.leave("host2");
    await cluster.startDaemon("host2", ...(await cluster.joinFlags("host1", "manager")));
    await story.untilManaging("host1", "host1", "host2");
    t.not(cluster.nodeId("host2"), lostId, "who comes again is another node");
    await story.untilReady("host1", "host2");

    // Wait for the lost host's task to be rescheduled, because a locked manager schedules nothing.
    await cluster.until("both tasks run on host1", () => {
      const hosts = running(cluster, "web").map(({ node }) => node);
      return hosts.join() === "host1,host1" && story.answers("host1").length === 2;
    });

    // With autolock, a restarted manager waits for the key while its node keeps running.
    const shown = cluster.control(["update", "--autolock"]);
    const key = cluster.control(["unlock-key", "-q"]);
    t.true(shown.includes(key.trim()));
    await cluster.stopDaemon("host1");
    await cluster.startDaemon("host1");
    const locked = story.run("host1", ["service", "ls"]);
    t.is(locked.status, 1);
    t.regex(locked.stderr, /^tsctl: Swarm is encrypted and needs to be unlocked [^\n]*tsctl unlock[^\n]*\n$/);
    await cluster.until("the log says what to do", () =>
      story.log("host1").includes('the manager is locked: run "tsctl unlock"'),
    );
    t.deepEqual(story.answers("host1").length, 2, "its tasks and ports go on");
    const wrong = story.run("host1", ["unlock"], "SWMKEY-1-AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\n");
    t.is(wrong.status, 1);
    t.is(oneLine(wrong.stderr).trim().split("\n").length, 1);
    t.deepEqual(story.run("host1", ["unlock"], key), { status: 0, stdout: "", stderr: "" });
    await story.untilReady("host1", "host1");
    await cluster.until("changes work again", () => story.run("host1", ["service", "rm", "late"]).status === 0);
  } catch (error) {
    t.log(cluster.logs());
    throw error;
  } finally {
    await cluster.remove();
  }
});

function sorted(values: readonly string[]): string[] {
  return [...values].sort();
}
