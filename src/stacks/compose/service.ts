/** Turns a service of a Compose file into the specification that a cluster runs. */

import {
  EndpointSpec_ResolutionMode as EndpointMode,
  type ServiceSpec,
  type TaskSpec,
} from "../../api/generated/docker/swarmkit/v1/specs.js";
import { hasPrivilegedHook } from "../../model/hooks/lifecycle-hooks.js";
import { CLUSTER_DOMAIN } from "../../model/images/cluster-images.js";
import { familiarText, imageProblem, parseImage, withDefaultTag } from "../../model/images/image-reference.js";
import { PLATFORMS_LABEL } from "../../model/labels/spec-labels.js";
import { NETWORK_OF_LABEL } from "../../model/sidecars.js";
import { specWarnings } from "../../model/spec-warnings.js";
import { MEANING_LABEL } from "../../model/stacks/compose-meaning.js";
import { type Dependency, IMAGE_LABEL, type NewKey, type StackService } from "../../rollout/stack.js";
import { readContainer, type StackContext } from "./container.js";
import { readMode, readPlacement, readResources, readRestart, readUpdate } from "./deploy.js";
import { rightsKeysOf } from "./extra-rights.js";
import type { Field } from "./field.js";
import { checkKeys, DEPLOY, LOGGING, SERVICE } from "./keys.js";
import { readHookLabels } from "./lifecycle-hooks.js";
import type { NetworkMode } from "./networks.js";
import { readNewKeys } from "./new-keys.js";
import { readPorts } from "./ports.js";
import { readPreStartLabel } from "./pre-start.js";
import { PROCESS_KEY, readProcess } from "./process.js";
import { ownerKey } from "./sidecars.js";
import type { ComposeWarnings } from "./warnings.js";

const ENDPOINT_MODES = { vip: EndpointMode.VIP, dnsrr: EndpointMode.DNSRR } as const;
const CONDITIONS = {
  service_started: "started",
  service_healthy: "healthy",
  service_completed_successfully: "completed",
} as const;

export function readService(name: string, written: Field, context: StackContext): StackService {
  const { notes, names, networks } = context;
  if (!written.isMapping) throw written.error('the service is empty; add "image: NAME" under it, indented');
  const newKeys = readNewKeys(written, name, context);
  const refused = newKeys.filter(({ refusal }) => refusal !== undefined);
  for (const { refusal } of refused) {
    if (context.meaning) notes.refuse({ message: refusal! });
    else
      notes.warn(
        `${refusal}; this is only a warning for a service that already exists, but a new service with this key cannot be deployed`,
      );
  }
  const service = written.without(refused.map(({ key }) => key));
  for (const [key, field] of service.entries()) {
    if (DEPLOY.read.has(key) && !SERVICE.read.has(key))
      throw field.error('the key belongs under "deploy:"; indent it there');
  }
  checkKeys(service, SERVICE, notes, name);
  const deploy = service.get("deploy");
  if (deploy) checkKeys(deploy, DEPLOY, notes, name, "deploy.");
  const isProcess = service.get(PROCESS_KEY)?.flag() ?? false;
  const platform = service.get("platform")?.text();
  const plain = readContainer(service, name, context);
  const ofMeaning = context.meaning && { [MEANING_LABEL]: context.meaning };
  const container = { ...plain, labels: { ...plain.labels, ...ofMeaning, ...readHookLabels(service, name, notes) } };
  // A project's Traefik reads the labels of containers, as it does under Compose.
  if (!context.meaning) warnOfProxyLabels(name, container.labels, deploy, notes);
  const image = isProcess ? undefined : readImage(service, names.ofService(name, service));
  if (isProcess && service.get("build")) notes.ignore("build", name);
  const { mode, hasReplicas } = readMode(service);
  const endpointMode = deploy?.get("endpoint_mode")?.oneOf(ENDPOINT_MODES) ?? EndpointMode.VIP;
  const owner = ownerKey(service);
  const ofOwner = owner && { [NETWORK_OF_LABEL]: names.ofService(owner, context.services!.child(owner)!) };
  const networkMode = ofOwner ? undefined : readNetworkMode(service, name, newKeys, notes);
  const readNetworks = () =>
    networkMode
      ? [networks.attachmentOfMode(networkMode, name)]
      : networks.readAttachments(service.get("networks"), name);
  const published = readPorts(
    networkMode ? undefined : service.get("ports"),
    { service: name, hasAddress: endpointMode === EndpointMode.VIP, labels: deploy?.get("labels") },
    context,
  );
  const labels = {
    ...deploy?.get("labels")?.labels(),
    ...ofMeaning,
    ...published.labels,
    ...readPreStartLabel(service, name, notes),
    ...(platform !== undefined && { [PLATFORMS_LABEL]: platform }),
    ...(image && { [IMAGE_LABEL]: image.written }),
  };
  const spec: ServiceSpec = {
    annotations: { name: names.ofService(name, service), labels: names.labels(labels), indices: [] },
    task: {
      runtime: image
        ? {
            $case: "container",
            value: { ...container, labels: { ...container.labels, ...ofOwner }, image: image.reference },
          }
        : readProcess(service, name, container, notes),
      resources: readResources(service, name, notes),
      restart: readRestart(service, name, notes),
      placement: readPlacement(service, name, notes),
      logDriver: isProcess ? undefined : readLogging(service.get("logging"), name, context),
      networks: ofOwner ? [] : readNetworks(),
      forceUpdate: 0,
      resourceReferences: [],
    },
    mode,
    update: readUpdate(deploy?.get("update_config"), name, notes),
    rollback: readUpdate(deploy?.get("rollback_config"), name, notes),
    networks: [],
    endpoint: { mode: endpointMode, ports: published.ports },
  };
  for (const text of specWarnings(undefined, spec, networks.internal)) notes.warn(`service ${name}: ${text}`);
  const dependsOn = readDependencies(service.get("depends_on"));
  const rightsKeys = isProcess ? [] : rightsKeysOf(service, hasPrivilegedHook(container.labels));
  return {
    name,
    spec,
    hasReplicas,
    dependsOn,
    ...(rightsKeys.length > 0 && { rightsKeys }),
    ...(newKeys.length > 0 && { newKeys }),
    ...(image && service.get("build") && { buildKey: service.get("image") ? "named" : "alone" }),
  };
}

