/**
 * Expands templates in what a service's tasks run: `{{.Task.Slot}}` in the environment, the hostname and the mounts. Docker expands templates in the
 * same places with the same data.
 */
import { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Mount } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ONE_OFF_LABEL, taskName } from "../labels/task-label.js";
import { processRuntime, readWorkload } from "../workload.js";
import { TemplateError } from "./syntax.js";
import { Template } from "./template.js";
import type { Struct } from "./values.js";

/** The properties of a task's node that templates can use. */
export interface TemplateNode {
  readonly id: string;
  readonly hostname: string;
  readonly architecture: string;
  readonly os: string;
}

/** Expands the templates of a task. @returns the task with its templates filled in @throws TemplateError */
export function expandTask(task: Task, node: TemplateNode): Task {
  if (!task.spec) return task;
  const context = templateContextOf(task, node);
  const spec = expandSpec(task.spec, (text) => new Template(text).fill(context));
  return spec === task.spec ? task : { ...task, spec };
}

/** Checks a service's templates for errors that would occur on every node. @throws TemplateError */
export function checkTemplates(service: ServiceSpec): void {
  if (!service.task) return;
  const context = templateContextOf(sampleTask(service), SAMPLE_NODE);
  expandSpec(service.task, (text) => {
    new Template(text).check(context);
    return text;
  });
}

/** Returns a template that expands to the text itself. */
export function escapeTemplate(text: string): string {
  return text.replaceAll("{{", '{{"{{"}}');
}

/** Returns a specification whose tasks get its texts as they are, on any node. */
export function asText(task: TaskSpec): TaskSpec {
  return expandSpec(task, escapeTemplate);
}

/** Returns the data that a task's templates can refer to. */
export function templateContextOf(task: Task, node: TemplateNode): Struct {
  return {
    Service: {
      ID: task.annotations?.labels[ONE_OFF_LABEL] ?? task.serviceId,
      Name: task.serviceAnnotations?.name ?? "",
      Labels: new Map(Object.entries(task.serviceAnnotations?.labels ?? {})),
    },
    Node: {
      ID: node.id,
      Hostname: node.hostname,
      Platform: { Architecture: node.architecture, OS: node.os },
    },
    Task: { ID: task.id, Name: taskName(task), Slot: task.slot > 0 ? String(task.slot) : task.nodeId },
  };
}

const SAMPLE_ID = "0".repeat(25);
/** A node with names as long as names can be, so that a template may take a part of them. */
export const SAMPLE_NODE: TemplateNode = {
  id: SAMPLE_ID,
  hostname: "n".repeat(63),
  architecture: "x86_64",
  os: "linux",
};

/** Returns a task such as the service will have, for checks. */
export function sampleTask({ annotations, task }: ServiceSpec): Task {
  const ids = { id: SAMPLE_ID, serviceId: SAMPLE_ID, nodeId: SAMPLE_ID };
  return { ...Task.fromPartial({ ...ids, slot: 1 }), serviceAnnotations: annotations, spec: task };
}

type Fill = (template: string) => string;

function expandSpec(task: TaskSpec, fillTemplate: Fill): TaskSpec {
  const workload = readWorkload(task);
  if (workload.kind === "other") return task;
  let hasTemplates = false;
  const fill = (text: string, what: string): string => {
    if (!text.includes("{{")) return text;
    hasTemplates = true;
    try {
      return fillTemplate(text);
    } catch (error) {
      if (!(error instanceof TemplateError)) throw error;
      throw new TemplateError(`${what}: ${error.message}`, error.at, error.isCertain);
    }
  };
  const { env, hostname, mounts } = workload.settings;
  const settings = {
    env: env.map((text) => {
      const [name] = text.split("=", 1) as [string];
      return name + fill(text.slice(name.length), `environment variable ${name}`);
    }),
    hostname: fill(hostname, "hostname"),
    mounts: mounts.map((mount) => expandMount(mount, fill)),
  };
  if (!hasTemplates) return task;
  if (workload.kind === "process") return { ...task, runtime: processRuntime({ ...workload.spec, ...settings }) };
  return { ...task, runtime: { $case: "container", value: { ...workload.spec, ...settings } } };
}

function expandMount(mount: Mount, fill: (text: string, what: string) => string): Mount {
  const { source, target, volumeOptions } = mount;
  const driver = volumeOptions?.driverConfig;
  const fillAll = (texts: Readonly<Record<string, string>>, what: string) =>
    Object.fromEntries(
      Object.entries(texts).map(([key, text]) => [key, fill(text, `${what} ${key} of mount ${target}`)]),
    );
  return {
    ...mount,
    source: fill(source, `source of mount ${target}`),
    target: fill(target, `target of mount ${target}`),
    volumeOptions: volumeOptions && {
      ...volumeOptions,
      labels: fillAll(volumeOptions.labels, "volume label"),
      driverConfig: driver && { ...driver, options: fillAll(driver.options, "driver option") },
    },
  };
}
