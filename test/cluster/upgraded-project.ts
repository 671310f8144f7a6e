/** A project of `tsctl up` that a release deploys, and that must stay as it is through an upgrade. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { start } from "../cli/run.js";
import type { Site } from "./upgrade-under-load.js";
import { running, tasks } from "./with-cluster.js";

const UP = ["up", "--resolve-image", "never", "--verify", "0s"];

/** Writes a project with a volume, a file that stays in place, and a folder that travels. @returns its folder */
function writeProject({ directory }: Cluster): string {
  const folder = join(directory, "notes");
  mkdirSync(join(folder, "conf"), { recursive: true });
  writeFileSync(join(folder, "conf/app.conf"), "conf\n");
  writeFileSync(join(folder, "db.json"), "ann\n");
  const app = { image: "web:1", volumes: ["data:/data", "./db.json:/db.json", "./conf:/conf:ro"] };
  writeFileSync(join(folder, "compose.yaml"), JSON.stringify({ services: { app }, volumes: { data: {} } }));
  return folder;
}

/** A leader of 0.5.0 does not know cancellations, so there tsctl interrupts the deployment and undoes it. */
async function cancelDeployment(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const file = join(cluster.directory, "stuck.yaml");
  const app = { image: "web:1", deploy: { placement: { constraints: ["node.hostname==none"] } } };
  writeFileSync(file, JSON.stringify({ services: { app } }));
  const flags = ["--resolve-image", "never", "--rollback-on-failure", "-c", file];
  const client = start(["-s", cluster.socket, "stack", "deploy", ...flags, "stuck"]);
  t.teardown(() => client.signal("SIGKILL"));
  await client.untilError("app: 0 of 1");
  client.signal("SIGTERM");
  const { status, stderr } = await client.outcome;
  t.is(status, 143, stderr);
  t.regex(oneLine(stderr), /the stack was rolled back\n$/);
  t.notRegex(cluster.control(["service", "ls"]), /stuck_app/);
}

/** Deploys the project, and cancels another deployment meanwhile. @returns the check for the upgraded cluster */
export async function deployProject(
  t: ExecutionContext,
  { cluster, releasedTsctl, tsctl }: Site,
): Promise<() => Promise<void>> {
  const folder = writeProject(cluster);
  const up = ["-f", join(folder, "compose.yaml"), ...UP];
  const [output] = await Promise.all([releasedTsctl(...up), cancelDeployment(t, cluster)]);
  t.true(output.includes(join(folder, "db.json")), `db.json stays in place only if its node answers in 5 s: ${output}`);
  const inApp = (script: string) => cluster.control(["exec", running(cluster, "notes_app")[0]!.id, "sh", "-c", script]);
  inApp("echo row >/data/rows");
  const taskIds = () => tasks(cluster, "notes_app").map(({ id }) => id);
  const before = taskIds();
  return async () => {
    // The first `up` pins the single file, in place of the constraint to its node.
    await tsctl(...up);
    t.regex(await tsctl(...up), /the stack notes is up to date/);
    t.deepEqual(taskIds(), before);
    t.is(inApp("cat /conf/app.conf /data/rows /db.json; echo bob >>/db.json"), "conf\nrow\nann\n");
    t.is(readFileSync(join(folder, "db.json"), "utf8"), "ann\nbob\n");
  };
}
