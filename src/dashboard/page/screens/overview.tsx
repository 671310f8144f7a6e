import type { OverviewData, StackOverview } from "../../views/overview.js";
import type { ShellData } from "../../views/problems.js";
import type { Share, Tone } from "../../views/tone.js";
import { Command } from "../components/command.js";
import { RecentEvents } from "../components/events.js";
import { useKnownCount } from "../components/known-count.js";
import { Card, Empty, Notice, PageHeader, Stat } from "../components/layout.js";
import { Link, NameLink } from "../components/link.js";
import { Loaded } from "../components/loaded.js";
import { Pager } from "../components/paging.js";
import { Problems } from "../components/problems.js";
import { RolloutProgress } from "../components/rollout.js";
import { Meter, StatusIcon } from "../components/status.js";
import { counted, formatCount } from "../format.js";
import { usePart } from "../live.js";
import type { Target } from "../route.js";

const RECENT_EVENTS = 5;

export function OverviewScreen() {
  return (
    <>
      <PageHeader title="Overview" />
      <Loaded<OverviewData> part="overview">{(data) => <Overview {...data} />}</Loaded>
    </>
  );
}

function Overview(data: OverviewData) {
  const { problems, unchecked, rollouts, stacks, moreStacks } = data;
  const lacking = problems.total > 0 ? "warning" : "busy";
  const known = usePart<ShellData>("shell").data?.isLeaderless ? "known to run" : undefined;
  const headline = `${counted(problems.total, "problem needs", "problems need")} attention`;
  return (
    <>
      <div class="stats">
        <ShareStat
          label="Services"
          state={known ?? "OK"}
          share={data.services}
          to={{ view: "services" }}
          lacking={lacking}
        />
        <ShareStat
          label="Tasks"
          state={known ?? "running"}
          share={data.tasks}
          to={{ view: "services" }}
          lacking={lacking}
        />
        <ShareStat label="Nodes" state={known ?? "ready"} share={data.nodes} to={{ view: "nodes" }} lacking={lacking} />
        <ShareStat label="Managers" state="reachable" share={data.managers} to={{ view: "nodes" }} lacking={lacking} />
        {data.backups.all > 0 && (
          <ShareStat label="Backups" state="current" share={data.backups} to={{ view: "volumes" }} lacking={lacking} />
        )}
      </div>
      <div class="overview">
        <div class="sections">
          {unchecked.length > 0 && (
            <Notice tone="idle">Not checked, because no report has arrived: {unchecked.join("; ")}.</Notice>
          )}
          {problems.total === 0 ? (
            <AllWell {...data} />
          ) : (
            <Card title={headline}>
              <Problems problems={problems.rows} />
              <Pager page={problems} />
            </Card>
          )}
          <Card title="Stacks" aside={stacks.length > 0 && <Link to={{ view: "services" }}>All services</Link>}>
            {stacks.length === 0 && <NoServices />}
            <ul class="stacks">
              {stacks.map((stack) => (
                <Stack key={stack.name} {...stack} />
              ))}
            </ul>
            {moreStacks > 0 && (
              <p class="card-footer">
                <Link to={{ view: "services" }}>{counted(moreStacks, "more stack")}</Link>
              </p>
            )}
          </Card>
        </div>
        <div class="sections">
          {rollouts.length > 0 && (
            <Card title="Rollouts">
              <ul class="rollouts">
                {rollouts.map(({ id, name, rollout }) => (
                  <li key={id}>
                    <RolloutProgress {...rollout!}>
                      <NameLink view="service" id={id} name={name} />
                    </RolloutProgress>
                  </li>
                ))}
              </ul>
            </Card>
          )}
          <Card title="Recent events" aside={<Link to={{ view: "history" }}>Whole history</Link>}>
            <RecentEvents limit={RECENT_EVENTS} />
          </Card>
        </div>
      </div>
    </>
  );
}

interface ShareStatProps {
  readonly label: string;
  readonly state: string;
  readonly share: Share;
  readonly to: Target;
  /** The tone of a share that is not whole. */
  readonly lacking: Tone;
}

export function ShareStat({ label, state, share: { good, all }, to, lacking }: ShareStatProps) {
  return (
    <Stat label={label} value={formatCount(good)} unit={`of ${formatCount(all)} ${state}`} to={to}>
      <Meter value={good} max={all} tone={good < all ? lacking : "ok"} />
    </Stat>
  );
}

function AllWell({ tasks, nodes, unchecked }: OverviewData) {
  const starting = tasks.all - tasks.good;
  return (
    <section class="card all-well" aria-label="No problems">
      <StatusIcon tone="ok" />
      <div>
        <h2>{unchecked.length > 0 ? "Nothing is known to need attention" : "Nothing needs attention"}</h2>
        <p class="muted">
          {counted(tasks.good, "task runs", "tasks run")} on {counted(nodes.good, "node")}
          {starting > 0 && `, and ${formatCount(starting)} more will`}. Anything that goes wrong appears here, with its
          cause.
        </p>
      </div>
    </section>
  );
}

export function NoServices() {
  return (
    <Empty icon="services" title="No services yet">
      Deploy a Compose file, and its services appear here.
      <Command text="tsctl stack deploy -c compose.yaml shop" />
    </Empty>
  );
}

function Stack({ name, services, running, wanted, shown }: StackOverview) {
  const known = useKnownCount();
  const to = { view: "services", stack: name };
  return (
    <li>
      <div>
        <Link class="name" to={to}>
          {name || "No stack"}
        </Link>
        <p class="muted number">
          {wanted > 0 ? `${known(running, wanted)} of ${counted(wanted, "task")}` : counted(services, "service")}
        </p>
      </div>
      <div class="chips">
        {shown.map(({ id, name: service, status, ready, wanted }) => (
          <Link key={id} class={`chip ${status.tone}`} to={{ view: "service", id }}>
            <StatusIcon tone={status.tone} label={status.text} />
            {name && service.startsWith(`${name}_`) ? service.slice(name.length + 1) : service}
            {wanted > 0 && (
              <span class="muted number">
                {known(ready, wanted)}/{formatCount(wanted)}
              </span>
            )}
          </Link>
        ))}
        {services > shown.length && <Link to={to}>{formatCount(services - shown.length)} more</Link>}
      </div>
    </li>
  );
}
