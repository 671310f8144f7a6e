/** A project with a planted value in every variable, command, check and config, and a service whose errors quote such values. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { systemClock } from "../../src/async/clock.js";
import { readWorkload } from "../../src/model/workload.js";
import { WITHOUT_HEARTBEATS } from "../manager/manager-group.js";
import { TestCluster } from "../manager/test-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { execute } from "./run.js";
import { serveVolumes } from "./serve-volumes.js";

const IMAGE = `registry.test/app@sha256:${"a".repeat(64)}`;

export function composeFile(value: string, image = IMAGE): string {
  const step = { command: ["migrate", `--key=${value}`], environment: { KEY: value } };
  const web = {
    image,
    entrypoint: ["serve", value],
    command: [value],
    environment: [`KEY=${value}`, `MISTYPED:${value}`],
    healthcheck: { test: `KEY=${value} check` },
    labels: { "com.tswarm.primary-check": `check ${value}` },
    pre_start: [step],
    post_start: [step],
    pre_stop: [step],
    configs: ["page"],
  };
  const cache = { image, command: `--requirepass ${value}`, healthcheck: { test: ["CMD", "ping", value] } };
  return JSON.stringify({ name: "shop", services: { web, cache }, configs: { page: { content: value } } });
}

export const WORKER =
  "service create -d --name worker --restart-condition none --env KEY=planted5 -- /bin/work planted6";

/** Ends the worker's task with an error that quotes its values. */
export async function failWorker({ agents: [agent], manager }: TestCluster): Promise<void> {
  const find = () =>
    [...agent!.tasks.values()].find(
      ({ id, serviceAnnotations }) =>
        serviceAnnotations?.name === "worker" && agent!.reported.get(id) === TaskState.RUNNING,
    );
  await until("the worker runs", () => find() !== undefined);
  await manager.idle();
  const { id, spec } = find()!;
  const values = JSON.stringify(readWorkload(spec)).match(/planted\d/g)!;
  await agent!.report(id, TaskState.FAILED, `cannot use ${[...new Set(values)].join(" and ")}`);
  await manager.idle();
}

/** Deploys two releases, and leaves a third in the Compose file. */
export async function plantedProject(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, 1, { clock: systemClock, ...WITHOUT_HEARTBEATS });
  serveVolumes(t, cluster, new Set());
  cluster.agents[0]!.outcome = ({ jobIteration }) => (jobIteration ? TaskState.COMPLETE : TaskState.RUNNING);
  const file = join(temporaryDirectory(t), "compose.yaml");
  const tsctl = (...args: readonly string[]) => execute(args, { SWARM_SOCKET: cluster.socket, COMPOSE_FILE: file });
  const succeed = async (line: string) => {
    const { status, stdout, stderr } = await tsctl(...line.split(" "));
    t.is(status, 0, `${line}: ${stderr}`);
    t.notRegex(stdout + stderr, /planted/, line);
    return stdout;
  };
  for (const value of ["planted1", "planted2"]) {
    writeFileSync(file, composeFile(value));
    await succeed("up --verify 0s --timeout 100s");
    await cluster.manager.idle();
  }
  writeFileSync(file, composeFile("planted3"));
  await succeed("env set KEY=planted4");
  await succeed(WORKER);
  await failWorker(cluster);
  await succeed("service update -d worker -- /bin/work --key=planted7");
  await failWorker(cluster);
  return { cluster, file, tsctl, succeed };
}
