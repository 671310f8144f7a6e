/** Shows the part "events": the history of the cluster or of one object. */
import { Fragment } from "preact";
import type { EventBatch, EventRow } from "../../views/history.js";
import { capital, formatClock, formatCount, formatDay, formatMoment } from "../format.js";
import { useItems } from "../live.js";
import { useRoute } from "../route.js";
import { Changes } from "./changes.js";
import { Icon } from "./icon.js";
import { Card, Empty } from "./layout.js";
import { Link } from "./link.js";
import { Loading } from "./loaded.js";
import { Failure } from "./message.js";
import { Choice, NoMatch, Search } from "./paging.js";
import { StatusIcon } from "./status.js";
import { Ago } from "./time.js";

/** New events push the oldest off the page beyond this number. */
const MAX_SHOWN = 300;

/** Returns the newest events, the newest first. */
function useEvents(limit: number) {
  const { items, failure } = useItems<EventBatch>("events");
  const all = items?.flatMap(({ events }) => events);
  const hasOlder = (all?.length ?? 0) > limit || items?.some((batch) => batch.hasOlder);
  return { events: all?.slice(-limit).reverse(), hasOlder, failure };
}

function Mark({ event: { isWarning, author } }: { readonly event: EventRow }) {
  return (
    <span class="event-mark">
      {isWarning ? <StatusIcon tone="warning" label="Warning" /> : author ? <Icon name="person" /> : <i />}
    </span>
  );
}

function Message({ event: { message, link, count } }: { readonly event: EventRow }) {
  const { id } = useRoute();
  return (
    <p>
      {link && link.id !== id ? <Link to={link}>{capital(message)}</Link> : capital(message)}{" "}
      {count > 1 && <span class="tag">{formatCount(count)} times</span>}
    </p>
  );
}

export function RecentEvents({ limit }: { readonly limit: number }) {
  const { events, failure } = useEvents(limit);
  if (failure) return <Empty title="No history">{capital(failure)}</Empty>;
  if (!events) return <Loading />;
  if (events.length === 0) return <Empty title="Nothing has happened yet" />;
  return (
    <ol class="events recent">
      {events.map((event) => (
        <li key={event.sequence}>
          <Mark event={event} />
          <div>
            <Message event={event} />
            <p class="muted">
              <Ago ms={event.timeMs} />
              {event.author && ` · ${event.author}`}
            </p>
          </div>
        </li>
      ))}
    </ol>
  );
}

export function History() {
  const route = useRoute();
  const { events, hasOlder, failure } = useEvents(MAX_SHOWN);
  const filters = (
    <>
      <Choice name="show" options={{ "": "All", changes: "Changes", warnings: "Warnings" }} />
      <Search label="Search the history" />
    </>
  );
  return (
    <Card title="Events" aside={filters}>
      {failure && <Failure text={failure} />}
      {events ? <Days events={events} /> : !failure && <Loading />}
      {events && (hasOlder || route.before) && (
        <nav class="card-footer" aria-label="Pages">
          <span />
          {route.before && (
            <Link class="button" to={{ ...route, before: "" }}>
              Newest
            </Link>
          )}
          {hasOlder && (
            <Link class="button" to={{ ...route, before: String(events.at(-1)?.sequence) }}>
              Older
            </Link>
          )}
        </nav>
      )}
    </Card>
  );
}

function Days({ events }: { readonly events: readonly EventRow[] }) {
  const { q, show } = useRoute();
  if (events.length === 0 && q) return <NoMatch />;
  if (events.length === 0) {
    return (
      <Empty icon="history" title={`No ${show === "changes" || show === "warnings" ? show : "events"} are recorded`}>
        What people change and what the cluster does appears here as it happens.
      </Empty>
    );
  }
  const days = events.map(({ timeMs }) => formatDay(timeMs));
  return (
    <ol class="events">
      {events.map((event, at) => (
        <Fragment key={event.sequence}>
          {days[at] !== days[at - 1] && <li class="day">{days[at]}</li>}
          <li>
            <time class="muted" title={formatMoment(event.timeMs)}>
              {formatClock(event.timeMs)}
            </time>
            <Mark event={event} />
            <div>
              <div class="headline">
                <Message event={event} />
                {event.author && <span class="muted">{event.author}</span>}
              </div>
              <Changes changes={event.changes} folds />
            </div>
          </li>
        </Fragment>
      ))}
    </ol>
  );
}
