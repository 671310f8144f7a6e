/**
 * Expands secrets and configs that are templates, for each task on its own. These templates can use all that a task's templates can, the task's
 * environment, and its other secrets and configs by the names of their files in the task.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ConfigSpec, SecretSpec, ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { readWorkload, type WorkloadSettings } from "../workload.js";
import { FUNCTIONS, type Functions, takes } from "./functions.js";
import { TemplateError } from "./syntax.js";
import { SAMPLE_NODE, sampleTask, type TemplateNode, templateContextOf } from "./task-template.js";
import { Template } from "./template.js";

/** Looks up secrets and configs by their ids. */
export interface PayloadSpecs {
  secret(id: string): SecretSpec | undefined;
  config(id: string): ConfigSpec | undefined;
}

type Payload = Pick<ConfigSpec, "annotations" | "data" | "templating">;

/** The only kind of template that is supported, by the name that Docker has for it. */
const DRIVER = "golang";

/** Expands a secret or config for a task. @returns what the task finds in its file @throws TemplateError */
export function expandPayload(payload: Payload, task: Task, node: TemplateNode, specs: PayloadSpecs): Uint8Array {
  if (!payload.templating) return payload.data;
  const functions = functionsOf(readWorkload(task.spec).settings, specs);
  return Buffer.from(attempt(payload, (text) => new Template(text, functions).fill(templateContextOf(task, node))));
}

/** Checks a template for errors that would occur in any service that uses it. @throws TemplateError */
export function checkPayload(payload: Payload): void {
  if (!payload.templating) return;
  const text = takes(1, 1, () => "");
  const functions = { ...FUNCTIONS, secret: text, config: text, env: text };
  const context = templateContextOf(sampleTask({} as ServiceSpec), SAMPLE_NODE);
  attempt(payload, (template) => new Template(template, functions).check(context, "sample"));
}

/** Checks a service's secrets and configs for errors that would occur in every one of its tasks. @throws TemplateError */
export function checkPayloadsOf(service: ServiceSpec, specs: PayloadSpecs): void {
  const task = sampleTask(service);
  const { settings } = readWorkload(task.spec);
  const payloads = [
    ...settings.secrets.map(({ secretId }) => specs.secret(secretId)),
    ...settings.configs.map(({ configId }) => specs.config(configId)),
  ];
  const functions = functionsOf(settings, specs);
  for (const payload of payloads) {
    if (payload?.templating)
      attempt(payload, (text) => new Template(text, functions).check(templateContextOf(task, SAMPLE_NODE)));
  }
}

/** Returns the functions for these templates. Another secret or config is inserted as it was created: templates are not expanded recursively. */
function functionsOf({ secrets, configs, env }: WorkloadSettings, specs: PayloadSpecs): Functions {
  const files = {
    secret: new Map(secrets.map(({ secretId, target }) => [target?.value.name, secretId])),
    config: new Map(
      configs.map(({ configId, target }) => [target?.$case === "file" ? target.value.name : undefined, configId]),
    ),
  };
  const read = (kind: "secret" | "config") =>
    takes(1, 1, (name) => {
      const id = typeof name === "string" ? files[kind].get(name) : undefined;
      if (id === undefined) {
        const names = [...files[kind].keys()].filter((one) => one !== undefined);
        throw new Error(
          `the service has no ${kind} with the target "${name}"${names.length > 0 ? ` (its targets: ${names.join(", ")})` : ""}`,
        );
      }
      const payload = specs[kind](id);
      if (!payload) throw new Error(`${kind} ${name} is not on this node`);
      return textOf(payload.data, `${kind} ${name}`);
    });
  const variables = new Map(
    env.filter((text) => text.includes("=")).map((text) => [text.split("=", 1)[0], text.slice(text.indexOf("=") + 1)]),
  );
  return {
    ...FUNCTIONS,
    secret: read("secret"),
    config: read("config"),
    env: takes(1, 1, (name) => variables.get(String(name)) ?? ""),
  };
}

function attempt<T>({ annotations, data, templating }: Payload, run: (template: string) => T): T {
  const name = annotations?.name ?? "";
  if (templating?.name !== DRIVER) {
    throw new TemplateError(`${name}: unknown template driver ${templating?.name}: use ${DRIVER}`, 0, true);
  }
  let template = "";
  try {
    template = textOf(data, "it");
    return run(template);
  } catch (error) {
    if (error instanceof TemplateError) {
      const line = template.slice(0, error.at).split("\n").length;
      throw new TemplateError(`${name}, line ${line}: ${error.message}`, error.at, error.isCertain);
    }
    throw new TemplateError(`${name}: ${(error as Error).message}`, 0, true);
  }
}

function textOf(data: Uint8Array, what: string): string {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(data);
  } catch {
    throw new Error(`${what} is not valid UTF-8, which templates require`);
  }
}
