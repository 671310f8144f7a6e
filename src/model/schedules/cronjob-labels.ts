/** Translates the labels of swarm-cronjob into those of a schedule. The module is pure. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { RestartPolicy_RestartCondition as RestartCondition } from "../../api/generated/docker/swarmkit/v1/types.js";
import { PRE_START_LABEL, stepsOf } from "../hooks/pre-start.js";
import { parseImage } from "../images/image-reference.js";
import { DEFAULT_RESTART } from "../policy-defaults.js";
import { isJob } from "../service-spec.js";
import { containerOf } from "../workload.js";
import { parseCron } from "./cron.js";
import { OVERLAP_LABEL, PAUSED_LABEL, SCHEDULE_LABEL, TIME_ZONE_LABEL } from "./labels.js";
import { cronProblem } from "./schedule.js";

const PREFIX = "swarm.cronjob.";
export const CRONJOB_SCHEDULE_LABEL = `${PREFIX}schedule`;
const SWITCHES = ["enable", "skip-running", "registry-auth", "query-registry"];
/** swarm-cronjob sets "scaledown" itself. */
const KNOWN = [...SWITCHES, "schedule", "replicas", "scaledown"];
/** As Go's strconv.ParseBool. */
const TRUE = /^(?:1|t|T|true|True|TRUE)$/;
const FALSE = /^(?:0|f|F|false|False|FALSE)$/;
/** From the second to the day of week. */
const FIELD_BOUNDS = [
  { first: 0, count: 60 },
  { first: 0, count: 60 },
  { first: 0, count: 24 },
  { first: 1, count: 31 },
  { first: 1, count: 12 },
  { first: 0, count: 7 },
];

export interface Cronjob {
  /** The service's labels, with those of a schedule filled in where it does not have them. */
  readonly labels: Readonly<Record<string, string>>;
  readonly isEnabled: boolean;
  /** How many tasks a run of a replicated service has. */
  readonly replicas: number;
  /** Why it cannot be scheduled. */
  readonly refusal: string | undefined;
  /** The labels that have no effect, although it is scheduled. */
  readonly notes: readonly string[];
}

export function hasCronjobLabels(spec: ServiceSpec | undefined): boolean {
  return Object.keys(spec?.annotations?.labels ?? {}).some((name) => name.startsWith(PREFIX));
}

/** Whether a service runs swarm-cronjob itself. */
export function isCronjobScheduler(spec: ServiceSpec | undefined): boolean {
  const path = parseImage(containerOf(spec?.task)?.image ?? "")?.path ?? "";
  const isStopped = spec?.mode?.$case === "replicated" && spec.mode.value.replicas === 0;
  return path.split("/").at(-1) === "swarm-cronjob" && !isStopped;
}

/** @param timeZone for an expression that names none; empty for UTC */
export function readCronjob(spec: ServiceSpec, timeZone: string): Cronjob {
  const own = spec.annotations?.labels ?? {};
  const isOn = (name: string) => TRUE.test(own[PREFIX + name] ?? "");
  const [, zone = timeZone, written = ""] = /^(?:(?:CRON_)?TZ=(\S+)\s+)?(.*)$/s.exec(
    own[CRONJOB_SCHEDULE_LABEL] ?? "",
  )!;
  const expression = ownExpression(written);
  const isEnabled = isOn("enable");
  const labels = {
    [TIME_ZONE_LABEL]: zone || "UTC",
    // swarm-cronjob forces an update, which stops the tasks that still run.
    [OVERLAP_LABEL]: isOn("skip-running") ? "skip" : "replace",
    ...own,
    [SCHEDULE_LABEL]: expression,
    ...(isEnabled ? {} : { [PAUSED_LABEL]: "true" }),
  };
  const [refusal] = refusals(spec, () => parseCron(expression, zone));
  const replicas = Number(own[`${PREFIX}replicas`] ?? 1);
  return { labels, isEnabled, replicas, refusal, notes: [...notes(spec, isOn)] };
}

/**
 * Rewrites what robfig/cron, the parser of swarm-cronjob, reads differently. There a star with the step 1 is a star, which leaves the choice of days to the
 * other field of days, and a step may be longer than its field.
 */
function ownExpression(written: string): string {
  const given = written.trim().split(/\s+/);
  if (written.startsWith("@") || given.length < 5 || given.length > 6) return written;
  const bounds = FIELD_BOUNDS.slice(-given.length);
  const fields = given.map((field, at) => {
    const { first, count } = bounds[at]!;
    return field.replace(/([^,/-]+)(?:-[^,/]+)?\/(\d+)/g, (range, start: string, step: string) =>
      Number(step) <= count ? range : start.replace(/^[*?]$/, String(first)),
    );
  });
  const days = [fields.length - 3, fields.length - 1];
  if (days.every((at) => fields[at] !== "*")) {
    for (const at of days) if (/(?:^|,)[*?]\/0*1(?:,|$)/.test(fields[at]!)) fields[at] = "*";
  }
  return fields.join() === given.join() ? written : fields.join(" ");
}

function* refusals(spec: ServiceSpec, parse: () => unknown): Iterable<string> {
  const labels = spec.annotations?.labels ?? {};
  for (const name of ["enable", "schedule"]) {
    if (labels[PREFIX + name] === undefined) yield `label ${PREFIX}${name} is missing`;
  }
  for (const name of SWITCHES) {
    const text = labels[PREFIX + name] ?? "false";
    if (!TRUE.test(text) && !FALSE.test(text))
      yield `label ${PREFIX}${name}: ${JSON.stringify(text)} is not true or false`;
  }
  const problem = cronProblem(parse);
  if (problem !== undefined) yield `label ${CRONJOB_SCHEDULE_LABEL}: ${problem}`;
  const replicas = labels[`${PREFIX}replicas`] ?? "1";
  if (!/^[1-9]\d{0,5}$/.test(replicas)) {
    yield `label ${PREFIX}replicas: ${JSON.stringify(replicas)} is not a number from 1 to 999999`;
  }
  if (stepsOf(spec).length > 0) yield `a job cannot have the label ${PRE_START_LABEL}; run the steps in its command`;
  const isIdle = isJob(spec) || (spec.mode?.$case === "replicated" && spec.mode.value.replicas === 0);
  if (!isIdle && (spec.task?.restart ?? DEFAULT_RESTART).condition === RestartCondition.ANY) {
    yield "the service runs all the time, and tswarm does not restart services on a schedule; to make it a job, set the restart condition to none or on-failure";
  }
}

function* notes(spec: ServiceSpec, isOn: (name: string) => boolean): Iterable<string> {
  const labels = spec.annotations?.labels ?? {};
  for (const name of Object.keys(labels)) {
    if (name.startsWith(PREFIX) && !KNOWN.includes(name.slice(PREFIX.length))) yield `label ${name} is unknown`;
  }
  if (labels[`${PREFIX}replicas`] !== undefined && spec.mode?.$case !== "replicated") {
    yield `label ${PREFIX}replicas has no effect unless the service's mode is replicated`;
  }
  if (isOn("query-registry")) {
    yield `label ${PREFIX}query-registry has no effect; the runs use the image of the service's last update`;
  }
  if (isOn("registry-auth") && !containerOf(spec.task)?.pullOptions) {
    yield `label ${PREFIX}registry-auth has no effect; update the service with --with-registry-auth`;
  }
}
