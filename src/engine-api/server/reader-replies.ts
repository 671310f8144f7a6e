/** Hides values in what a read-only client is told about the containers, images, volumes and events of the node's engine. */
import {
  argumentsAfter,
  checkWithoutArguments,
  HIDDEN,
  processWithoutArguments,
  scriptWithoutArguments,
  withoutArguments,
} from "../../model/secrets/hidden-arguments.js";
import {
  hidden,
  labelFilterRefusal,
  viewerContainerLabels,
  viewerLabels,
  viewerVariable,
} from "../../model/secrets/viewer-forms.js";
import { labelFilters } from "../../operations/filters.js";
import { jsonText, parseJson } from "../json.js";
import { ApiError, type ApiReply } from "../route.js";
import { parseFilters } from "../swarm/filters.js";
import { jsonOf } from "./backends.js";
import type { EngineProxy, EngineRequest } from "./engine-proxy.js";
import { wholeLines } from "./event-routes.js";
import { parseTarget } from "./router.js";

type Fields = Readonly<Record<string, unknown>>;
type Values = Readonly<Record<string, string>>;
/** Gets the value of a field, which is not null, and the object that has it. */
type Rule = (value: never, owner: Fields) => unknown;

const EVENTS = "/events";
const DESCRIBING = /^\/(containers\/(json|[^/]+\/(json|top))|(images|volumes|system)(\/.*)?|events)$/;
/** The engine names the command of each health check and each `docker exec` in these events. */
const EXEC = /(?<=^exec_\w+: ).*/s;

/** The keys of these objects are names that users, plugins or the engine's drivers have chosen. */
const USERS_KEYS: ReadonlySet<string> = new Set(["NetworkSettings", "Sysctls", "Annotations", "StorageOpt", "Status"]);

/** By the names of fields, at any depth: the list, the details and the disk usage describe a container alike. */
const RULES: Readonly<Record<string, Rule>> = {
  Env: (entries: readonly string[]) => entries.map(viewerVariable),
  Path: (path: string, { Args }) => (Args === undefined ? path : (withoutArguments([path])[0] ?? "")),
  Args: (words: readonly string[]) => argumentsAfter(["the program in Path"], words),
  Entrypoint: withoutArguments,
  Cmd: (words: readonly string[], { Entrypoint }) => argumentsAfter((Entrypoint as string[] | null) ?? [], words),
  Command: scriptWithoutArguments,
  Test: checkWithoutArguments,
  Processes: (rows: readonly string[][]) => rows.map(processWithoutArguments),
  Labels: shownLabels,
  Attributes: shownLabels,
  Action: shownAction,
  status: shownAction,
  // Of a volume, its mount and a log driver.
  Options: (options: Values) => (Array.isArray(options) ? options : hidden(options)),
  LogConfig: (driver: { Config: Values | null }) => ({ ...driver, Config: hidden(driver.Config ?? {}) }),
  // The engine's errors about a start or a check quote commands.
  Error: (text: string) => text && HIDDEN,
  Output: (text: string) => text && HIDDEN,
};

/** @returns undefined for a path whose replies have no values, or have them hidden by the cluster's routes */
export function engineFilter(path: string, keepsEnvironment: boolean): ((reply: ApiReply) => ApiReply) | undefined {
  if (!DESCRIBING.test(path)) return undefined;
  const { Env: _, ...others } = RULES;
  const rules = keepsEnvironment ? others : RULES;
  return (reply) =>
    "stream" in reply
      ? { ...reply, stream: shownLines(reply.stream, rules) }
      : { status: reply.status, body: shownJson(jsonOf(reply), rules) };
}

/** Refuses a filter whose match would confirm a guess of what the replies hide. @throws ApiError */
export function checkReaderFilters(url: string): void {
  // Older engines also split a query at semicolons, which clients escape in values.
  const queries = [url, url.replaceAll(";", "&")].map((one) => parseTarget(one).query);
  for (const query of queries) {
    const filters = parseFilters({ query });
    const labels = [...(filters.get("label") ?? []), ...(filters.get("label!") ?? [])];
    const refusal = labelFilterRefusal(labels.flatMap((one) => Object.entries(labelFilters([one]))));
    if (refusal) throw new ApiError(403, refusal);
    if (filters.get("event")?.some((action) => EXEC.exec(action)?.[0]))
      throw new ApiError(403, "the commands in events are hidden from this client; filter by the event's name alone");
  }
}

/** Asks the engine in place of forwarding the request, so that the reply can be filtered. @throws ApiError */
export async function engineReply(engine: EngineProxy, path: string, request: EngineRequest): Promise<ApiReply> {
  if (path === EVENTS) return { status: 200, contentType: "application/json", stream: await engine.stream(request) };
  const { status, body } = await engine.request(request);
  return { status, body };
}

async function* shownLines(stream: AsyncIterable<Uint8Array>, rules: typeof RULES): AsyncGenerator<Uint8Array> {
  for await (const part of wholeLines(stream)) {
    const lines = Buffer.from(part).toString();
    yield Buffer.from(lines.replace(/\{[^\n]*\}/g, (event) => jsonText(shownJson(parseJson(event), rules))));
  }
}

function shownJson(json: unknown, rules: typeof RULES): unknown {
  if (Array.isArray(json)) return json.map((one) => shownJson(one, rules));
  if (typeof json !== "object" || json === null || Object.getPrototypeOf(json) !== Object.prototype) return json;
  const fields = Object.entries(json).map(([name, value]) => {
    const rule = value !== null && Object.hasOwn(rules, name) ? rules[name] : undefined;
    if (rule) return [name, rule(value as never, json as Fields)];
    return [name, USERS_KEYS.has(name) ? value : shownJson(value, rules)];
  });
  return Object.fromEntries(fields);
}

function shownLabels(labels: Values): Values {
  return viewerLabels(viewerContainerLabels(labels));
}

function shownAction(action: string): string {
  return action.replace(EXEC, scriptWithoutArguments);
}
