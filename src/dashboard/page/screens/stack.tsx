/** The page of a stack, where a teammate starts. */
import type { ValueChoice } from "../../protocol.js";
import type { ServicesData } from "../../views/services.js";
import type { ReleaseRow, StackData } from "../../views/stack.js";
import type { LogExcerpts, StackProblem } from "../../views/stack-problems.js";
import { ActionButton } from "../actions/actions.js";
import { Card, Empty, PageHeader, Tabs } from "../components/layout.js";
import { Loaded } from "../components/loaded.js";
import { Logs } from "../components/logs.js";
import { Message } from "../components/message.js";
import { Pager } from "../components/paging.js";
import { Problem } from "../components/problems.js";
import { Badge, StatusIcon } from "../components/status.js";
import { Ago } from "../components/time.js";
import { capital, counted } from "../format.js";
import { usePart } from "../live.js";
import { useRoute } from "../route.js";
import { SparklinesNote } from "../usage/usage.js";
import { NoneFound, SERVICES, ServiceFilters, ServicesScreen, ServiceTable } from "./services.js";
import { Addresses, Backups, Jobs, Variables } from "./stack-lists.js";

/** The list of services becomes the page of a stack when the route names one. */
export function ServicesOrStackScreen() {
  const { stack } = useRoute();
  if (!stack) return <ServicesScreen />;
  const overview = () => <Loaded<StackData> part="stack">{(data) => <Overview stack={stack} data={data} />}</Loaded>;
  return (
    <>
      <PageHeader title={stack} parent={SERVICES} detail={<CurrentRelease />}>
        <ActionButton
          verb="Roll back"
          object={stack}
          action={(values) => ({ kind: "roll-back-stack", stack, values: values as ValueChoice })}
        />
      </PageHeader>
      <Tabs tabs={{ overview: ["Overview", overview], logs: ["Logs", () => <Logs name={stack} namesTasks />] }} />
    </>
  );
}

function CurrentRelease() {
  const { data, failure } = usePart<readonly ReleaseRow[]>("releases");
  const current = data?.find(({ isCurrent }) => isCurrent);
  if (!current) return <>{failure ? "The release is unknown" : data ? "No release" : "…"}</>;
  const { number, commit, status, timeMs, author } = current;
  const lastGood = status.tone === "ok" ? undefined : data!.find((one) => one.status.tone === "ok");
  return (
    <>
      Release {number}
      {status.tone !== "ok" && ` (${status.text})`}
      {commit && ` · commit ${commit}`} · <Ago ms={timeMs} />
      {author && ` · ${author}`}
      {lastGood && `. The last that worked is release ${lastGood.number}${lastGood.commit && ` (${lastGood.commit})`}.`}
    </>
  );
}

function Overview({ stack, data }: { readonly stack: string; readonly data: StackData }) {
  const { exists, problems, deployments, addresses, jobs, backups } = data;
  // A deployment that has ended well is only history.
  const isNews = deployments.some(({ isOver, isWrong }) => !isOver || isWrong);
  return (
    <>
      {problems.length > 0 && (
        <section class="card" aria-label="Problems">
          <ul class="problems">
            {problems.map((problem) => (
              <ProblemWithLog key={problem.key} problem={problem} />
            ))}
          </ul>
        </section>
      )}
      {isNews && <Deployments deployments={deployments} />}
      <Addresses {...addresses} />
      <Card title="Services" aside={<ServiceFilters />}>
        <Loaded<ServicesData> part="services">
          {({ page, total }) => {
            if (total === 0) return <Empty icon="search" title={exists ? "No services" : "There is no such stack"} />;
            if (page.total === 0) return <NoneFound />;
            return (
              <>
                <ServiceTable stack={stack} rows={page.rows} />
                <Pager page={page} />
              </>
            );
          }}
        </Loaded>
      </Card>
      <Jobs {...jobs} />
      <Backups {...backups} />
      <Variables />
      {!isNews && <Deployments deployments={deployments} />}
      <Releases stack={stack} />
      <SparklinesNote />
    </>
  );
}

function ProblemWithLog({ problem }: { readonly problem: StackProblem }) {
  const excerpt = usePart<LogExcerpts>("excerpts").data?.[problem.key];
  const { related } = problem;
  return (
    <Problem problem={problem}>
      {excerpt && <pre class="log-quote mono">{excerpt.line}</pre>}
      {excerpt && excerpt.lines.length > 1 && (
        <details class="more">
          <summary>The last lines of {excerpt.task}</summary>
          <pre class="log-quote mono">{excerpt.lines.join("\n")}</pre>
        </details>
      )}
      {related.length > 0 && (
        <details class="more">
          <summary>{counted(related.length, "related problem")}</summary>
          {related.map(({ key, subject, summary, cause }) => (
            <div key={key}>
              <p>
                <strong>
                  {subject.name}: {summary}
                </strong>
              </p>
              <Message text={cause} name={subject.name} />
            </div>
          ))}
        </details>
      )}
    </Problem>
  );
}

function Deployments({ deployments }: Pick<StackData, "deployments">) {
  if (deployments.length === 0) return null;
  return (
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
  );
}

function Releases({ stack }: { readonly stack: string }) {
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
          action={(values) => ({ kind: "roll-back-stack", stack, release: number, values: values as ValueChoice })}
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
            <Empty title="No releases yet">Each deployment by tsctl makes a release.</Empty>
          )
        }
      </Loaded>
    </Card>
  );
}