/** Returns the network mode that takes effect. With `bridge` a service stays on its networks, where ports and outbound traffic work as they would there. */
function readNetworkMode(
  service: Field,
  name: string,
  newKeys: readonly NewKey[],
  notes: ComposeWarnings,
): NetworkMode | undefined {
  const mode = service.textOf("network_mode");
  if (mode === "bridge") notes.ignore("network_mode: bridge", name);
  if (mode === "" || !newKeys.some(({ key }) => key === "network_mode")) return undefined;
  if (service.get("ports")?.list("orOne").length) {
    notes.warn(
      `service ${name}: ports have no effect with "network_mode: host"; the program listens on the node itself`,
    );
  }
  return mode as NetworkMode;
}

/** Warns of labels for Traefik on containers: in a cluster it reads those of services, and does not find the service otherwise. */
function warnOfProxyLabels(
  name: string,
  labels: Readonly<Record<string, string>>,
  deploy: Field | undefined,
  notes: ComposeWarnings,
): void {
  const isForProxy = (label: string) => label.startsWith("traefik.");
  if (!Object.keys(labels).some(isForProxy)) return;
  if (Object.keys(deploy?.get("labels")?.labels() ?? {}).some(isForProxy)) return;
  notes.warn(`service ${name}: Traefik does not read container labels in swarm mode; move the labels to deploy.labels`);
}

/** Reads the image. A build without one is named after its service. @returns the text in the file, and the reference with a tag */
export function readImage(service: Field, fullName: string): { readonly written: string; readonly reference: string } {
  const field = service.get("image");
  if (!field) {
    if (!service.get("build")) throw service.error('the service has no image; add "image: NAME"');
    const reference = `${CLUSTER_DOMAIN}/${fullName.toLowerCase()}:latest`;
    if (!parseImage(reference))
      throw service.error(`${fullName} is not valid as the name of the built image; add "image: NAME"`);
    return { written: reference, reference };
  }
  const written = field.text().trim();
  const image = parseImage(written);
  if (!image) throw field.error(`${JSON.stringify(written)} ${imageProblem(written)}`);
  return { written, reference: familiarText(withDefaultTag(image)) };
}

function readLogging(field: Field | undefined, service: string, { notes }: StackContext): TaskSpec["logDriver"] {
  if (!field) return undefined;
  checkKeys(field, LOGGING, notes, service, "logging.");
  return { name: field.get("driver")?.text() ?? "", options: field.get("options")?.labels() ?? {} };
}

export function readDependencies(field: Field | undefined): Dependency[] {
  if (!field) return [];
  if (!field.isMapping) {
    return [...new Set(field.texts("orOne"))].map((service) => ({ service, condition: "started", isOptional: false }));
  }
  return field.entries().map(([service, how]) => ({
    service,
    condition: how.get("condition")?.oneOf(CONDITIONS) ?? "started",
    isOptional: !(how.get("required")?.flag() ?? true),
  }));
}
