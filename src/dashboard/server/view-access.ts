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
import {
  viewerCluster,
  viewerConfig,
  viewerMove,
  viewerPins,
  viewerRevision,
  viewerService,
  viewerTask,
  viewerVolume,
} from "../../model/secrets/viewer-forms.js";
import type { Connection } from "../../operations/connection.js";
import type { Role } from "../protocol.js";
import { viewerEvent } from "./hidden-values.js";

type Filter = (response: unknown) => unknown;

/** Allows a method. @param forViewer returns what a viewer sees of a response */
function read<Response>(
  { path }: { readonly path: string; readonly responseDeserialize: (bytes: Buffer) => Response },
  forViewer: (response: Response) => NoInfer<Response> = (response) => response,
): readonly [string, Filter] {
  return [path, forViewer as Filter];
}

const READS: ReadonlyMap<string, Filter> = new Map([
  read(ControlService.listNodes),
  read(ControlService.getNode),
  read(ControlService.listNetworks),
  read(ControlService.getNetwork),
  read(ControlService.listServices, ({ services }) => ({ services: services.map(viewerService) })),
  read(ControlService.getService, ({ service }) => ({ service: service && viewerService(service) })),
  read(ControlService.listServiceStatuses),
  read(ControlService.listTasks, ({ tasks }) => ({ tasks: tasks.map(viewerTask) })),
  read(ControlService.getTask, ({ task }) => ({ task: task && viewerTask(task) })),
  read(ControlService.listConfigs, ({ configs }) => ({ configs: configs.map(viewerConfig) })),
  read(ControlService.getConfig, ({ config }) => ({ config: config && viewerConfig(config) })),
  read(ControlService.listClusters, ({ clusters }) => ({ clusters: clusters.map(viewerCluster) })),
  read(HistoryService.events, (response) => ({ ...response, events: response.events.map(viewerEvent) })),
  read(HistoryService.listRevisions, ({ revisions }) => ({ revisions: revisions.map(viewerRevision) })),
  // Docker's nodes attach the environment variables that `--log-opt env` names.
  read(LogsService.subscribeLogs, ({ messages }) => ({ messages: messages.map((line) => ({ ...line, attrs: [] })) })),
  read(ReleasesService.list),
  // The list has names, authors and times. No view may read the values, whatever the role.
  read(ProjectVariablesService.listVariables),
  read(FailureLogsService.get),
  read(VolumeAccessService.list, (response) => ({ ...response, volumes: response.volumes.map(viewerVolume) })),
  read(VolumePinsService.listPins, viewerPins),
  read(VolumePinsService.getMove, (response) => ({ ...response, move: response.move && viewerMove(response.move) })),
  read(TaskAccessService.usage),
  read(TaskTrafficService.sample),
  read(UsageHistoryService.get),
  read(InspectorService.observe),
  read(InspectorService.traffic),
  read(NodeMembersService.view),
  read(LocalManagerService.status),
]);

/** Returns the connection for views. It only reads, whatever the role. */
export function viewConnection(connection: Connection, role: Role): Connection {
  const filterOf = <Response>(path: string): ((response: Response) => Response) => {
    const filter = READS.get(path);
    if (!filter) throw new Error(`views may not call ${path}`);
    return (response) => (role === "viewer" ? (filter(response) as Response) : response);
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
