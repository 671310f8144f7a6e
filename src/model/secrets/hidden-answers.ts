/** The one table of what clients without full access see of each answer that may have a value. The module is pure. */
import { ControlService as Control } from "../../api/generated/docker/swarmkit/v1/control.js";
import { LogsService } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type Object as WatchedObject, WatchService } from "../../api/generated/docker/swarmkit/v1/watch.js";
import { TaskAccessService } from "../../api/generated/tswarm/v1/access.js";
import { HistoryService } from "../../api/generated/tswarm/v1/history.js";
import { IngressService } from "../../api/generated/tswarm/v1/ingress.js";
import { RecoveriesService } from "../../api/generated/tswarm/v1/recovery.js";
import { ReleasesService } from "../../api/generated/tswarm/v1/releases.js";
import { ServiceImagesService } from "../../api/generated/tswarm/v1/service_images.js";
import { VolumePinsService } from "../../api/generated/tswarm/v1/volume_pins.js";
import { VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import { HIDDEN, processWithoutArguments } from "./hidden-arguments.js";
import {
  viewerChange,
  viewerCluster,
  viewerConfig,
  viewerIngress,
  viewerMove,
  viewerPins,
  viewerRevision,
  viewerService,
  viewerSpec,
  viewerTask,
  viewerVolume,
} from "./viewer-forms.js";

export interface HiddenAnswer {
  /** Takes a response or its bytes. */
  hide(response: unknown): unknown;
  encode(response: unknown): Buffer;
}

interface Method<Response> {
  readonly path: string;
  responseSerialize(response: Response): Buffer;
  responseDeserialize(bytes: Buffer): Response;
}

export function hiddenAnswer<Response>(
  method: Method<Response>,
  hide: (response: Response) => NoInfer<Response>,
): readonly [path: string, HiddenAnswer] {
  const decoded = (response: unknown): Response =>
    Buffer.isBuffer(response) ? method.responseDeserialize(response) : (response as Response);
  return [method.path, { hide: (response) => hide(decoded(response)), encode: method.responseSerialize }];
}

export const HIDDEN_ANSWERS: ReadonlyMap<string, HiddenAnswer> = new Map([
  hiddenAnswer(Control.listServices, ({ services }) => ({ services: services.map(viewerService) })),
  hiddenAnswer(Control.getService, withViewerService),
  hiddenAnswer(Control.updateService, withViewerService),
  hiddenAnswer(ServiceImagesService.update, withViewerService),
  hiddenAnswer(Control.listTasks, ({ tasks }) => ({ tasks: tasks.map(viewerTask) })),
  hiddenAnswer(Control.getTask, ({ task }) => ({ task: task && viewerTask(task) })),
  hiddenAnswer(Control.listConfigs, ({ configs }) => ({ configs: configs.map(viewerConfig) })),
  hiddenAnswer(Control.getConfig, ({ config }) => ({ config: config && viewerConfig(config) })),
  hiddenAnswer(Control.listClusters, ({ clusters }) => ({ clusters: clusters.map(viewerCluster) })),
  hiddenAnswer(Control.getCluster, ({ cluster }) => ({ cluster: cluster && viewerCluster(cluster) })),
  hiddenAnswer(WatchService.watch, (message) => ({
    ...message,
    events: message.events.map((event) => ({
      ...event,
      object: viewerObject(event.object),
      oldObject: viewerObject(event.oldObject),
    })),
  })),
  // Docker's nodes attach the environment variables that `--log-opt env` names.
  hiddenAnswer(LogsService.subscribeLogs, ({ messages }) => ({
    messages: messages.map((line) => ({ ...line, attrs: [] })),
  })),
  hiddenAnswer(HistoryService.events, (response) => ({
    ...response,
    events: response.events.map((event) => ({ ...event, changes: event.changes.map(viewerChange) })),
  })),
  hiddenAnswer(HistoryService.listRevisions, ({ revisions }) => ({ revisions: revisions.map(viewerRevision) })),
  hiddenAnswer(ReleasesService.planRollback, (plan) => ({
    ...plan,
    services: plan.services.map(({ spec, changes, ...rest }) => ({
      ...rest,
      spec: spec && viewerSpec(spec),
      changes: changes.map(viewerChange),
    })),
  })),
  hiddenAnswer(RecoveriesService.getRecovery, ({ recovery }) => ({
    // The digest of a service's labels covers its pre-start steps, so it would confirm a guess.
    recovery: recovery && {
      ...recovery,
      services: recovery.services.map((one) => ({ ...one, newerDigest: one.newerDigest && HIDDEN })),
    },
  })),
  hiddenAnswer(IngressService.getIngress, viewerIngress),
  hiddenAnswer(VolumeAccessService.list, (list) => ({ ...list, volumes: list.volumes.map(viewerVolume) })),
  hiddenAnswer(VolumePinsService.listPins, viewerPins),
  hiddenAnswer(VolumePinsService.getMove, (found) => ({ ...found, move: found.move && viewerMove(found.move) })),
  hiddenAnswer(TaskAccessService.processes, ({ titles, rows }) => ({
    titles,
    rows: rows.map(({ cells }) => ({ cells: processWithoutArguments(cells) })),
  })),
]);

function withViewerService<Response extends { readonly service?: Service | undefined }>(response: Response): Response {
  return { ...response, service: response.service && viewerService(response.service) };
}

function viewerObject(object: WatchedObject | undefined): WatchedObject | undefined {
  const watched = object?.Object;
  switch (watched?.$case) {
    case "service":
      return { Object: { ...watched, value: viewerService(watched.value) } };
    case "task":
      return { Object: { ...watched, value: viewerTask(watched.value) } };
    case "config":
      return { Object: { ...watched, value: viewerConfig(watched.value) } };
    case "resource":
      // The records of features may have anything. Clients read them through the features' own calls.
      return { Object: { ...watched, value: { ...watched.value, payload: undefined } } };
    default:
      return object;
  }
}
