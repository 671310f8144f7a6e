/** The cards around the services of one stack. */
import type { ReleaseRow, StackData } from "../../views/stack.js";
import { ActionButton } from "../actions/actions.js";
import { Card, Empty } from "../components/layout.js";
import { Loaded } from "../components/loaded.js";
import { Problems } from "../components/problems.js";
import { Badge, StatusIcon } from "../components/status.js";
import { Ago } from "../components/time.js";
import { capital } from "../format.js";
import { usePart } from "../live.js";

export function StackState() {
  const { problems = [], deployments = [] } = usePart<StackData>("stack").data ?? {};
  return (
    <>
      {problems.length > 0 && (
        <Card>
          <Problems problems={problems} />
        </Card>
      )}
      {deployments.length > 0 && (
        <Card title="Deployments">
          <ul class="problems">
            {deployments.map(({ id, isOver, isWrong, title, details }) => (
              <li key={id}>
                <StatusIcon tone={isWrong ? "warning" : isOver ? "ok" : "busy"} />
                <div>
                  <h3>{capital(title)}</h3>
                  {details.map((line) => (
                    <p key={line}>{line}</p>
                  ))}
                </div>
              </li>
            ))}
          </ul>
        </Card>
      )}
    </>
  );
}

export function Releases({ stack }: { readonly stack: string }) {
  const release = ({ number, timeMs, author, commit, message, status, obstacle }: ReleaseRow, at: number) => (
    <li key={number}>
      <div>
        <p class="revision-title">
          <strong>Release {number}</strong>
          <Badge tone={status.tone}>{capital(status.text)}</Badge>
          {commit && <span class="tag">{commit}</span>}
          <span class="muted">
            <Ago ms={timeMs} />
            {author && ` · ${author}`}
          </span>
        </p>
        {message && <p>{message}</p>}
        {at > 0 && obstacle && <p class="muted">Cannot be restored: {obstacle}</p>}
      </div>
      {at > 0 && !obstacle && (
        <ActionButton
          verb="Roll back"
          object={`${stack} to release ${number}`}
          action={() => ({ kind: "roll-back-stack", stack, release: number })}
        />
      )}
    </li>
  );
  return (
    <Card title="Releases">
      <Loaded<readonly ReleaseRow[]> part="releases">
        {(rows) =>
          rows.length > 0 ? (
            <ol class="revisions">{rows.map(release)}</ol>
          ) : (
            <Empty title="No releases yet">Each deployment by tsctl makes one.</Empty>
          )
        }
      </Loaded>
    </Card>
  );
}
