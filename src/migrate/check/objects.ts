/**
 * Validates the objects of a Docker swarm with the rules of tswarm's managers. What tswarm's nodes could not run is refused; what only a later
 * change would be refused for is a warning. The module is pure.
 */

import { status } from "@grpc/grpc-js";
import type {
  Cluster,
  Network,
  Node,
  Secret,
  Service,
  Volume,
} from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { PortConfig_PublishMode as PublishMode } from "../../api/generated/docker/swarmkit/v1/types.js";
import { checkContainerMounts } from "../../manager/control/validation/container-mounts.js";
import { checkEndpoint, clusterPorts } from "../../manager/control/validation/endpoint-spec.js";
import { checkNetworkSpec } from "../../manager/control/validation/network-spec.js";
import { checkNodeLocalUse } from "../../manager/control/validation/network-use.js";
import { checkServiceSpec } from "../../manager/control/validation/service-spec.js";
import { checkNamedTemplates, checkServiceTemplates } from "../../manager/control/validation/templates.js";
import { problemsOf } from "../../manager/control/validation/without-effect.js";
import { FEATURES } from "../../manager/features.js";
import { networkLimits } from "../../model/docker/docker-limits.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import { DEFAULT_DATA_PATH_PORT } from "../../model/network/data-path.js";
import { predefinedNetwork } from "../../model/network/node-local-networks.js";
import { isOldIngress } from "../../model/network/old-ingress.js";
import { isDockerManager } from "../../model/nodes/node-role.js";
import { serviceNetworks } from "../../model/service-spec.js";
import { IGNORED_BY_DOCKER } from "../../model/stacks/ignored-by-docker.js";
import { settingsWithoutEffect } from "../../model/without-effect.js";
import { readWorkload } from "../../model/workload.js";
import { networkName, nodeName, serviceName } from "../../operations/objects.js";
import { StatusError } from "../../rpc/status-error.js";
import { INDEXES, type IndexKeys, type Kind, type ObjectTypes, type StoreReader } from "../../store/tables.js";
import type { Survey } from "../survey.js";
import { afterwardsFindings } from "./afterwards.js";
import { type Remark, refusal, warning } from "./findings.js";

export interface SwarmObjects extends Pick<Survey, "nodes" | "services" | "networks" | "secrets" | "configs"> {
  readonly cluster?: Cluster | undefined;
  /** The cluster volumes. */
  readonly volumes?: readonly Volume[] | undefined;
}

const MANAGER_PORT = 2377;

export function objectFindings(objects: SwarmObjects): readonly Remark[] {
  const read = readerOf(objects);
  const { cluster, volumes = [] } = objects;
  return [
    ...(cluster?.fips ? [refusal("cluster", "it requires FIPS mode, which tswarm does not have")] : []),
    ...objects.nodes.flatMap(ofNode),
    ...objects.networks.flatMap(ofNetwork),
    ...objects.secrets.flatMap(ofSecret),
    ...volumes.map(({ spec }) =>
      refusal(
        `volume ${spec?.annotations?.name}`,
        "tswarm does not support cluster volumes (CSI); replace the volume with one that uses a volume driver",
      ),
    ),
    ...objects.services.flatMap((service) => ofService(service, read, cluster?.VXLANUDPPort || DEFAULT_DATA_PATH_PORT)),
    ...(objects.nodes.some(isDockerManager) ? objects.services.flatMap(afterwardsFindings) : []),
    ...(objects.nodes.some(isDockerManager) ? ofStacks(objects.services) : []),
  ];
}

/** The cluster does not have the Compose files, so every stack may have such keys. */
function ofStacks(services: readonly Service[]): readonly Remark[] {
  const stacks = new Set(services.flatMap(({ spec }) => spec?.annotations?.labels[STACK_LABEL] ?? []));
  const texts = [
    'Docker ignores some Compose keys that tswarm applies, so deploying an unchanged file may replace tasks; before you deploy, check the changes with "tsctl stack diff"',
    ...IGNORED_BY_DOCKER.map(
      ({ keys, flag }) =>
        `"tsctl stack deploy" applies these keys ${flag ? `only with ${flag}` : "at once"}: ${keys.join(", ")}`,
    ),
  ];
  return [...stacks].sort().flatMap((stack) => texts.map((text) => warning(`stack ${stack}`, text)));
}

function ofNode(node: Node): readonly Remark[] {
  const os = node.description?.platform?.os || "linux";
  if (os === "linux") return [];
  return [
    refusal(`host ${nodeName(node)}`, `the host runs ${os}, and tswarm needs Linux; remove the host from the swarm`),
  ];
}

