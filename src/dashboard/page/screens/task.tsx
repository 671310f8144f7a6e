import type { TaskData } from "../../views/task.js";
import type { UsageData } from "../../views/usage.js";
import { Diagnosis } from "../components/diagnosis.js";
import { Facts, Notice, PageHeader, Tabs } from "../components/layout.js";
import { Link } from "../components/link.js";
import { LoadedObject } from "../components/loaded.js";
import { Logs } from "../components/logs.js";
import { withSilence } from "../components/silence.js";
import { Ago } from "../components/time.js";
import { capital, formatBytes, formatPercent } from "../format.js";
import { usePart } from "../live.js";
import { UsageTab } from "../usage/usage.js";
import { Runs, SERVICES } from "./services.js";

export function TaskScreen() {
  return (
    <LoadedObject<TaskData> part="task" parent={SERVICES}>
      {(task) => <Task {...task} />}
    </LoadedObject>
  );
}

function Task(task: TaskData) {
  const { id, name, status, reason, service, node, runs, address, desiredState, sinceMs, hasEnded } = task;
  const note = withSilence(reason, task.silentSinceMs);
  const usage = usePart<UsageData>("usage").data?.[id];
  const parent = service ? { title: service.name, to: { view: "service", id: service.id } } : SERVICES;
  return (
    <>
      <PageHeader title={name} parent={parent} status={status} detail={<code>{id}</code>} />
      {note && <Notice tone={status.tone}>{note}</Notice>}
      <div class="card summary">
        <Facts
          facts={[
            ["Runs", <Runs key="runs" text={runs} />],
            ["Node", node ? <Link to={{ view: "node", id: node.id }}>{node.name}</Link> : "None yet"],
            ["Address", address && <code>{address}</code>],
            ["Desired state", capital(desiredState)],
            [hasEnded ? "Ended" : "Since", sinceMs > 0 ? <Ago ms={sinceMs} /> : ""],
            ["CPU", usage && formatPercent(usage.cpuPercent)],
            ["Memory", usage && formatBytes(usage.memoryBytes)],
          ]}
        />
      </div>
      <Tabs
        tabs={{
          logs: ["Logs", () => <Logs name={name} hasEnded={hasEnded} />],
          usage: ["Usage", () => <UsageTab />],
          why: ["Diagnosis", () => <Diagnosis />],
        }}
      />
    </>
  );
}
