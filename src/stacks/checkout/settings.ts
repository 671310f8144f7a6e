/** Names the settings in which two readings of a stack differ, and those that a deployment changes. It is pure. */
import { isDeepStrictEqual } from "node:util";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { PRE_START_LABEL, stepsOf } from "../../model/hooks/pre-start.js";
import { pushedName } from "../../operations/image/short-names.js";
import { type LiveObjects, nameOf, stackOf } from "../../rollout/plan/live-stack.js";
import { routeSecrets } from "../../rollout/plan/payload-versions.js";
import { planDeployment } from "../../rollout/plan/plan.js";
import { namingOf, referencesOf, withIds } from "../../rollout/plan/references.js";
import {
  differingFields,
  fieldsOf,
  type ObjectNaming,
  PARTS,
  type SpecFields,
} from "../../rollout/plan/service-fields.js";
import { IMAGE_LABEL, type Stack } from "../../rollout/stack.js";
import { loadImages } from "../compose/images-only.js";
import { loadStack } from "../compose/load.js";
import type { StackRequest } from "../compose/request.js";

/** The fields of the services as the files have them, by the services' full names. */
export type Reading = ReadonlyMap<string, SpecFields>;

/** Names of fields, without values, by the full names of services. No fields stand for the whole service. */
export type Settings = ReadonlyMap<string, readonly string[]>;

/** What a deployment does to one of its services, as far as that is known before the builds. */
export interface ServiceChange {
  readonly isNew: boolean;
  readonly isBuilt: boolean;
  /** The fields of an existing service that change, those of them that it gains, and those that it loses. */
  readonly fields: readonly string[];
  readonly gained: readonly string[];
  readonly lost: readonly string[];
}

export interface Intent {
  /** All services of the deployment. */
  readonly services: ReadonlyMap<string, ServiceChange>;
  readonly existing: readonly string[];
  readonly removed: readonly string[];
  /** Whether it is about all services of the files. */
  readonly isWhole: boolean;
}

export const BUILD = "build";
export const IMAGE = "image";

/** With `imagesOnly`, the reading has only images and builds. @throws StackFileError */
export function readSettings(request: StackRequest): Reading {
  if (!request.imagesOnly) return readingOf(loadStack(request));
  const { services } = loadImages({ ...request, whenUnset: () => undefined });
  return new Map(
    services.map(({ fullName, image, stepImages, mountedImages, build }) => {
      const images = JSON.stringify([image, stepImages, [...mountedImages]]);
      return [fullName, new Map(Object.entries({ [IMAGE]: images, [BUILD]: JSON.stringify(build ?? null) }))];
    }),
  );
}

/** The reading includes the contents of secrets and configs, and the options of networks. */
export function readingOf({ name, services, secrets, configs, networks }: Stack): Reading {
  const payloads = Map.groupBy([...secrets, ...configs], (spec) => nameOf({ spec }));
  const content = (one: string) => [one, ...(payloads.get(one) ?? []).map(({ data }) => data.toString("hex"))].join();
  const naming: ObjectNaming = { network: (one) => one, payload: (_, one) => content(one) };
  return new Map(
    services.map((service) => {
      const fields = new Map(writtenFields(service.spec, naming));
      for (const secret of routeSecrets(name, service.spec)) fields.set(`route secret ${secret}`, content(secret));
      if (service.build) fields.set(BUILD, JSON.stringify(service.build));
      for (const spec of networks) {
        const field = `network ${nameOf({ spec })}`;
        if (fields.has(field)) fields.set(field, fields.get(field) + JSON.stringify(spec));
      }
      return [nameOf(service), fields];
    }),
  );
}

/** Returns the fields of a service with its images as they were written, before they are built and resolved. */
export function writtenFields(spec: ServiceSpec, naming: ObjectNaming): SpecFields {
  const fields = new Map(PARTS.flatMap((part) => [...fieldsOf(part, spec, naming)]));
  fields.set(IMAGE, spec.annotations?.labels[IMAGE_LABEL] ?? "");
  fields.delete(`label ${IMAGE_LABEL}`);
  fields.delete(`label ${PRE_START_LABEL}`);
  for (const [at, { image, environment = {}, ...rest }] of stepsOf(spec).entries()) {
    const step = `pre_start[${at}]`;
    if (image) fields.set(`${step} image`, pushedName(image.replace(/@.*/, "")) ?? image);
    for (const [key, value] of Object.entries(rest)) fields.set(`${step} ${key}`, JSON.stringify(value));
    for (const [key, value] of Object.entries(environment)) fields.set(`${step} env ${key}`, value);
  }
  return fields;
}

export function differingSettings(one: Reading, other: Reading): Settings {
  const settings = new Map<string, readonly string[]>();
  for (const service of new Set([...one.keys(), ...other.keys()])) {
    const [before, after] = [one.get(service), other.get(service)];
    if (!isDeepStrictEqual(before, after)) settings.set(service, before && after ? differingFields(before, after) : []);
  }
  return settings;
}

/** @param stack as it will be deployed */
export function intentOf(stack: Stack, live: LiveObjects, scope: { isWhole: boolean; prunes: boolean }): Intent {
  const plan = planDeployment(stack, live, new Map());
  const naming = namingOf(live);
  const references = referencesOf(plan.payloads, live);
  const renewed = plan.payloads.filter(({ action, earlier }) => action === "create" && earlier.length > 0);
  const services = new Map<string, ServiceChange>();
  for (const { name, wanted, action, live: present } of plan.services) {
    const isUpdated = action === "update" && stackOf(present!) === stack.name;
    const after = writtenFields(withIds(wanted.spec, references), naming);
    const before = isUpdated ? writtenFields(present!.spec!, naming) : after;
    const fields = differingFields(before, after).filter((field) => {
      // Without a number in the files, the service keeps its replicas.
      if (field === "replicas") return wanted.hasReplicas;
      // A variable that is only listed, and that the service has never had, stays without a value.
      return before.has(field) || after.get(field) !== "unset";
    });
    const ofRoutes = routeSecrets(stack.name, wanted.spec).filter((one) => renewed.some((it) => it.fileName === one));
    services.set(name, {
      isNew: action === "create",
      isBuilt: wanted.build !== undefined,
      fields: [...fields, ...ofRoutes.map((one) => `route secret ${one}`)],
      gained: fields.filter((field) => !before.has(field)),
      lost: fields.filter((field) => !after.has(field)),
    });
  }
  const removed = scope.prunes ? plan.orphans.flatMap(({ kind, name }) => (kind === "service" ? name : [])) : [];
  return { services, existing: live.services.map(nameOf), removed, isWhole: scope.isWhole };
}
