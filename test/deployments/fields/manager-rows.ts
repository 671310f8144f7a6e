/** The rows for how many tasks there are, where they run, and how they are restarted and updated. */
import { ok } from "node:assert";
import { inContainer, inDeploy, inTask, type Row, SECOND, type Seen, type Setting } from "./row.js";

/** Returns a container that exits with a status, in all three ways. */
function exits(service: string, status: number): Row {
  return {
    fields: "container.command",
    service,
    tsctl: ["--entrypoint", `sh -c "exit ${status}"`],
    compose: { entrypoint: ["sh", "-c", `exit ${status}`] },
    api: inContainer({ Command: ["sh", "-c", `exit ${status}`] }),
    stored: inContainer({ Command: ["sh", "-c", `exit ${status}`] }),
  };
}

async function untilEnded({ until, containers }: Seen, count: number): Promise<void> {
  await until(`${count} containers have ended`, async () => {
    return (await containers()).filter(({ FinishedAt }) => Date.parse(FinishedAt) > 0).length === count;
  });
}

/** Returns `update_config` or `rollback_config` in all three ways. */
function policy(of: "update" | "rollback", action: string): Row {
  const config = {
    Parallelism: 2,
    Delay: SECOND / 10,
    Monitor: SECOND / 5,
    MaxFailureRatio: 0.25,
    Order: "start-first",
  };
  const api = { [of === "update" ? "UpdateConfig" : "RollbackConfig"]: { ...config, FailureAction: action } };
  const values = { parallelism: 2, delay: "100ms", monitor: "200ms", max_failure_ratio: 0.25, order: "start-first" };
  const entries = Object.entries({ ...values, failure_action: action });
  return {
    fields: entries.map(([key]) => `${of}.${key}`).join(" "),
    service: "updated",
    tsctl: entries.flatMap(([key, value]) => [`--${of}-${key.replaceAll("_", "-")}`, String(value)]),
    compose: inDeploy({ [`${of}_config`]: Object.fromEntries(entries) }),
    api,
    // The order shows in the containers. The tests of test/manager/orchestrator show what the other values do.
    stored: api,
    async check({ tsctl, containers, name }) {
      await tsctl("service", ...(of === "update" ? ["update", "--env-add", "A=b"] : ["rollback"]), "--quiet", name);
      const [old, next] = (await containers()).slice(-2);
      ok(old && next?.Running, "the task was replaced");
      ok(old.Running || Date.parse(next.StartedAt) < Date.parse(old.FinishedAt), "the new container started first");
    },
  };
}

