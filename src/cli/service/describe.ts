import type { TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  RestartPolicy_RestartCondition as Condition,
  UpdateConfig_FailureAction as FailureAction,
  UpdateConfig_UpdateOrder as Order,
  type RestartPolicy,
  type UpdateConfig,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { ProcessSpec } from "../../api/generated-json/tswarm/v1/process.js";
import { type HookKey, hooksOf } from "../../model/hooks/lifecycle-hooks.js";
import { withoutLabelEntries } from "../../model/process/process-labels.js";
import {
  hasSinglePrimary,
  keepsUnhealthy,
  PRIMARY_CHECK_LABEL,
  primaryCheckOf,
} from "../../model/readiness/readiness-checks.js";
import { secretVariablesOf, variableEntries } from "../../model/secrets/secret-variables.js";
import { containerLabelOf, PROCESS_TYPE_URL, readWorkload, type Workload } from "../../model/workload.js";
import type { NameOf } from "../names.js";
import type { PayloadTypes } from "../render/protobuf-json.js";
import type { Section } from "../render/sections.js";
import { formatEnum, resourcesText } from "../render/words.js";
import { formatDuration } from "../values/duration.js";
import { quote } from "../values/shell-words.js";
import { containerSections, logDriverText } from "./describe-container.js";
import { fileText } from "./spec/files.js";
import { genericText } from "./spec/generic-resource.js";
import { healthText } from "./spec/health.js";
import { mountText } from "./spec/mounts.js";
import { platformText } from "./spec/platforms.js";
import { ulimitText } from "./spec/rights.js";

/** The payloads that the JSON shows as objects. */
export const PAYLOADS: PayloadTypes = {
  [PROCESS_TYPE_URL]: (payload) => ProcessSpec.toJSON(ProcessSpec.decode(payload)),
};

/** Describes what a task runs, and how. */
export function runtimeSections(task: TaskSpec | undefined): Section[] {
  const workload = readWorkload(task);
  const { dns, ...settings } = workload.settings;
  const fromSecrets = Object.entries(secretVariablesOf(task)).map(([name, source]) => `${name} from secret ${source}`);
  const hookLines = (key: HookKey) => hooksOf(task, key).map(({ command }) => command.map(quote).join(" "));
  return [
    ["Runtime", workload.runtime],
    ["Problem", (workload.kind === "other" && workload.problem) || ""],
    ["Image", workload.kind === "container" ? workload.spec.image : ""],
    ["Command", commandOf(workload).map(quote).join(" ")],
    ["Directory", settings.dir],
    ["User", [settings.user, ...settings.groups].filter(Boolean).join(" ")],
    ["Hostname", settings.hostname],
    ["Environment", [...variableEntries({}, withoutLabelEntries(settings.env)), ...fromSecrets]],
    ["After the start", hookLines("post_start")],
    ["Before the stop", hookLines("pre_stop")],
    ["Stop signal", settings.stopSignal],
    ["Stop grace period", settings.stopGracePeriod ? formatDuration(settings.stopGracePeriod) : ""],
    ["Health check", healthText(settings.healthcheck)],
    ["When unhealthy", keepsUnhealthy(task) ? "gets no traffic, and keeps running" : ""],
    ["Primary check", primaryCheckText(task)],
    ["Secrets", settings.secrets.map(({ secretName, target }) => fileText(secretName, target?.value))],
    [
      "Configs",
      settings.configs.map(({ configName, target }) =>
        fileText(configName, target?.$case === "file" ? target.value : undefined),
      ),
    ],
    ["Mounts", settings.mounts.map(mountText)],
    ["Capabilities added", settings.capabilityAdd.join(" ")],
    ["Capabilities dropped", settings.capabilityDrop.join(" ")],
    ["Ulimits", settings.ulimits.map(ulimitText)],
    ["Process limit", settings.pidsLimit > 0 ? String(settings.pidsLimit) : ""],
    ["Hosts", settings.hosts],
    [
      "DNS",
      [...dns.nameservers, ...dns.search.map((one) => `search ${one}`), ...dns.options.map((one) => `option ${one}`)],
    ],
    ...(workload.kind === "container" ? containerSections(workload.spec) : []),
  ];
}

function primaryCheckText(task: TaskSpec | undefined): string {
  const check = primaryCheckOf(task);
  if (!check) return "";
  const times = `every ${check.intervalMs / 1000}s, timeout ${check.timeoutMs / 1000}s, ${check.retries} retries`;
  return `${containerLabelOf(task, PRIMARY_CHECK_LABEL)} (${times}${hasSinglePrimary(task) ? ", single primary" : ""})`;
}

function commandOf(workload: Workload): readonly string[] {
  if (workload.kind === "process") return workload.spec.command;
  return workload.kind === "container" ? [...workload.spec.command, ...workload.spec.args] : [];
}

/** Describes the networks, resources, placement, log driver and restart policy of a task. */
export function taskSpecSections(task: TaskSpec | undefined, networkOf: NameOf): Section[] {
  return [
    [
      "Networks",
      (task?.networks ?? []).map(({ target, aliases }) =>
        [networkOf(target), ...aliases.map((alias) => `alias=${alias}`)].join(" "),
      ),
    ],
    ...taskSettingSections(task),
  ];
}

/** The same without the networks, which a task shows with its addresses. */
export function taskSettingSections(task: TaskSpec | undefined): Section[] {
  const placement = task?.placement;
  return [
    ["Limits", resourcesText(task?.resources?.limits)],
    [
      "Reservations",
      [resourcesText(task?.resources?.reservations), ...(task?.resources?.reservations?.generic ?? []).map(genericText)]
        .filter(Boolean)
        .join(", "),
    ],
    [
      "Placement",
      [
        ...(placement?.constraints ?? []),
        ...(placement?.preferences ?? []).map(({ Preference }) => `spread=${Preference?.value.spreadDescriptor}`),
        ...(placement?.platforms.length ? [placement.platforms.map(platformText).join(" or ")] : []),
        ...(placement && placement.maxReplicas > 0 ? [`at most ${placement.maxReplicas} per node`] : []),
      ],
    ],
    ["Log driver", logDriverText(task?.logDriver)],
    ["Restart", restartText(task?.restart)],
  ];
}

function restartText(restart: RestartPolicy | undefined): string {
  if (restart === undefined) return "";
  const parts = [formatEnum(Condition, restart.condition).replaceAll(" ", "-")];
  if (restart.delay) parts.push(`delay ${formatDuration(restart.delay)}`);
  if (restart.maxAttempts > 0) parts.push(`at most ${restart.maxAttempts} attempts`);
  if (restart.window) parts.push(`window ${formatDuration(restart.window)}`);
  return parts.join(", ");
}

/** Describes in one line how updates (or rollbacks) proceed; empty when the cluster's defaults apply. */
export function updateText(update: UpdateConfig | undefined): string {
  if (update === undefined) return "";
  const parts = [
    update.parallelism === 0 ? "all at once" : `${update.parallelism} at once`,
    formatEnum(Order, update.order).replaceAll(" ", "-"),
    `on failure ${formatEnum(FailureAction, update.failureAction)}`,
  ];
  if (update.delay) parts.push(`delay ${formatDuration(update.delay)}`);
  if (update.monitor) parts.push(`monitor ${formatDuration(update.monitor)}`);
  if (update.maxFailureRatio > 0) parts.push(`max failure ratio ${Number(update.maxFailureRatio.toFixed(4))}`);
  return parts.join(", ");
}
