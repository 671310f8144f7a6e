/** What tsctl says of a service whose update is paused, against the real manager. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import {
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { TestCluster } from "../manager/test-cluster.js";
import { execute } from "./run.js";

async function start(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, 1);
  const tsctl = async (line: string): Promise<string> => {
    const { status, stdout, stderr } = await execute(line.split(" "), { SWARM_SOCKET: cluster.socket });
    t.is(status, 0, stderr);
    await cluster.manager.idle();
    return stdout + stderr;
  };
  return { cluster, tsctl };
}

test("a deployment resumes a paused update, also when it changes only the replicas", async (t) => {
  const { cluster, tsctl } = await start(t);
  const file = join(cluster.dir, "compose.yaml");
  const deploy = (image: string, replicas: number): Promise<string> => {
    writeFileSync(file, JSON.stringify({ services: { web: { image, deploy: { replicas } } } }));
    return tsctl(`stack deploy -d --resolve-image never -c ${file} shop`);
  };
  const web = () => cluster.manager.store.view((read) => read.all("service"))[0]!;
  await deploy("web:1", 1);
  await cluster.untilRunning(web().id, 1);
  cluster.agents[0]!.outcome = () => TaskState.FAILED;
  await deploy("web:2", 1);
  await cluster.until("it pauses", () => web().updateStatus?.state === UpdateState.PAUSED);
  cluster.agents[0]!.outcome = () => TaskState.RUNNING;
  await deploy("web:2", 2);
  t.is(web().updateStatus?.state, UpdateState.UPDATING);
});

test("a port in host mode is shown as open while a task from before its restriction runs", async (t) => {
  const { cluster, tsctl } = await start(t);
  const id = (await tsctl("service create -d --name web -p published=8080,target=80,mode=host -- true")).slice(0, 25);
  await cluster.untilRunning(id, 1);
  const stuck = "--constraint-add node.hostname==nowhere --update-progress-deadline 5s";
  await tsctl(`service update -d web --label-add tswarm.publish-on=127.0.0.1:8080 ${stuck}`);
  await cluster.pass(10_000);
  t.regex(await tsctl("service scale -d web=1"), /its earlier update is still paused/);
  t.is(cluster.service(id)?.updateStatus?.state, UpdateState.PAUSED);
  for (const line of ["service ls", "service inspect --pretty web"]) t.notRegex(await tsctl(line), /0\.1:8080->/);
  t.regex(await tsctl("service ls"), /port 8080\/tcp stays open on its former addresses/);

  await tsctl("service scale -d web=0");
  await cluster.until("the task is gone", () => cluster.tasks(id).length === 0);
  for (const line of ["service ls", "service inspect --pretty web"]) t.regex(await tsctl(line), /0\.1:8080->/);
});
