/** Says what an import from Docker has done, and what is left to do. Pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { timestampMs, utcText } from "../../api/time.js";
import { wrapText } from "../../host/wrapping-command.js";
import { isRefusal, type Remark } from "../../migrate/check/findings.js";
import { objectFindings } from "../../migrate/check/objects.js";
import type { Takeover } from "../../migrate/docker-state/takeover.js";
import { predefinedNetwork } from "../../model/network/node-local-networks.js";
import { counted } from "../../model/text/format.js";
import type { ImportedAddresses } from "./import-addresses.js";

export interface Imported extends Takeover {
  readonly addresses: ImportedAddresses;
  /** The "HOST:PORT" at which other nodes knew Docker's manager. */
  readonly formerAddress: string;
  /** The name of this host. */
  readonly hostname: string;
}

export function describeImport(imported: Imported): string {
  const { store, cluster, node, addresses } = imported;
  const { objects } = store;
  const changedMs = Object.values(objects)
    .flat()
    .reduce((latest, { meta }) => Math.max(latest, timestampMs(meta?.updatedAt)), 0);
  const { node: nodes, service: services, network: networks, secret: secrets, config: configs } = objects;
  const findings = objectFindings({ cluster, nodes, services, networks, secrets, configs, volumes: objects.volume });
  const contents = [
    counted(nodes.length, "node"),
    counted(services.length, "service"),
    counted(networks.filter((network) => !predefinedNetwork(network)).length, "network"),
    counted(secrets.length, "secret"),
    counted(configs.length, "config"),
  ];
  return paragraphs([
    `Imported swarm ${cluster.id} as of its last change at ${utcText(changedMs)}: ${contents.join(", ")}. Node ${nameOf(node)} (${node.id}) is its only manager, at ${addresses.advertise}.`,
    ...Array.from(warningsOf(imported), (text) => `Warning: ${text}.`),
    ...listed("tswarm cannot run these objects, which were imported as they are:", findings.filter(isRefusal)),
    ...listed(
      "These objects have settings that tswarm treats differently:",
      findings.filter((one) => !isRefusal(one)),
    ),
  ]);
}

/** @param dockerFolder the swarm folder with which this host's engine may still start */
export function describeNextSteps({ store, node }: Imported, stateDir: string, dockerFolder?: string): string {
  const commands = [
    ...(store.kek ? ["tsctl unlock"] : []),
    ...(node.spec?.availability === Availability.DRAIN ? [`tsctl node update --availability active ${node.id}`] : []),
    "tsctl service ls",
  ];
  return paragraphs([
    dockerFolder === undefined
      ? "Never start Docker with this swarm folder again while the cluster runs."
      : `Warning: dockerd must not start as a swarm node beside tswarmd. Before dockerd starts, move ${dockerFolder} away. Keep that folder, because a return to Docker needs it.`,
    `Next, start tswarmd with the state directory ${stateDir} (for the package's default directory, "systemctl start tswarmd"), and run:`,
    commands.map((command) => `    ${command}`).join("\n"),
  ]);
}

function* warningsOf({ store, node, demoted, addresses, formerAddress, hostname }: Imported): Iterable<string> {
  if (store.isTorn) {
    yield "the Raft log ends with an incomplete write, which was left out. This happens after a power failure, or when the folder was copied while dockerd ran; check that the time above is the one you expect";
  }
  if (demoted.length > 0) {
    yield `the other managers are workers now: ${demoted.map(nameOf).join(", ")}. If those hosts still run, they form a second swarm with the same identity. Run "docker swarm leave --force" on each of them, and "tsctl node rm" on this host`;
  }
  if (addresses.dropped.length > 0)
    yield `this host does not have Docker's address ${addresses.dropped.join(" or ")}, so the imported node will not use that address`;
  if (addresses.advertise !== formerAddress && store.objects.node.length > 1 + demoted.length) {
    yield `the workers still connect to this manager's former address ${formerAddress}, so they must leave and join again`;
  }
  if (nameOf(node) !== hostname) {
    yield `the node will take this host's name, ${hostname}. To keep constraints on node.hostname working, start tswarmd with --hostname ${nameOf(node)}`;
  }
}

function listed(heading: string, findings: readonly Remark[]): readonly string[] {
  return findings.length === 0 ? [] : [heading, ...findings.map(({ subject, text }) => `- ${subject}: ${text}`)];
}

function nameOf({ id, description }: Node): string {
  return description?.hostname || id;
}

function paragraphs(texts: readonly string[]): string {
  return wrapText(texts.join("\n\n"));
}