function ofNetwork(network: Network): readonly Remark[] {
  const { spec, ipam } = network;
  if (!spec || predefinedNetwork(network)) return [];
  if (isOldIngress(spec)) {
    const text =
      "tswarm cannot use an ingress network of Docker before 17.05; remove the network, and create it again with --ingress";
    return [refusal("network ingress", text)];
  }
  // What Docker has allocated counts, not how it was asked for.
  const configs = ipam?.configs.length ? ipam.configs : (spec.ipam?.configs ?? []);
  const error = failureOf(() => checkNetworkSpec({ ...spec, ipam: { driver: spec.ipam?.driver, configs } }, true));
  const remedy = spec.ingress
    ? "remove the network, and create it again"
    : "move the services to another network, and remove this network";
  const limits = networkLimits(network).filter(({ isHarmless }) => !isHarmless);
  const problems = error ? [plain(error)] : limits.map(({ what, effect }) => `it uses ${what}, and ${effect}`);
  return problems.map((text) => refusal(`network ${networkName(network)}`, `${text}; ${remedy}`));
}

function ofSecret({ spec }: Secret): readonly Remark[] {
  if (!spec?.driver?.name) return [];
  const text = `tswarm does not support secret drivers (${spec.driver.name}); replace the secret with one that contains its data`;
  return [refusal(`secret ${spec.annotations?.name}`, text)];
}

function ofService(service: Service, read: StoreReader, dataPathPort: number): readonly Remark[] {
  const { spec } = service;
  if (!spec) return [];
  const subject = `service ${serviceName(service)}`;
  const workload = readWorkload(spec.task);
  if (workload.kind === "other") {
    return [refusal(subject, `tswarm does not support the runtime "${workload.runtime}"; remove the service`)];
  }
  const failures = (...checks: readonly (() => void)[]) => checks.flatMap((check) => failureOf(check) ?? []);
  // A check ends at its first failure, which must not hide a mount that no node can make.
  const mounts = workload.kind === "container" ? workload.spec.mounts : [];
  const invalid = failures(
    () => checkServiceSpec(spec, [], undefined, FEATURES),
    () => checkNodeLocalUse(spec, read),
    ...mounts.map((mount) => () => checkContainerMounts([mount])),
  );
  const fatal = [
    ...invalid.filter(({ code }) => code === status.UNIMPLEMENTED),
    ...failures(
      () => checkServiceTemplates(spec),
      () => checkNamedTemplates(spec, read),
      () => checkEndpoint(spec.endpoint, clusterPorts(MANAGER_PORT, dataPathPort)),
    ),
  ];
  const refused = new Set([...fatal.map(plain), ...unnumberedPorts(spec, read)]);
  if (refused.size > 0) return [...refused].map((text) => refusal(subject, `${text}; change or remove the service`));
  return [
    ...[...new Set(invalid.map(plain))].map((text) =>
      warning(
        subject,
        `the service can move as it is, but has a setting that tswarm does not accept in new services; correct the setting before you create the service again; ${text}`,
      ),
    ),
    ...[...problemsOf(spec), ...settingsWithoutEffect(spec, read.all("network"))].map((message) =>
      warning(subject, plain({ message })),
    ),
  ];
}

/** Docker's engine chooses a number for such a port, and tswarm's nodes do so only for services that were changed after the migration. */
function unnumberedPorts(spec: ServiceSpec, read: StoreReader): readonly string[] {
  if (serviceNetworks(spec).some(({ target }) => predefinedNetwork(read.get("network", target)))) return [];
  return (spec.endpoint?.ports ?? [])
    .filter(({ publishMode, publishedPort }) => publishMode === PublishMode.HOST && publishedPort === 0)
    .map(({ targetPort }) => `port ${targetPort} in host mode needs a published port`);
}

function failureOf(check: () => void): StatusError | undefined {
  try {
    check();
    return undefined;
  } catch (error) {
    if (error instanceof StatusError) return error;
    throw error;
  }
}

/** Returns a manager's message without the name of the wire type. */
function plain({ message }: { readonly message: string }): string {
  return message.replace(/^\w+Spec: /, "");
}

function readerOf({ nodes, services, networks, secrets, configs }: SwarmObjects): StoreReader {
  const lists: { readonly [K in Kind]?: readonly ObjectTypes[K][] } = {
    node: nodes,
    service: services,
    network: networks,
    secret: secrets,
    config: configs,
  };
  const all = <K extends Kind>(kind: K): readonly ObjectTypes[K][] => lists[kind] ?? [];
  return {
    all,
    get: (kind, id) => all(kind).find((object) => object.id === id),
    find(kind, index, key) {
      const keysOf = INDEXES[kind][index] as IndexKeys<ObjectTypes[typeof kind]>;
      return all(kind).filter((object) => keysOf(object).includes(key));
    },
  };
}
