/** Managers of both kinds in one Raft group: promotions, demotions and changes of the leader. */
import test from "ava";
import { joinTokens } from "../../scripts/fabric/control-client.js";
import { MixedManagers } from "./mixed-managers.js";
import { withHosts } from "./with-hosts.js";

interface Status {
  readonly peers: readonly { readonly transport?: string; readonly match?: string; readonly lag?: string }[];
}

test.serial("tswarmd follows and leads in Docker's swarm, and is demoted under either leader", (t) =>
  withHosts(t, "im", { hosts: ["d", "t"] }, async (cluster, swarm) => {
    const mixed = new MixedManagers(cluster, swarm);
    await swarm.init("d");
    await mixed.joinDocker("t", "d");
    const promoteFollower = async () => {
      await mixed.until("d", ["node", "promote", "t"]);
      await mixed.untilStatuses(["d", "t"], { d: "Leader", t: "Reachable" });
    };
    const demoteThrough = async (host: string) => {
      await mixed.until(host, ["node", "demote", "t"]);
      await mixed.untilStatuses(["d"], { d: "Leader", t: "" });
      await cluster.until("the manager has stopped", () => cluster.managerPid("t") === undefined);
    };
    await promoteFollower();
    await demoteThrough("d");
    await promoteFollower();

    await mixed.until("d", ["node", "demote", "d"]);
    await mixed.untilStatuses(["t"], { d: "", t: "Leader" });
    await mixed.untilDockerWorker("d");

    await mixed.until("t", ["node", "promote", "d"]);
    await mixed.untilStatuses(["t", "d"], { d: "Reachable", t: "Leader" });
    // What tswarm's leader has stored about itself must not make it a manager under Docker's.
    await demoteThrough("t");
    t.is(await mixed.run("d", "info", "--format", "{{.Swarm.Managers}}"), "1");

    await promoteFollower();
    await mixed.run("t", "leave");
    t.is(await mixed.run("d", "node", "inspect", "t", "--format", "{{.Spec.Role}} {{.ManagerStatus}}"), "worker <nil>");
  }),
);

test.serial("a dockerd that is promoted in a group that has had learners can force a new cluster", (t) =>
  withHosts(t, "if", { hosts: ["t1", "t2", "d"] }, async (cluster, swarm) => {
    const mixed = new MixedManagers(cluster, swarm);
    await cluster.startDaemon("t1");
    await cluster.startDaemon("t2");
    await swarm.join("d", "t1", (await joinTokens(cluster.socket))!.worker);
    await mixed.until("t1", ["node", "promote", "t2"]);
    await mixed.until("t1", ["debug", "raft"], (output) => / t2 .* follower /.test(output));
    await mixed.until("t1", ["node", "promote", "d"]);
    await mixed.until("d", ["node", "update", "--label-add", "joined=yes", "d"]);
    await cluster.until("Docker has the whole log", async () => {
      const { peers } = JSON.parse(
        await mixed.run(await cluster.untilLeader(), "debug", "raft", "--format", "json"),
      ) as Status;
      return peers.some(
        ({ transport, match, lag }) => transport === "rpc" && Number(match) > 0 && Number(lag ?? 0) === 0,
      );
    });
    cluster.cut("d");
    await swarm.init("d", "--force-new-cluster");
    await mixed.until("d", ["info", "--format", "{{.Swarm.ControlAvailable}}"], (output) => output === "true");
    t.is(await mixed.run("d", "node", "inspect", "self", "--format", "{{.ManagerStatus.Leader}}"), "true");
  }),
);
