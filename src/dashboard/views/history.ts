/** The cluster's history, and the revisions of a service. */
import type { FieldChange, HistoryEvent, HistoryEventsRequest } from "../../api/generated/tswarm/v1/history.js";
import { timestampMs } from "../../api/time.js";
import { authorText } from "../../model/history/author.js";
import { readEventBatches } from "../../operations/history/events.js";
import { listRevisions } from "../../operations/history/revisions.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { Route } from "../protocol.js";
import { cut, routeService } from "./objects.js";
import { PAGE_SIZE, searchOf } from "./paging.js";
import { runsText } from "./task-rows.js";
import type { ComputedPart, FollowedPart, View } from "./view.js";

const SEARCHED_FOR_RECENT = 1000;

export interface EventRow {
  readonly sequence: number;
  readonly timeMs: number;
  readonly message: string;
  /** Empty for what the cluster did by itself. */
  readonly author: string;
  readonly changes: readonly FieldChange[];
  readonly isWarning: boolean;
  /** How many like events it stands for. */
  readonly count: number;
  /** The view of the object that it concerns, while that exists. */
  readonly link: { readonly view: string; readonly id: string } | undefined;
}

/** An item of a stream of events. The first has the newest kept events, even if there are none; later ones have what has happened since. */
export interface EventBatch {
  /** The oldest come first. */
  readonly events: readonly EventRow[];
  readonly hasOlder: boolean;
}

export interface RevisionRow {
  readonly number: number;
  readonly timeMs: number;
  readonly author: string;
  readonly note: string;
  readonly runs: string;
  readonly changes: readonly FieldChange[];
}

function cutChanges(changes: readonly FieldChange[]): readonly FieldChange[] {
  return changes.map((change) => ({ ...change, before: cut(change.before), after: cut(change.after) }));
}

export function eventRow({ services, nodes }: ClusterSnapshot, event: HistoryEvent): EventRow {
  const { sequence, serviceId, nodeId } = event;
  const node = serviceId === "" && nodes.has(nodeId) ? { view: "node", id: nodeId } : undefined;
  return {
    sequence,
    timeMs: timestampMs(event.time),
    message: cut(event.message),
    author: authorText(event.author),
    changes: cutChanges(event.changes),
    isWarning: event.warning,
    count: Math.max(1, event.count),
    link: services.has(serviceId) ? { view: "service", id: serviceId } : node,
  };
}

/** Returns a test for the route's `show` (changes or warnings), its search `q`, and `before`, the sequence at which an older page ends. */
export function eventFilter(route: Route): (event: HistoryEvent) => boolean {
  const matches = searchOf(route);
  const before = Number(route.before) || Number.POSITIVE_INFINITY;
  return ({ sequence, author, warning, message, changes }) =>
    sequence < before &&
    (route.show !== "changes" || author !== undefined) &&
    (route.show !== "warnings" || warning) &&
    matches(() => [
      message,
      authorText(author),
      ...changes.flatMap(({ field, before, after }) => [field, before, after]),
    ]);
}

/** Sends the newest events that the route asks for, and then follows the history. */
export function eventsPart(
  route: Route,
  of: Partial<Pick<HistoryEventsRequest, "serviceId" | "nodeId">> = {},
): FollowedPart {
  const isFiltered = Boolean(route.q || route.show || route.before);
  // One event more than a page tells whether there are older ones.
  return followEvents(
    { ...of, last: isFiltered ? 0 : PAGE_SIZE + 1, follow: !route.before },
    eventFilter(route),
    PAGE_SIZE,
  );
}

/** The latest events without those of single tasks, of which one rollout or crash loop makes many. */
export function recentEventsPart(size: number): FollowedPart {
  return followEvents({ last: SEARCHED_FOR_RECENT, follow: true }, ({ type }) => type !== "task", size);
}

/** The latest events about the restores of some volumes. */
export function restoreEventsPart(
  volumesOf: (snapshot: ClusterSnapshot) => readonly string[],
  size: number,
): FollowedPart {
  return {
    follow(context, send, signal) {
      const fits = ({ type, action, id }: HistoryEvent): boolean =>
        type === "volume" && action === "restore" && volumesOf(context.snapshot()).includes(id);
      return followEvents({ last: SEARCHED_FOR_RECENT, follow: true }, fits, size).follow(context, send, signal);
    },
  };
}

function followEvents(
  request: Partial<HistoryEventsRequest>,
  fits: (event: HistoryEvent) => boolean,
  size: number,
): FollowedPart {
  return {
    async follow({ connection, snapshot }, send, signal) {
      let held: readonly HistoryEvent[] = [];
      let hasBegun = false;
      for await (const { events, caughtUp } of readEventBatches(connection, request, signal)) {
        held = [...held, ...events.filter(fits)].slice(-size - 1);
        if (hasBegun ? held.length === 0 : !caughtUp) continue;
        const rows = held.slice(hasBegun ? 0 : -size).map((event) => eventRow(snapshot(), event));
        await send([{ events: rows, hasOlder: held.length > size } satisfies EventBatch]);
        held = [];
        hasBegun = true;
      }
    },
  };
}

/** Lists the revisions of the route's service, the newest first. It asks again only when the service has changed. */
export function revisionsPart(): ComputedPart {
  let known: { readonly version: number | undefined; readonly rows: readonly RevisionRow[] } | undefined;
  return {
    async compute(context): Promise<readonly RevisionRow[]> {
      const { id, meta } = routeService(context);
      const version = meta?.version?.index;
      if (known && known.version === version) return known.rows;
      const rows = (await listRevisions(context.connection, id)).toReversed().map((revision) => ({
        number: revision.number,
        timeMs: timestampMs(revision.time),
        author: authorText(revision.author),
        note: revision.note,
        runs: runsText(revision.spec?.task),
        changes: cutChanges(revision.changes),
      }));
      known = { version, rows };
      return rows;
    },
  };
}

export const historyView: View = (route) => ({ events: eventsPart(route) });
