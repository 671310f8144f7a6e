/** Decides what views may ask the cluster, and what a viewer sees of the answers. No view gets any other access, so none can leak a value. */
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import { LogsService } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import { TaskAccessService } from "../../api/generated/tswarm/v1/access.js";
import { FailureLogsService } from "../../api/generated/tswarm/v1/failure_logs.js";
import { HistoryService } from "../../api/generated/tswarm/v1/history.js";
import { InspectorService } from "../../api/generated/tswarm/v1/link.js";
import { LocalManagerService } from "../../api/generated/tswarm/v1/manager.js";
import { NodeMembersService } from "../../api/generated/tswarm/v1/members.js";
import { ProjectVariablesService } from "../../api/generated/tswarm/v1/project_variables.js";
import { ReleasesService } from "../../api/generated/tswarm/v1/releases.js";
import { TaskTrafficService } from "../../api/generated/tswarm/v1/task_traffic.js";
import { UsageHistoryService } from "../../api/generated/tswarm/v1/usage.js";
import { VolumePinsService } from "../../api/generated/tswarm/v1/volume_pins.js";
import { VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import { HIDDEN_ANSWERS, type HiddenAnswer, hiddenAnswer } from "../../model/secrets/hidden-answers.js";
import type { Connection } from "../../operations/connection.js";
import type { Role } from "../protocol.js";
import { viewerEvent } from "./hidden-values.js";

const READS: ReadonlySet<string> = new Set(
  [
    ControlService.listNodes,
    ControlService.getNode,
    ControlService.listNetworks,
    ControlService.getNetwork,
    ControlService.listServices,
    ControlService.getService,
    ControlService.listServiceStatuses,
    ControlService.listTasks,
    ControlService.getTask,
    ControlService.listConfigs,
    ControlService.getConfig,
    ControlService.listClusters,
    HistoryService.events,
    HistoryService.listRevisions,
    LogsService.subscribeLogs,
    ReleasesService.list,
    // The list has names, authors and times. No view may read the values, whatever the role.
    ProjectVariablesService.listVariables,
    FailureLogsService.get,
    VolumeAccessService.list,
    VolumePinsService.listPins,
    VolumePinsService.getMove,
    TaskAccessService.usage,
    TaskTrafficService.sample,
    UsageHistoryService.get,
    InspectorService.observe,
    InspectorService.traffic,
    NodeMembersService.view,
    LocalManagerService.status,
  ].map(({ path }) => path),
);

const VIEWER_ANSWERS: ReadonlyMap<string, HiddenAnswer> = new Map([
  ...HIDDEN_ANSWERS,
  hiddenAnswer(HistoryService.events, (response) => ({ ...response, events: response.events.map(viewerEvent) })),
]);

/** Returns the connection for views. It only reads, whatever the role. */
export function viewConnection(connection: Connection, role: Role): Connection {
  const filterOf = <Response>(path: string): ((response: Response) => Response) => {
    if (!READS.has(path)) throw new Error(`views may not call ${path}`);
    const rule = role === "viewer" ? VIEWER_ANSWERS.get(path) : undefined;
    return (response) => (rule ? (rule.hide(response) as Response) : response);
  };
  return {
    address: connection.address,
    get staleMs() {
      return connection.staleMs;
    },
    get stateVersion() {
      return connection.stateVersion;
    },
    async call(method, request, timeoutMs) {
      const filter = filterOf<ReturnType<typeof method.responseDeserialize>>(method.path);
      return filter(await connection.call(method, request, timeoutMs));
    },
    async *stream(method, request, signal) {
      const filter = filterOf<ReturnType<typeof method.responseDeserialize>>(method.path);
      for await (const response of connection.stream(method, request, signal)) yield filter(response);
    },
    exchange: ({ path }) => Promise.reject(new Error(`views may not call ${path}`)),
    close: () => undefined,
  };
}
