/** The stack "shop" on a real manager, whose tasks do what the names of their images say. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole, TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { Deployment_State as State } from "../../../src/api/generated/tswarm/v1/deployments.js";
import { servicesOf } from "../../../src/manager/features/monitoring/history/release-records.js";
import { deploymentsOf } from "../../../src/manager/features/stacks/deployments/records.js";
import type { ManagerOptions } from "../../../src/manager/manager-options.js";
import { isOnNode } from "../../../src/manager/task-rules/task-life.js";
import { containerOf } from "../../../src/model/workload.js";
import { execute, start } from "../../cli/run.js";
import { admit } from "../admitted-nodes.js";
import { nodeId, TestCluster } from "../test-cluster.js";

const imageOf = ({ spec }: Pick<Task, "spec">) => containerOf(spec)!.image;

/** The manager's clock stands still, so an update that is monitored would never end, and no restart would come. */
export function app(image: string, more: object = {}, labels: object = {}): object {
  const now = { failure_action: "continue" };
  return {
    image,
    deploy: { labels, update_config: now, rollback_config: now, restart_policy: { condition: "none" } },
    ...more,
  };
}

export const AFTER_MIGRATION = { depends_on: { migrate: { condition: "service_completed_successfully" } } };

export async function startShop(t: ExecutionContext, options: Partial<ManagerOptions> = {}) {
  t.timeout(300_000);
  const cluster = await TestCluster.start(t, 1, options);
  const { store } = cluster.manager;
  const agent = cluster.agents[0]!;
  const migrations = new Map<string, string>();
  /** The states in which the tasks of some images end, or stay. */
  const fates = new Map<string, TaskState>();
  agent.outcome = (task) => {
    const image = imageOf(task);
    const isMigration = image.startsWith("migrate") || task.jobIteration !== undefined;
    if (isMigration) migrations.set(task.id, image);
    if (fates.has(image) && (isMigration || fates.get(image) !== TaskState.COMPLETE)) return fates.get(image)!;
    if (image.endsWith("bad")) return TaskState.FAILED;
    if (image.endsWith("slow")) return isMigration ? TaskState.RUNNING : TaskState.STARTING;
    return isMigration ? TaskState.COMPLETE : TaskState.RUNNING;
  };
  const args = (line: string) => ["-s", cluster.socket, ...line.trim().split(" ")];
  const living = () => store.view((read) => read.all("task").filter(isOnNode));
  const states = () => store.view(deploymentsOf).map(({ state }) => State[state]);
  const begun = (image: string) =>
    living().find((task) => imageOf(task) === image && task.status!.state >= TaskState.STARTING);
  const untilBegun = (image: string) => cluster.until(`${image} has begun`, () => begun(image) !== undefined);
  let files = 0;
  return {
    cluster,
    agent,
    fates,
    living,
    states,
    untilBegun,
    /** @param name for `up`, which refuses another file than that of its last run */
    deploy(services: object, flags = "", more: object = {}, name = `compose${files++}.yaml`) {
      const file = join(cluster.dir, name);
      writeFileSync(file, JSON.stringify({ services, ...more }));
      return `stack deploy --resolve-image never --verify 0s -c ${file} shop ${flags}`;
    },
    outcome: (line: string) => execute(args(line)),
    async run(line: string, status = 0) {
      const outcome = await execute(args(line));
      t.is(outcome.status, status, `${line}: ${outcome.stderr}`);
      return outcome;
    },
    begin(line: string) {
      const running = start(args(line));
      t.teardown(() => running.signal("SIGKILL"));
      return running;
    },
    /** Lets the task of a slow image go on. */
    async settle(image: string, state: TaskState) {
      await untilBegun(image);
      fates.set(image, state);
      await agent.report(begun(image)!.id, state);
    },
    untilState: (state: string) => cluster.until(`the deployment is ${state}`, () => states().at(-1) === state),
    images: () =>
      store
        .view((read) => servicesOf(read, "shop"))
        .map(({ spec }) => imageOf({ spec: spec!.task }))
        .sort(),
    migrations: () => [...migrations.values()],
  };
}

/** @param driver "tsctl" runs the deployments itself, because a second manager has not said that it can */
export async function startShopFor(t: ExecutionContext, driver: string) {
  const shop = await startShop(t);
  if (driver === "tsctl") await admit(shop.cluster.manager.store, nodeId(2), NodeRole.MANAGER);
  return shop;
}

export const chain = (db: string, api: string) => ({
  db: app(`db:${db}`),
  api: app(`api:${api}`, { depends_on: ["db"] }),
});
export const migrating = (migration: string, web: string) => ({
  migrate: { image: `migrate:${migration}` },
  web: app(`web:${web}`, AFTER_MIGRATION),
});
