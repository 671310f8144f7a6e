/** Removes the URL of the DNS provider, which may hold a token, from all answers to read-only certificates, whichever manager has made them. */
import type { MethodDefinition, Server } from "@grpc/grpc-js";
import { type Object as WatchedObject, WatchService } from "../../api/generated/docker/swarmkit/v1/watch.js";
import { type FieldChange, HistoryService } from "../../api/generated/tswarm/v1/history.js";
import { IngressService, IngressSettings } from "../../api/generated/tswarm/v1/ingress.js";
import { HIDDEN } from "../../model/secrets/hidden-values.js";
import { viewerChange } from "../../model/secrets/viewer-forms.js";

type Host = Pick<Server, "addService">;
type Serialize = (response: unknown) => Buffer;

const SETTINGS_TYPE = "type.googleapis.com/tswarm.v1.IngressSettings";

const SERIALIZERS: ReadonlyMap<string, Serialize> = new Map([
  shown(IngressService.getIngress, (status) => ({
    ...status,
    settings: status.settings && readerSettings(status.settings),
  })),
  shown(HistoryService.events, (response) => ({
    ...response,
    events: response.events.map((event) => ({ ...event, changes: event.changes.map(readerChange) })),
  })),
  shown(WatchService.watch, (message) => ({
    ...message,
    events: message.events.map((event) => ({
      ...event,
      object: readerObject(event.object),
      oldObject: readerObject(event.oldObject),
    })),
  })),
]);

/** @param server gets services whose responses may be bytes, as they are when they come from the leader */
export function readerHost(server: Host): Host {
  return {
    addService(definition, implementation) {
      const methods = Object.entries(definition).map(([name, method]) => [
        name,
        { ...method, responseSerialize: SERIALIZERS.get(method.path) ?? method.responseSerialize },
      ]);
      server.addService(Object.fromEntries(methods), implementation);
    },
  };
}

function shown<Response>(
  method: Pick<MethodDefinition<unknown, Response>, "path" | "responseSerialize" | "responseDeserialize">,
  show: (response: Response) => NoInfer<Response>,
): readonly [string, Serialize] {
  const decoded = (response: unknown) =>
    Buffer.isBuffer(response) ? method.responseDeserialize(response) : (response as Response);
  return [method.path, (response) => method.responseSerialize(show(decoded(response)))];
}

function readerSettings(settings: IngressSettings): IngressSettings {
  return settings.dns?.endpoint ? { ...settings, dns: { ...settings.dns, endpoint: HIDDEN } } : settings;
}

function readerChange(change: FieldChange): FieldChange {
  return change.field === "dns-endpoint" ? viewerChange(change) : change;
}

function readerObject(object: WatchedObject | undefined): WatchedObject | undefined {
  const resource = object?.Object?.$case === "resource" ? object.Object.value : undefined;
  if (resource?.payload?.typeUrl !== SETTINGS_TYPE) return object;
  const value = Buffer.from(
    IngressSettings.encode(readerSettings(IngressSettings.decode(resource.payload.value))).finish(),
  );
  return { Object: { $case: "resource", value: { ...resource, payload: { ...resource.payload, value } } } };
}
