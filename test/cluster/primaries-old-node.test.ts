/** Tests a node of the release 0.3.0, which knows no roles, as an entry to a service that has a primary check. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { PRIMARY_CHECK_LABEL } from "../../src/model/readiness/readiness-checks.js";
import { releasedBuild } from "./released-build.js";
import { ask, Rotation } from "./rotation.js";
import { withCluster } from "./with-cluster.js";

const H1 = "host1";
const H2 = "host2";
const OLD = "host3";

test("a node of 0.3.0 sends nothing to a standby, with and without a manager", async (t) => {
  const setting = { hosts: [H1, H2, OLD], clients: ["client"], build: releasedBuild("2b5ef5b7") };
  await withCluster(t, "po", setting, async (cluster) => {
    for (const host of [H1, H2]) await cluster.install(host);
    await cluster.untilReady();
    const file = (host: string) => join(cluster.directory, `${host}.primary`);
    cluster.control(["network", "create", "shop"]);
    const rotation = new Rotation(cluster, [
      ...["--publish", "8080:80", "--constraint", `node.hostname!=${OLD}`],
      ...[`=test -e ${file("$NODE_NAME")}`, ".interval=200ms"].flatMap((one) => ["--env", PRIMARY_CHECK_LABEL + one]),
    ]);
    const untilOnly = (outcome: string) =>
      cluster.until(`every connection through the old node gives ${outcome}`, async () => {
        const sockets = Array.from({ length: 4 }, () => rotation.connectTo(OLD));
        const answers = await Promise.all(sockets.map((socket) => ask(socket, 2000)));
        for (const socket of sockets) socket.destroy();
        return answers.every((answer) => answer === outcome);
      });
    await untilOnly("ECONNREFUSED");
    for (const primary of [H1, H2, H1]) {
      if (primary === H2) cluster.pauseManager(H1);
      writeFileSync(file(primary), "");
      await untilOnly(primary);
      const held = await rotation.hold(OLD, primary);
      t.teardown(() => void held.destroy());
      rmSync(file(primary));
      await untilOnly("ECONNREFUSED");
      t.is(await rotation.untilReset(held), "ECONNRESET");
    }
  });
});
