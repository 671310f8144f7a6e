/** The drawing of a network: from published port through load balancer and tunnel to each task. */
import type { DrawingNote, NetworkDrawing } from "../../views/network/drawing.js";
import type { Status } from "../../views/tone.js";
import { Command } from "../components/command.js";
import { Card, Empty, PageHeader } from "../components/layout.js";
import { Link } from "../components/link.js";
import { Loaded } from "../components/loaded.js";
import { NoMatch, Pager, Search } from "../components/paging.js";
import { StatusIcon } from "../components/status.js";
import { Ago } from "../components/time.js";
import { capital, counted } from "../format.js";
import { useRoute } from "../route.js";
import { Gaps } from "../traffic/traffic-screen.js";
import { LaneDrawing } from "./lane.js";
import "./network.css";

const LEGEND = { flowing: "Traffic", "local flowing": "On the same node", open: "Idle", broken: "Broken" };

export function NetworkScreen() {
  const { id, service } = useRoute();
  return (
    <Loaded<NetworkDrawing> part="drawing">
      {(drawing) => (
        <>
          <PageHeader
            title={drawing.name}
            parent={{ title: "Networks", to: { view: "networks" } }}
            status={statusOf(drawing)}
            detail={capital([...drawing.facts, counted(drawing.services, "service")].join(" · "))}
          >
            {service ? (
              <Link class="button" to={{ view: "network", id }}>
                Show all services
              </Link>
            ) : (
              drawing.services > drawing.lanes.size && <Search label="Search services" />
            )}
          </PageHeader>
          <Findings findings={drawing.findings} more={drawing.moreFindings} />
          <Gaps gaps={drawing.gaps} />
          {drawing.lanes.total > 0 ? <Drawing drawing={drawing} /> : <Nothing drawing={drawing} />}
        </>
      )}
    </Loaded>
  );
}

function statusOf({ findings: [first], findings, moreFindings }: NetworkDrawing): Status | undefined {
  return first && { tone: first.tone, text: counted(findings.length + moreFindings, "problem") };
}

function Findings({ findings, more }: { readonly findings: readonly DrawingNote[]; readonly more: number }) {
  if (findings.length === 0) return null;
  return (
    <ul class="card network-findings" aria-label="Problems">
      {findings.map(({ tone, title, text, atMs, command }) => (
        <li key={text} class={tone}>
          <StatusIcon tone={tone} />
          <p>
            <strong class="toned">{title}:</strong> {text}
          </p>
          {atMs !== undefined && (
            <span class="muted">
              <Ago ms={atMs} />
            </span>
          )}
          {command && <Command text={command} />}
        </li>
      ))}
      {more > 0 && <li class="muted">and {counted(more, "more problem")}</li>}
    </ul>
  );
}

function Drawing({ drawing: { lanes, tunnel } }: { readonly drawing: NetworkDrawing }) {
  return (
    <div class="card drawing">
      <div class="layers captions" aria-hidden="true">
        <span>Entry</span>
        <span />
        <span>Load balancer</span>
        <span class="middle">
          Tunnel<span class="kind"> · {tunnel}</span>
        </span>
        <span>Tasks</span>
      </div>
      {lanes.rows.map((lane) => (
        <LaneDrawing key={lane.serviceId} lane={lane} />
      ))}
      <div class="legend" aria-hidden="true">
        {Object.entries(LEGEND).map(([kind, title]) => (
          <span key={kind}>
            <svg viewBox="0 0 24 8" aria-hidden="true">
              <g class={`edge ${kind}`}>
                <path d="M1 4H23" stroke-width={kind.includes("flowing") ? 4 : undefined} />
              </g>
            </svg>
            {title}
          </span>
        ))}
      </div>
      <Pager page={lanes} />
    </div>
  );
}

function Nothing({ drawing: { name, tunnel, services } }: { readonly drawing: NetworkDrawing }) {
  const { service } = useRoute();
  return (
    <Card>
      {tunnel === "" ? (
        <Empty icon="networks" title="This network is local to each node">
          It has no load balancers and no tunnels, so there are no paths to draw.
        </Empty>
      ) : service ? (
        <Empty icon="search" title="That service is not on this network" />
      ) : services > 0 ? (
        <NoMatch />
      ) : (
        <Empty icon="networks" title="No service is on this network">
          The paths to a service appear here once it uses the network.
          <Command
            text={`tsctl service update ${name === "ingress" ? "--publish-add 8080:80" : `--network-add ${name}`} SERVICE`}
          />
        </Empty>
      )}
    </Card>
  );
}
