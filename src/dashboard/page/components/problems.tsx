/** Shows what is wrong, why, and the command that helps. */
import type { ComponentChildren } from "preact";
import { causeParts } from "../../../model/text/cause-parts.js";
import type { ProblemRow } from "../../views/problems.js";
import { capital, formatCount } from "../format.js";
import { type Target, useRoute } from "../route.js";
import { Command } from "./command.js";
import { Link } from "./link.js";
import { Message } from "./message.js";
import { StatusIcon } from "./status.js";
import { Ago } from "./time.js";

type Subject = ProblemRow["subject"];

function targetOf({ kind, id, name }: Subject): Target {
  if (kind === "cluster") return { view: "nodes" };
  if (kind === "stack") return { view: "services", stack: name };
  if (kind === "host") return { view: "ingress", tab: "certificates", q: name };
  return kind === "volume" ? { view: "volumes", q: name } : { view: kind, id };
}

export function Problems({ problems }: { readonly problems: readonly ProblemRow[] }) {
  return (
    <ul class="problems">
      {problems.map((problem) => (
        <Problem key={problem.key} problem={problem} />
      ))}
    </ul>
  );
}

interface ProblemProps {
  readonly problem: ProblemRow;
  /** What stands below the cause. */
  readonly children?: ComponentChildren;
}

export function Problem({ problem, children }: ProblemProps) {
  const { severity, subject, summary, cause, command, sinceMs, affected, moreAffected, taskId, area } = problem;
  const { id } = useRoute();
  const isHere = subject.id === id;
  const isOfIngress = subject.kind === "cluster" && area === "ingress";
  const subjectTarget = subject.kind === "cluster" && area === "backups" ? { view: "volumes" } : targetOf(subject);
  const others = affected.filter((one) => one.id !== id);
  return (
    <li class={severity}>
      <StatusIcon tone={severity} label={capital(severity)} />
      <div>
        <div class="headline">
          <h3>
            {!isHere && (
              <>
                <Link to={isOfIngress ? { view: "ingress" } : subjectTarget}>
                  {isOfIngress ? "ingress" : subject.name}
                </Link>
                :{" "}
              </>
            )}
            <span>{isHere ? capital(summary) : summary}</span>
          </h3>
          {sinceMs !== undefined && (
            <span class="muted since">
              for <Ago ms={sinceMs} bare />
            </span>
          )}
        </div>
        <Message text={cause} name={subject.name} />
        {children}
        {problem.silence && (
          <p class="muted">
            Silenced until {new Date(problem.silence.untilMs).toLocaleString()} (reason: "{problem.silence.reason}")
          </p>
        )}
        {others.length > 0 && (
          <p class="affected">
            {others.length < affected.length ? "Also affects " : "Affects "}
            {others.map((one, at) => (
              <span key={one.id}>
                {at > 0 && ", "}
                <Link to={targetOf(one)}>{one.name}</Link>
              </span>
            ))}
            {moreAffected > 0 && ` and ${formatCount(moreAffected)} more`}
          </p>
        )}
        {/* Without its own label, the command would seem to belong to the last hint of the cause. */}
        {command && causeParts(cause).hints.length > 0 && <p class="next-step">Next step:</p>}
        <div class="remedy">
          {command && <Command text={command} />}
          {area === "networks" && <Link to={{ view: "networks" }}>Networks</Link>}
          {taskId && <Link to={{ view: "task", id: taskId }}>Task log</Link>}
          {(subject.kind === "service" || subject.kind === "node") && !isHere && (
            <Link to={{ ...targetOf(subject), tab: "why" }}>Diagnosis</Link>
          )}
        </div>
      </div>
    </li>
  );
}
