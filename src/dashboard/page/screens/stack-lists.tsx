/** The cards of a stack's page that list its addresses, jobs, backups and variables. One without rows is left out. */
import type { ComponentChildren } from "preact";
import type { EventBatch } from "../../views/history.js";
import type { Listed, VariableRow } from "../../views/stack.js";
import type { AddressRow, JobRow, VolumeBackupRow } from "../../views/stack-lists.js";
import type { Status } from "../../views/tone.js";
import { ActionButton } from "../actions/actions.js";
import { RecentEvents } from "../components/events.js";
import { Card } from "../components/layout.js";
import { Link } from "../components/link.js";
import { Failure } from "../components/message.js";
import { breakable, RouteName } from "../components/route-name.js";
import { State } from "../components/status.js";
import { Ago, When } from "../components/time.js";
import { capital, formatCount } from "../format.js";
import { useItems, usePart, useSession } from "../live.js";

const MAX_RESTORE_EVENTS = 4;

interface EntryProps {
  readonly name: ComponentChildren;
  readonly status: Status | undefined;
  readonly detail: ComponentChildren;
  /** What is wrong. */
  readonly note?: string;
  /** The buttons. */
  readonly children?: ComponentChildren;
}

/** A row that wraps on a narrow screen, where a table would have to drop its buttons. */
function Entry({ name, status, detail, note, children }: EntryProps) {
  return (
    <li class="entry">
      <strong>{name}</strong>
      <div class="entry-state">{status && <State tone={status.tone}>{status.text}</State>}</div>
      <p class="entry-detail muted">{detail}</p>
      <div class="entry-actions">{children}</div>
      {note && <p class="entry-note">{note}</p>}
    </li>
  );
}

function Entries({ more = 0, children }: { readonly more?: number; readonly children: ComponentChildren }) {
  return (
    <>
      <ul>{children}</ul>
      {more > 0 && <p class="card-footer muted">{formatCount(more)} more are not shown.</p>}
    </>
  );
}

export function Addresses({ rows, more }: Listed<AddressRow>) {
  if (rows.length === 0) return null;
  return (
    <Card title="Addresses">
      <Entries more={more}>
        {rows.map(({ name, url, status, service, answer }) => (
          <Entry
            key={`${name} ${service.id}`}
            name={<RouteName name={name} url={url} />}
            status={status}
            detail={<Link to={{ view: "service", id: service.id }}>{service.name}</Link>}
            note={answer}
          />
        ))}
      </Entries>
    </Card>
  );
}

/** Says when something has last happened, and when it happens next. */
function Times({
  lastMs,
  nextMs,
  never,
}: Record<"lastMs" | "nextMs", number | undefined> & { readonly never: string }) {
  return (
    <>
      <Ago ms={lastMs} />
      {lastMs ? " · " : ""}
      {nextMs ? (
        <>
          next <When ms={nextMs} />
        </>
      ) : (
        never
      )}
    </>
  );
}

export function Jobs({ rows, more }: Listed<JobRow>) {
  if (rows.length === 0) return null;
  return (
    <Card title="Scheduled jobs">
      <Entries more={more}>
        {rows.map(({ id, name, schedule, status, lastMs, nextMs, isPaused, note }) => (
          <Entry
            key={id}
            name={<Link to={{ view: "service", id }}>{breakable(name)}</Link>}
            status={status}
            detail={
              <>
                <Times lastMs={lastMs} nextMs={nextMs} never={isPaused ? "paused" : "no next run"} />
                {schedule && ` · ${schedule}`}
              </>
            }
            note={capital(note)}
          >
            <Link to={{ view: "service", id, tab: "logs" }}>Log</Link>
            <ActionButton verb="Run" object={name} action={() => ({ kind: "run-job", serviceId: id })} />
          </Entry>
        ))}
      </Entries>
    </Card>
  );
}

export function Backups({ rows, more }: Listed<VolumeBackupRow>) {
  const canRestore = useSession()?.canRestore;
  const hasRestores = useItems<EventBatch>("events").items?.some(({ events }) => events.length > 0);
  if (rows.length === 0) return null;
  return (
    <>
      <Card title="Backups">
        <Entries more={more}>
          {rows.map(({ volume, target, status, lastMs, nextMs, problem, restorableFrom }) => (
            <Entry
              key={volume}
              name={<Link to={{ view: "volumes", q: volume }}>{breakable(volume)}</Link>}
              status={status}
              detail={
                <>
                  <Times lastMs={lastMs} nextMs={nextMs} never="no schedule" />
                  {target && ` · target ${target}`}
                </>
              }
              note={capital(problem)}
            >
              <ActionButton verb="Back up" object={volume} action={() => ({ kind: "back-up", volume, target })} />
              {canRestore && restorableFrom !== undefined && (
                <ActionButton
                  verb="Restore"
                  object={volume}
                  action={(backup) => ({ kind: "restore", volume, target: restorableFrom, backup })}
                />
              )}
            </Entry>
          ))}
        </Entries>
      </Card>
      {hasRestores && (
        <Card title="Restores">
          <div class="whole-events">
            <RecentEvents limit={MAX_RESTORE_EVENTS} />
          </div>
        </Card>
      )}
    </>
  );
}

function variableStatus({ isPending, isRemoved }: VariableRow): Status | undefined {
  if (isRemoved) return { tone: "busy", text: "Removed at the next up" };
  return isPending ? { tone: "busy", text: "Waits for the next up" } : undefined;
}

export function Variables() {
  const { data = [], failure } = usePart<readonly VariableRow[]>("variables");
  if (data.length === 0 && !failure) return null;
  return (
    <Card title="Variables" aside="Values are not shown">
      {failure && <Failure text={failure} />}
      <Entries>
        {data.map((variable) => (
          <Entry
            key={variable.name}
            name={<code>{breakable(variable.name)}</code>}
            status={variableStatus(variable)}
            detail={
              <>
                <Ago ms={variable.timeMs} />
                {variable.author && ` · ${variable.author}`}
              </>
            }
          />
        ))}
      </Entries>
    </Card>
  );
}
