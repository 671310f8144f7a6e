/** Refuses a list of addresses that is wrong, or would not hold. Only changes are checked. */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { quoted } from "../../../../model/labels/label-faults.js";
import { ALLOW_LABELS, allowLabelOf, listBytes, MAX_LIST_BYTES } from "../../../../model/network/allow-list-labels.js";
import {
  ALLOW_FROM_LABEL,
  type AllowLabel,
  type AllowList,
  allowListOf,
  scopeText,
} from "../../../../model/network/allow-lists.js";
import {
  idleNones,
  isOpenToAll,
  scopeTexts,
  transportPort,
  unpublishedScopes,
} from "../../../../model/network/list-ports.js";
import { portsText } from "../../../../model/network/listed-ports.js";
import { nodeLocalDriver } from "../../../../model/network/node-local-networks.js";
import { portKey } from "../../../../model/ports/publish-label.js";
import { serviceNetworks } from "../../../../model/service-spec.js";
import { ownerName } from "../../../../model/sidecars.js";
import { failedPrecondition, invalidArgument } from "../../../../rpc/status-error.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import { hostnameOf } from "../../../calls/names.js";
import type { ServiceWrite } from "../../../control/hooks.js";
import { isOwnChoice } from "../../../control/own-choice.js";
import { isNodeLost, isOnNode, isWanted } from "../../../task-rules/task-life.js";
import { beginningFreePorts } from "../free-ports/beginning.js";
import { lacksLists } from "./assignments.js";
import { portsKeptPrivate } from "./database-ports.js";
import { followers } from "./sources.js";

/** @throws StatusError */
export function checkLists(write: ServiceWrite, read: StoreReader): void {
  const { spec, stored } = write;
  if (listBytes(spec) > Math.max(MAX_LIST_BYTES, listBytes(stored?.spec))) {
    throw invalidArgument(
      `the labels ${ALLOW_LABELS.join(" and ")} may have ${MAX_LIST_BYTES / 1024} KiB together: use wider prefixes`,
    );
  }
  for (const label of ALLOW_LABELS) {
    const isSame = spec.annotations?.labels[label] === stored?.spec?.annotations?.labels[label];
    const known = isSame ? [...problemsOf(label, stored?.spec, read)] : [];
    for (const problem of problemsOf(label, spec, read)) if (!known.includes(problem)) throw invalidArgument(problem);
  }
  if (stored) checkNodes(spec, stored, read);
  if (stored && isOwnChoice(write, read)) checkAddedPorts(write, stored, read);
}

/** The ports of a new service pass, because whoever writes them writes the list at the same time. @throws StatusError */
function checkAddedPorts(write: ServiceWrite, stored: Service, read: StoreReader): void {
  const { spec } = write;
  if (spec.annotations?.labels[ALLOW_FROM_LABEL] === undefined) return;
  const free = new Set(beginningFreePorts(write, read).map(portKey));
  const open = stored.spec?.endpoint?.ports.filter((port) => !free.has(portKey(port))) ?? [];
  const known = new Set([...open, ...portsKeptPrivate(write, read)].map(portKey));
  const added = spec.endpoint?.ports.filter((port) => !known.has(portKey(port)) && isOpenToAll(spec, port)) ?? [];
  if (added.length === 0) return;
  const [scope] = scopeTexts(added.filter(({ publishedPort }) => publishedPort > 0).map(transportPort));
  const remedy = scope
    ? `to admit some clients, add ADDRESS:${scope} to that label; to admit everybody, add 0.0.0.0/0:${scope},[::/0]:${scope}`
    : "choose the number of the published port and add an entry for that number, or add an entry without a port";
  throw invalidArgument(
    `the new ${portsText(added)} would be open to all clients, because label ${ALLOW_FROM_LABEL} names only other ports; ${remedy}`,
  );
}

/** A task whose node cannot enforce the new list would be evicted, and might find no other node. @throws StatusError */
function checkNodes(spec: ServiceSpec, stored: Service, read: StoreReader): void {
  const label = allowLabelOf(spec.annotations);
  if (!label || allowLabelOf(stored.spec?.annotations)) return;
  const node = followers(stored, read)
    .filter((task) => isOnNode(task) && isWanted(task))
    .map(({ nodeId }) => read.get("node", nodeId))
    .find((one) => lacksLists(one) && !isNodeLost(one));
  if (!node) return;
  throw failedPrecondition(
    `label ${label}: node ${hostnameOf(node)} runs a task of the service, and needs tswarm and nf_tables to enforce the label; ` +
      "move the task to another node first",
  );
}

function* problemsOf(label: AllowLabel, spec: ServiceSpec | undefined, read: StoreReader): Iterable<string> {
  const list = allowListOf(label, spec?.annotations?.labels);
  if (!list || !spec) return;
  if (list.problem !== undefined) yield list.problem;
  const ofEntries = label === ALLOW_FROM_LABEL ? ofClients(list, spec) : ofDestinations(list);
  for (const text of [...ofPlace(spec, read), ...ofEntries]) yield `label ${label}: ${text}`;
}

function* ofPlace(spec: ServiceSpec, read: StoreReader): Iterable<string> {
  const owner = ownerName(spec.task);
  if (owner !== undefined) yield `the service uses the network of ${owner}; set the label on that service instead`;
  for (const { target } of serviceNetworks(spec)) {
    const network = read.get("network", target) ?? read.find("network", "name", nameKey(target))[0];
    if (nodeLocalDriver(network)) {
      yield `the list cannot be enforced on network ${network!.spec?.annotations?.name}; use overlay networks only`;
    }
  }
}

function* ofClients(list: AllowList, spec: ServiceSpec): Iterable<string> {
  for (const scope of unpublishedScopes(spec)) {
    const { text } = list.entries.find(({ ports }) => scopeText(ports) === scopeText(scope))!;
    yield `${quoted(text)} names no published port; use the published port instead of the container's port, or leave out the port if the cluster chooses it, or remove the entry`;
  }
  for (const { text } of idleNones(list.entries)) {
    yield `${quoted(text)} has no effect, because other entries allow clients at the same ports; ` +
      "remove the entry, or give the other entries different ports";
  }
}

function* ofDestinations({ entries }: AllowList): Iterable<string> {
  const nones = entries.filter(({ addresses }) => addresses === "none");
  if (nones.length > 0 && nones.length < entries.length)
    yield '"none" cannot be combined with other entries; remove "none"';
}
