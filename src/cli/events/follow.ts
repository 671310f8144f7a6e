import type { Timestamp } from "../../api/generated/google/protobuf/timestamp.js";
import { compareTimes, timestampMs, timestampOf, utcText } from "../../api/time.js";
import { type EventSpan, followEvents } from "../../operations/events/follow.js";
import { EVENT_MATCHERS, matchAll } from "../../operations/filters.js";
import { whyNotRecording } from "../../operations/history/support.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { withTemplates } from "../leaf-command.js";
import { parseSince } from "../logs/since.js";
import { printWarnings } from "../render/warnings.js";
import { durationMs, parseDuration } from "../values/duration.js";
import { filterValues } from "../values/filter.js";
import { eventText } from "./event-text.js";

export { eventLine } from "./event-text.js";

/** Implements `tsctl events`. */
const showEvents: Action = async (invocation) => {
  const { terminal, settings } = invocation;
  const flags = new FlagReader(invocation.flags);
  const filters = filterValues(flags.texts("--filter"), EVENT_MATCHERS);
  const fits = matchAll(filters, EVENT_MATCHERS);
  const span = readSpan(flags, terminal.now());
  const connection = await invocation.connect();
  const gap = span.since || span.until || filters.has("author") ? await whyNotRecording(connection) : undefined;
  if (gap) printWarnings(terminal, [gap]);
  const onTruncated = (keptSince: Timestamp) =>
    printWarnings(terminal, [
      `events before ${utcText(timestampMs(keptSince))} may be missing, because the cluster keeps only its recent events`,
    ]);
  for await (const event of followEvents(connection, { ...span, now: () => terminal.now(), onTruncated })) {
    if (fits(event)) terminal.write(`${eventText(event, settings, terminal.outputColumns())}\n`);
  }
};

/** Defines `tsctl events` and its flags. */
export const EVENTS_COMMAND: CommandDefinition = {
  configure(command) {
    withTemplates(command)
      .option(
        "-f, --filter <key=value>",
        "Filter events by type, event, node, service, network, secret, config or author (repeatable)",
        repeated,
      )
      .option(
        "--since <time>",
        "Show events since a timestamp (2026-01-31T12:00:00Z, or Unix time) or a relative time (10m)",
      )
      .option("--until <time>", "Stream events until a timestamp or a relative time (0s for now), and then exit");
  },
  helpText: `
Examples:
  tsctl events --since 1h --until 0s
  tsctl events --since 24h --filter service=web --filter author=alice`,
  run: showEvents,
};

function readSpan(flags: FlagReader, nowMs: number): EventSpan {
  // As in docker, a negative duration lies in the future.
  const parse = (text: string, flag: string) =>
    /^-\d.*[a-z]$/.test(text)
      ? timestampOf(nowMs + durationMs(parseDuration(text.slice(1), flag)))
      : parseSince(text, flag, nowMs);
  const since = flags.value("--since", parse);
  const until = flags.value("--until", parse);
  if (until && compareTimes(since, until) > 0) {
    const [from, to] = [since, until].map((time) => utcText(timestampMs(time)));
    throw new UsageError(`--since (${from}) cannot be after --until (${to})`);
  }
  return { since, until };
}
