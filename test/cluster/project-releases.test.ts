/** Tests a good and a crashing `tsctl up` of one replica under load. test/https has the long series. */
import test from "ava";
import { KeepAliveLoad } from "../https/keep-alive-load.js";
import { nodeImage, nodeSite } from "../https/projects/node-site.js";
import { Project, prepare } from "../https/projects/project.js";
import { useHttpsBed } from "../https/use-bed.js";
import { running } from "./with-cluster.js";

const REQUESTS_PER_SECOND = 20;

const bed = useHttpsBed(test, "pj", { hosts: ["host1"], engines: {} });

test("up without flags loses no request, and undoes a release that crashes", async (t) => {
  await prepare(bed(), nodeImage());
  const shop = new Project(bed(), "shop");
  await shop.begin(nodeSite(shop, 1), "--verify", "0s");
  const load = new KeepAliveLoad(bed(), shop.host, REQUESTS_PER_SECOND);
  await load.untilMore(REQUESTS_PER_SECOND);

  const good = await shop.up(nodeSite(shop, 2));
  t.is(good.status, 0, good.output);
  const taskIds = (): readonly string[] => running(bed().cluster, "shop_web").map(({ id }) => id);
  const serving = taskIds();

  const crashed = await shop.up(nodeSite(shop, 3, "crash"));
  t.is(crashed.status, 1, crashed.output);
  t.regex(crashed.output, /^tsctl: release 3 of shop failed, and was rolled back$/m);
  t.regex(crashed.output, /^ +Error: Cannot find module 'left-pad'$/m);
  t.regex(crashed.output, /^ +All services run release 2\.$/m);

  // A script with `tsctl up || tsctl stack rollback -y shop` must not go back a second time.
  const version = (): Promise<string> =>
    bed().tsctl("service", "inspect", "--format", "{{.Version.Index}}", "shop_web");
  const before = await version();
  const rollback = await shop.tsctl("stack", "rollback", "-y", "shop");
  t.is(rollback.status, 0, rollback.output);
  t.regex(rollback.output, /^nothing to change: release 3 of shop has been rolled back already$/m);
  t.deepEqual([await version(), taskIds()], [before, serving]);

  await load.untilMore(REQUESTS_PER_SECOND);
  const { failures, versions } = await load.stop();
  t.deepEqual({ failures, versions }, { failures: [], versions: ["1", "2"] });
});
