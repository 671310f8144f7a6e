import { type ClusterEvent, describeEvent } from "../../client/events/describe.js";
import { watchChanges } from "../../client/events/watch.js";
import { EVENT_MATCHERS } from "../../client/filters.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { withTemplates } from "../leaf-command.js";
import { fillTemplate } from "../render/format-template.js";
import { visible } from "../render/table.js";
import { readFilters } from "../values/filter.js";

/** Implements `tsctl events`, which prints changes from now on. */
const showEvents: Action = async (invocation) => {
  const { terminal, settings } = invocation;
  const fits = readFilters(new FlagReader(invocation.flags).texts("--filter"), EVENT_MATCHERS);
  const connection = await invocation.connect();
  for await (const change of watchChanges(connection, () => terminal.now())) {
    const event = describeEvent(change, terminal.now());
    if (event === undefined || !fits(event)) continue;
    terminal.write(`${textOf(event, settings)}\n`);
  }
  return undefined;
};

/** Defines `tsctl events` and its flags. */
export const EVENTS_COMMAND: CommandDefinition = {
  configure(command) {
    withTemplates(command).option(
      "-f, --filter <key=value>",
      "Filter events by type, event, node, service, network, secret or config (repeatable)",
      repeated,
    );
  },
  run: showEvents,
};

/** Formats an event. For JSON and for templates it has docker's shape, with one object a line. */
function textOf(
  event: ClusterEvent,
  { format, template }: { readonly format: string; readonly template: string | undefined },
): string {
  if (format !== "json" && template === undefined) return visible(eventLine(event));
  const { type, action, id, attributes, timeMs } = event;
  const shape = { Type: type, Action: action, Actor: { ID: id, Attributes: attributes }, Scope: "swarm", Time: timeMs };
  if (template === undefined) return JSON.stringify(shape);
  return fillTemplate(template, { ...shape, Actor: { ID: id, Attributes: new Map(Object.entries(attributes)) } });
}

/** Formats an event as one line: `2026-12-20T08:00:00.000Z service update id (name=web, replicas.new=3, replicas.old=1)`. */
export function eventLine({ timeMs, type, action, id, attributes }: ClusterEvent): string {
  const pairs = Object.entries(attributes).map(([key, value]) => `${key}=${value}`);
  return `${new Date(timeMs).toISOString()} ${type} ${action} ${id} (${pairs.join(", ")})`;
}
