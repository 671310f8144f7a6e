/** Managers of both kinds in one Raft group: promotions, demotions and changes of the leader. */
import test from "ava";
import { MixedManagers } from "./mixed-managers.js";
import { withHosts } from "./with-hosts.js";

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
  }),
);
