/** Starts a manager again on its log, a day later, as `tswarmd restore` leaves it. */

import { once } from "node:events";
import { existsSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import test, { type ExecutionContext } from "ava";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { SecretSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { writeRestoreNote } from "../../../src/manager/member/restore-note.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { execute } from "../../cli/run.js";
import { MemoryDisk } from "../../raft/disk/memory-disk.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { seededBytes } from "../manual-clock.js";
import { TestCluster } from "../test-cluster.js";
import { EVERY_10S, Job, jobSpec, type Labels } from "./job.js";

const DAY_MS = 86_400_000;
const PAUSED: Labels = { ...EVERY_10S, "tswarm.schedule.paused": "true" };
const named = (name: string, labels: Labels) => jobSpec(labels, { annotations: { name, labels } });

/** The job "report" has a run under way, and "idle" was paused. @param prepare runs in the original cluster */
async function restored(t: ExecutionContext, isRehearsal: boolean, prepare?: (lost: TestCluster) => Promise<void>) {
  const stateDir = temporaryDirectory(t);
  const kept = { stateDir, disk: new MemoryDisk() };
  const lost = await TestCluster.start(t, 1, kept);
  const before = new Job(lost, (await lost.createService(jobSpec(EVERY_10S))).id);
  const idleId = (await lost.createService(named("idle", PAUSED))).id;
  await prepare?.(lost);
  await before.pass(10);
  await before.untilRunning();
  await lost.stop();
  await writeRestoreNote(stateDir, { id: "copy", timeMs: lost.clock.now() + DAY_MS, isRehearsal });
  const cluster = await TestCluster.start(t, 0, { ...kept, bootstrap: undefined, random: seededBytes(2) });
  cluster.clock.advance(DAY_MS + 15_000);
  await cluster.join(1);
  t.false(existsSync(join(stateDir, "restore.json")));
  const tsctl = (line: string) => execute(["-s", cluster.socket, ...line.split(" ")]);
  return { cluster, tsctl, job: new Job(cluster, before.id), idle: new Job(cluster, idleId) };
}

test("after a restore no job runs until it is resumed, which catches nothing up and keeps other pauses", async (t) => {
  const { tsctl, job, idle } = await restored(t, false);
  await job.pass(30);
  await job.update(jobSpec({ ...EVERY_10S, deployed: "again" }));
  await job.pass(30);
  t.is(job.states, "STOPPED");
  t.is(job.tasks.length, 1);
  for (const line of ["why", "why report"]) {
    t.regex((await tsctl(line)).stdout, /schedule of job "report" is paused.*tsctl job resume --restored/s);
  }
  t.regex((await tsctl("job ls")).stdout, /report .* paused/);

  t.like(await tsctl("job resume --restored"), {
    status: 0,
    stdout: "report\n",
    stderr: "job idle stays paused, because its label swarm.cronjob.enable is false\n",
  });
  await job.pass(1);
  t.is(job.states, "STOPPED");
  await job.pass(4);
  t.deepEqual([job.states, idle.states], ["STOPPED RUNNING", ""]);
  t.notRegex((await tsctl("why")).stdout, /paused/);
});

test("one job can be resumed alone, and a job that is new since the restore is not paused", async (t) => {
  const { cluster, tsctl, job, idle } = await restored(t, false);
  const added = new Job(cluster, (await cluster.createService(named("added", EVERY_10S))).id);
  t.like(await tsctl("job resume idle"), { status: 0, stdout: "idle\n" });
  await job.pass(10);
  t.deepEqual([job.states, idle.states, added.states], ["STOPPED", "RUNNING", "RUNNING"]);
  t.regex((await tsctl("job resume")).stderr, /missing required argument 'job', or --restored/);
  t.regex((await tsctl("job resume --restored idle")).stderr, /give jobs or --restored, not both/);
});

test("a rehearsal runs no schedule, not even a new one, and refuses to resume them", async (t) => {
  const { cluster, tsctl, job } = await restored(t, true);
  const added = new Job(cluster, (await cluster.createService(named("added", EVERY_10S))).id);
  for (const line of ["job resume --restored", "job resume report"]) {
    const { status, stderr } = await tsctl(line);
    t.is(status, 1);
    t.regex(oneLine(stderr), /a rehearsal runs no schedules/);
  }
  await job.pass(30);
  t.deepEqual([job.states, added.states], ["STOPPED", ""]);
});

test("a notification says that the schedules are paused", async (t) => {
  const bodies: string[] = [];
  const server = createServer(async (request, response) => {
    bodies.push(await text(request));
    response.end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => void server.close());
  const { job } = await restored(t, false, async (lost) => {
    const data = Buffer.from(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
    await lost.call(ControlService.createSecret, {
      spec: SecretSpec.fromPartial({ annotations: { name: "url" }, data }),
    });
    t.like(await execute(["-s", lost.socket, "notify", "add", "team", "--url-secret", "url"]), { status: 0 });
  });
  await job.pass(360);
  t.regex(bodies.join("\n"), /the schedule of job \\"report\\" is paused/);
});