export function managerRows({ way }: Setting): readonly Row[] {
  const rows: readonly Row[] = [
    {
      fields: "replicated.replicas task.placement.max_replicas",
      service: "crowded",
      tsctl: ["--replicas", "2", "--replicas-max-per-node", "1"],
      compose: inDeploy({ replicas: 2, placement: { max_replicas_per_node: 1 } }),
      api: { Mode: { Replicated: { Replicas: 2 } }, ...inTask({ Placement: { MaxReplicas: 1 } }) },
      taskError: /max replicas per node/,
    },
    {
      fields: "global",
      service: "global",
      tsctl: ["--mode", "global"],
      compose: inDeploy({ mode: "global" }),
      api: { Mode: { Global: {} } },
      // A global task is named after its node, not after a slot.
      async check({ engine, name }) {
        const [container] = await engine<{ Names: string[] }[]>(`/containers/json?filters={"name":["${name}"]}`);
        ok(/_s\.\w{25}\.\w{25}$/.test(container?.Names[0] ?? ""), container?.Names[0]);
      },
    },
    {
      // On one node, a preference changes nothing: see test/manager/scheduler.
      fields: "task.placement.preferences.spread.spread_descriptor",
      service: "global",
      tsctl: ["--placement-pref", "spread=node.labels.zone"],
      compose: inDeploy({ placement: { preferences: [{ spread: "node.labels.zone" }] } }),
      api: inTask({ Placement: { Preferences: [{ Spread: { SpreadDescriptor: "node.labels.zone" } }] } }),
      stored: inTask({ Placement: { Preferences: [{ Spread: { SpreadDescriptor: "node.labels.zone" } }] } }),
    },
    {
      fields: "task.placement.preferences.spread.spread_descriptor",
      tsctl: ["--placement-pref", "spread=zone"],
      compose: inDeploy({ placement: { preferences: [{ spread: "zone" }] } }),
      api: inTask({ Placement: { Preferences: [{ Spread: { SpreadDescriptor: "zone" } }] } }),
      refused: way === "tsctl" && /zone" is not a preference/,
      warned: /preference \\?"zone\\?" has no effect/,
    },
    exits("job", 0),
    {
      fields: "replicated_job.max_concurrent replicated_job.total_completions",
      service: "job",
      tsctl: ["--mode", "replicated-job", "--replicas", "2", "--max-concurrent", "2"],
      compose: inDeploy({ mode: "replicated-job", replicas: 2 }),
      api: { Mode: { ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 2 } } },
      stored: { Mode: { ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 2 } } },
      check: (seen) => untilEnded(seen, 2),
    },
    exits("each", 0),
    {
      fields: "global_job",
      service: "each",
      tsctl: ["--mode", "global-job"],
      compose: inDeploy({ mode: "global-job" }),
      api: { Mode: { GlobalJob: {} } },
      check: ({ until, tsctl, name }) =>
        until("the job is complete", async () =>
          /1\/1 completed/.test(await tsctl("service", "ls", "-f", `name=${name}`)),
        ),
    },
    exits("failing", 3),
    {
      fields: "task.restart.condition task.restart.delay task.restart.max_attempts task.restart.window",
      service: "failing",
      tsctl: [
        ...["--restart-condition", "on-failure", "--restart-delay", "1s"],
        ...["--restart-max-attempts", "1", "--restart-window", "1h"],
      ],
      compose: inDeploy({ restart_policy: { condition: "on-failure", delay: "1s", max_attempts: 1, window: "1h" } }),
      api: inTask({ RestartPolicy: { Condition: "on-failure", Delay: SECOND, MaxAttempts: 1, Window: 3600 * SECOND } }),
      stored: inTask({
        RestartPolicy: { Condition: "on-failure", Delay: SECOND, MaxAttempts: 1, Window: 3600 * SECOND },
      }),
      async check(seen) {
        await untilEnded(seen, 2);
        const [first, second] = await seen.containers();
        ok(Date.parse(second!.StartedAt) - Date.parse(first!.FinishedAt) >= 1000, "the restart was delayed");
        await seen.until("no further task is wanted", async () => {
          return (
            (await seen.tsctl("service", "ps", "--format", "{{.DesiredState}}", seen.name)).match(/^shutdown$/gim)
              ?.length === 2
          );
        });
      },
    },
    policy("update", "rollback"),
    policy("rollback", "continue"),
    {
      // Only an update can show it: see test/engine-api/docker-day.test.ts.
      fields: "task.force_update",
      service: "updated",
      tsctl: null,
      compose: null,
      api: inTask({ ForceUpdate: 3 }),
      stored: inTask({ ForceUpdate: 3 }),
    },
    {
      fields: "task.placement.constraints",
      service: "bound",
      tsctl: ["--constraint", "node.hostname==other"],
      compose: inDeploy({ placement: { constraints: ["node.hostname == other"] } }),
      api: inTask({ Placement: { Constraints: ["node.hostname==other"] } }),
      taskError: /constraints/,
    },
    {
      fields: "task.placement.platforms.os task.placement.platforms.architecture",
      service: "foreign",
      tsctl: ["--platform", "linux/s390x", "--no-resolve-image"],
      compose: { platform: "linux/s390x" },
      api: inTask({ Placement: { Platforms: [{ OS: "linux", Architecture: "s390x" }] } }),
      taskError: /platform/,
    },
    {
      fields: "task.resources.reservations.nano_cpus",
      service: "greedy",
      tsctl: ["--reserve-cpu", "900"],
      compose: inDeploy({ resources: { reservations: { cpus: 900 } } }),
      api: inTask({ Resources: { Reservations: { NanoCPUs: 900e9 } } }),
      taskError: /insufficient resources/,
    },
  ];
  return rows.map((row) => ({ ...row, isOnOneNetwork: true }));
}
