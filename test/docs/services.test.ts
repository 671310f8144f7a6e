/** Compares the defaults and flags in docs/reference/services.md with those of the programs. */
import test from "ava";
import {
  UpdateConfig_FailureAction as FailureAction,
  RestartPolicy_RestartCondition as RestartCondition,
  UpdateConfig_UpdateOrder as UpdateOrder,
} from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { durationMs } from "../../src/api/time.js";
import { HeartbeatPeriod } from "../../src/manager/dispatcher/node-sessions.js";
import { historyLimitOf } from "../../src/manager/orchestrator/service-store-view.js";
import { DEFAULT_DRAIN_TIMEOUT_MS } from "../../src/model/network/service-traffic.js";
import { DEFAULT_RESTART, DEFAULT_UPDATE } from "../../src/model/policy-defaults.js";
import { stopGraceMs } from "../../src/model/task-limits.js";
import { LIMITS } from "../../src/model/verdict/limits.js";
import { sourceText } from "../sources.js";
import { chapters, rows } from "./markdown.js";

const GUIDE = "docs/services.md";
const PAGE = "docs/reference/services.md";
const DEFAULTS = "Defaults and limits";

test("the page's defaults are the sources'", (t) => {
  const seconds = (ms: number) => `${ms / 1000} s`;
  const minutes = (ms: number) => `${ms / 60_000} min`;
  const of = (duration: Parameters<typeof durationMs>[0]) => durationMs(duration, 0);
  const heartbeat = new HeartbeatPeriod().settings;
  const { condition, delay, maxAttempts, window } = DEFAULT_RESTART;
  const { parallelism, monitor, maxFailureRatio, failureAction, order } = DEFAULT_UPDATE;
  const none = (value: number) => (value === 0 ? "none" : String(value));
  const values: Readonly<Record<string, string>> = {
    "restart: condition, delay": `${RestartCondition[condition].toLowerCase()}, ${seconds(of(delay))}`,
    "restart: attempts, window": `${maxAttempts === 0 ? "no limit" : maxAttempts}, ${of(window) === 0 ? "no limit" : of(window)}`,
    "update and rollback: slots at once": String(parallelism),
    "update and rollback: delay between slots": none(of(DEFAULT_UPDATE.delay)),
    "update and rollback: monitor": seconds(of(monitor)),
    "update and rollback: failures that are tolerated": none(maxFailureRatio),
    "update and rollback: when it fails": FailureAction[failureAction].toLowerCase(),
    "update and rollback: order": UpdateOrder[order].toLowerCase().replace("_", "-"),
    "update: progress deadline": minutes(LIMITS.progressMs),
    "stop: connections may finish, while another task serves": seconds(DEFAULT_DRAIN_TIMEOUT_MS),
    "stop: grace period": seconds(stopGraceMs(undefined)),
    "task history of a slot": `${historyLimitOf(undefined)} tasks`,
    heartbeat: `${seconds(heartbeat.periodMs)}, ± 10 %`,
    "time without a heartbeat until a node is down": `${heartbeat.graceFactor} heartbeats`,
  };
  const page = new Map(defaults().map(([what, value]) => [what!, value!]));
  for (const [what, value] of Object.entries(values)) t.is(page.get(what), value, what);
});

test("flags that the pages on services name are documented", (t) => {
  const known = sourceText("docs/tsctl.md") + sourceText("docs/reference/containers.md");
  const flags = new Set((sourceText(GUIDE) + sourceText(PAGE)).match(/--[a-z][a-z-]+/g));
  t.true(flags.size > 20);
  t.deepEqual(
    [...flags].filter((flag) => !known.includes(`\`${flag}`) && !known.includes(` ${flag} `)),
    [],
  );
});

/** Cells of the table of defaults, without its head. */
function defaults(): readonly (readonly string[])[] {
  return rows(chapters(PAGE).get(DEFAULTS)!)
    .slice(1)
    .map((row) => row.split(" | "));
}
