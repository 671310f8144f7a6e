/** What tsctl says of a service whose update is paused, against the real manager. */
import test from "ava";
import { UpdateStatus_UpdateState as UpdateState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { TestCluster } from "../manager/test-cluster.js";
import { execute } from "./run.js";

test("a port in host mode is shown as open while a task from before its restriction runs", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const tsctl = async (line: string): Promise<string> => {
    const { status, stdout, stderr } = await execute(line.split(" "), { SWARM_SOCKET: cluster.socket });
    t.is(status, 0, stderr);
    await cluster.manager.idle();
    return stdout + stderr;
  };
  const id = (await tsctl("service create -d --name web -p published=8080,target=80,mode=host -- true")).slice(0, 25);
  await cluster.untilRunning(id, 1);
  const stuck = "--constraint-add node.hostname==nowhere --update-progress-deadline 5s";
  await tsctl(`service update -d web --label-add tswarm.publish-on=127.0.0.1:8080 ${stuck}`);
  await cluster.pass(10_000);
  t.regex(await tsctl("service scale -d web=1"), /scaling does not resume its paused update/);
  t.is(cluster.service(id)?.updateStatus?.state, UpdateState.PAUSED);
  for (const line of ["service ls", "service inspect --pretty web"]) t.notRegex(await tsctl(line), /0\.1:8080->/);
  t.regex(await tsctl("service ls"), /port 8080\/tcp is not restricted as specified/);

  await tsctl("service scale -d web=0");
  await cluster.until("the task is gone", () => cluster.tasks(id).length === 0);
  for (const line of ["service ls", "service inspect --pretty web"]) t.regex(await tsctl(line), /0\.1:8080->/);
});
