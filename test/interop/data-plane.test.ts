/** Our data plane beside one of Docker's nodes, and on a host that changes sides. */
import test from "ava";
import { MixedPair, PAIR, PAIR_HOSTS } from "./mixed-pair.js";
import { withHosts } from "./with-hosts.js";

test("published ports reach Docker's tasks, and a node that returns to Docker leaves the others' networks whole", (t) =>
  withHosts(t, "dp", PAIR_HOSTS, async (cluster, swarm) => {
    const pair = await MixedPair.start(cluster, swarm, "t", { shop: [] });
    const client = cluster.host("client").address;
    const clientsSeen = async () => {
      const answers = await pair.answers(pair.published("t"), 2 * PAIR.length, "/cgi-bin/client");
      return answers.map((answer) => answer.replace(/ 10\.0\.0\.\d+$/, " ingress"));
    };
    await pair.untilBothAnswer(pair.published("t"));
    t.deepEqual(await clientsSeen(), ["d ingress", "t ingress"]);
    for (const command of [["check"], ["members"], ["inspect", "shop", "--exit-code"]]) {
      const { status, stdout, stderr } = await cluster.outcomeMeanwhile(["net", ...command], "t");
      t.is(status, 0, stdout + stderr);
      t.is(stderr, command[0] === "check" ? "tsctl: warning: Docker's nodes are not checked: d\n" : "");
    }

    await pair.move("host");
    for (const host of PAIR) await pair.untilBothAnswer(pair.published(host));
    await pair.until("tasks see the client", async () => (await clientsSeen()).every((one) => one.endsWith(client)));

    // The host keeps its node id and its ingress address, which Docker now gossips.
    await pair.move("back");
    await pair.untilBothAnswer(pair.published("t"));
    await cluster.stopDaemon("t");
    await cluster.startDaemon("t");
    await pair.docker(
      "service",
      "create",
      "--detach",
      "--no-resolve-image",
      "--name",
      "late",
      "--constraint",
      "node.hostname==t",
      "--publish",
      "8081:80",
      "--env",
      "NODE=late",
      "web:1",
    );
    await pair.until(
      "a new task answers",
      async () => (await pair.get({ ...pair.published("t"), port: 8081 })) === "late",
    );
    await pair.untilBothAnswer(pair.published("t"));
    t.deepEqual(await clientsSeen(), ["d ingress", "t ingress"]);
  }));
