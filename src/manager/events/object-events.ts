/**
 * Derives the events of networks, secrets and configs, of which only the labels and `attachable` can change. The module
 * is pure.
 */
import type { NetworkSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { Fields } from "../../model/history/field-changes.js";
import { RECORD_LABEL } from "../../model/stacks/record-config.js";
import type { NewEvent } from "../../store/cause.js";
import type { StoreEvent } from "../../store/change.js";
import { changesText, clippedChanges } from "./wording.js";

type ObjectChange = StoreEvent & { readonly kind: "network" | "secret" | "config" };

const DONE = { create: "created", update: "updated", remove: "removed" } as const;

/** @returns undefined for a change that only the cluster itself needs to know */
export function objectEvent(change: ObjectChange): NewEvent | undefined {
  const { kind: type, action, object, previous } = change;
  const name = object.spec?.annotations?.name ?? "";
  const event = { type, id: object.id, action, attributes: { name }, message: `${type} ${name} ${DONE[action]}` };
  if (action === "remove") return event;
  if (type === "config" && recordOf(object) !== recordOf(previous)) return undefined;
  const fields = changeableOf(object);
  if (action === "create" && change.kind === "network" && change.object.spec) addNetwork(fields, change.object.spec);
  const changes = clippedChanges(fields.since(previous && changeableOf(previous)));
  if (action === "create") return { ...event, changes };
  return changes.length > 0 ? { ...event, message: event.message + changesText(changes), changes } : undefined;
}

/** A stack's record changes with its deployments, which have their own events. */
function recordOf(config: ObjectChange["object"] | undefined): string | undefined {
  return config?.spec?.annotations?.labels[RECORD_LABEL];
}

function changeableOf({ spec }: ObjectChange["object"]): Fields {
  const fields = new Fields();
  fields.setLabels("label", spec?.annotations?.labels);
  if (spec && "attachable" in spec) fields.set("attachable", spec.attachable);
  return fields;
}

function addNetwork(fields: Fields, spec: NetworkSpec): void {
  fields.set("driver", spec.driverConfig?.name);
  fields.setEach("opt", spec.driverConfig?.options);
  fields.setList("subnet", spec.ipam?.configs.map(({ subnet }) => subnet) ?? []);
  fields.set("ipv6", spec.ipv6Enabled);
  fields.set("internal", spec.internal);
  fields.set("ingress", spec.ingress);
}
