/** Measures how late the runs of 1,000 schedules start, with a real manager on the disk and with light agents, which report a task as running at once. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ControlService } from "../src/api/generated/docker/swarmkit/v1/control.js";
import { ServiceSpec } from "../src/api/generated/docker/swarmkit/v1/specs.js";
import { ProcessSpec } from "../src/api/generated/tswarm/v1/process.js";
import { SchedulesService } from "../src/api/generated/tswarm/v1/schedules.js";
import { timestampMs } from "../src/api/time.js";
import { MAX_RUNS_LABEL, OVERLAP_LABEL, SCHEDULE_LABEL, TIME_ZONE_LABEL } from "../src/model/schedules/labels.js";
import { processRuntime } from "../src/model/workload.js";
import { callUnary, openChannel } from "../src/rpc/client-call.js";
import { grpcTarget, skipVerifyCredentials } from "../src/security/transport.js";
import { EndToEnd } from "./end-to-end/cluster.js";
import { type Figure, printFigures, spread } from "./table.js";

const JOBS = 1000;
const AGENTS = 20;
/** The tasks never end, so each job has this many runs. The first is not counted: other jobs are still being created then. */
const RUNS = 4;
const PERIOD_S = 10;
const CALL = { timeoutMs: 60_000 };

const folder = mkdtempSync(join(tmpdir(), "tsw-bench-"));
try {
  printFigures([
    ...(await measure(`1,000 schedules, spread over ${PERIOD_S} s`, (number) => number % PERIOD_S)),
    ...(await measure("1,000 schedules, all in the same second", () => 0)),
  ]);
} finally {
  rmSync(folder, { recursive: true, force: true });
}

async function measure(what: string, secondOf: (number: number) => number): Promise<readonly Figure[]> {
  const cluster = await EndToEnd.start(folder, 1);
  const client = openChannel(grpcTarget((await cluster.leader()).socket), skipVerifyCredentials(), true);
  try {
    await cluster.addAgents(AGENTS);
    const ids: string[] = [];
    for (let number = 0; number < JOBS; number++) {
      const spec = jobSpec(number, `${secondOf(number)}/${PERIOD_S} * * * * *`);
      ids.push((await callUnary(client, ControlService.createService, { spec }, CALL)).service!.id);
    }
    await cluster.ask({ kind: "running", count: JOBS * RUNS });
    const { tasks } = await callUnary(client, ControlService.listTasks, { filters: undefined }, CALL);
    const byId = new Map(tasks.map((task) => [task.id, task]));
    const created: number[] = [];
    const running: number[] = [];
    for (const serviceId of ids) {
      const { runs } = await callUnary(client, SchedulesService.listRuns, { serviceId }, CALL);
      for (const { scheduled, taskIds } of runs.filter(({ number }) => number > 1)) {
        const { meta, status } = byId.get(taskIds[0]!)!;
        created.push(timestampMs(meta?.createdAt) - timestampMs(scheduled));
        running.push(timestampMs(status?.appliedAt) - timestampMs(scheduled));
      }
    }
    return [
      { what: `${what}: the run starts after its time, ms`, value: spread(created, 0), beside: "target ≤ 1,000" },
      { what: "… its node reports the task as running, ms", value: spread(running, 0) },
    ];
  } finally {
    client.close();
    await cluster.stop();
  }
}

function jobSpec(number: number, expression: string): ServiceSpec {
  const labels = {
    [SCHEDULE_LABEL]: expression,
    [TIME_ZONE_LABEL]: "Europe/Berlin",
    [OVERLAP_LABEL]: "allow",
    [MAX_RUNS_LABEL]: String(RUNS),
  };
  return ServiceSpec.fromPartial({
    annotations: { name: `job${number}`, labels },
    task: { runtime: processRuntime(ProcessSpec.fromPartial({ command: ["/bin/true"] })) },
    mode: { $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1 } },
  });
}
