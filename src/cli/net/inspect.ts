import type { NodeObservation } from "../../api/generated/tswarm/v1/link.js";
import { NodeObservation as NodeObservationCodec } from "../../api/generated-json/tswarm/v1/link.js";
import { isUnanswered, itemState, nodeError, tally } from "../../diagnosis/network/drift-counts.js";
import { nodeLocalDriver } from "../../model/network/node-local-networks.js";
import { quote } from "../../model/text/shell-quote.js";
import type { Connection } from "../../operations/connection.js";
import { NotFoundError } from "../../operations/failure.js";
import { nameList } from "../../operations/name-list.js";
import { listNetworks, listServices, networkName, serviceName } from "../../operations/objects.js";
import { mayBeId, pickOne } from "../../operations/resolve.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, DetailedError, ExitCode, UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { networkSubnets, networkVnis } from "../network/columns.js";
import { printJson } from "../render/list.js";
import { WIDTH } from "../render/paragraphs.js";
import { readTraffic, renderTraffic, trafficJson } from "./connections.js";
import { observeNodes } from "./observe-nodes.js";
import { type Evidence, gatherEvidence } from "./overview/evidence.js";
import { overviewOf } from "./overview/overview.js";
import { renderOverview } from "./overview/render.js";
import { readablePlace } from "./readable.js";
import { renderObservations } from "./render.js";
import { similarTarget } from "./similar-target.js";
import { watchConnections } from "./watch.js";

const MAX_UINT32 = 2 ** 32 - 1;
/** The tables of the overview need this many cells. */
const MIN_COLUMNS = 60;

/** The network or service that `net inspect` shows. */
interface Target {
  readonly id: string;
  readonly name: string;
  readonly networkId: string;
  readonly serviceId: string;
  readonly title: string;
  /** Whether it is a network that each node has by itself. */
  readonly isNodeLocal: boolean;
}

/** Implements `tsctl net inspect NETWORK|SERVICE`. */
export const inspectNet: Action = async (invocation) => {
  const flags = new FlagReader(invocation.flags);
  const argument = nonEmpty(invocation.args[0] ?? "", "NETWORK|SERVICE");
  const unused = ["--all", "--tables", "--exit-code"].find((flag) => flags.isSet(flag) && flags.isSet("--watch"));
  if (unused) throw new UsageError(`--watch cannot be used with ${unused}`);
  const connection = await invocation.connect();
  const { id, name, networkId, serviceId, title, isNodeLocal } = await findTarget(connection, argument);
  if (isNodeLocal) {
    throw new CommandError(
      `network ${name} cannot be checked, because it is local to each node and not managed by the cluster; to see its settings, run "tsctl network inspect ${name}"`,
    );
  }
  if (flags.isSet("--watch")) {
    if (serviceId === "") throw new UsageError(`--watch follows a service, and ${name} is a network`);
    return watchConnections(invocation, serviceId, name);
  }
  // The manager has to report the nodes that did not respond before the call itself times out.
  const { waitTimeoutMs } = invocation.settings;
  const limit = waitTimeoutMs === undefined ? {} : { timeoutMs: Math.min(Math.ceil(waitTimeoutMs * 0.9), MAX_UINT32) };
  const isJson = invocation.settings.format === "json";
  const wantsSummary = !isJson && !flags.isSet("--all");
  const fields = { networkId, serviceId, withRefusals: !isJson, wantsSummary };
  const observed = observeNodes(connection, { requestId: 0, ...fields, ...limit });
  if (isJson) {
    const [nodes, traffic] = await Promise.all([
      observed,
      serviceId === "" ? undefined : readTraffic(connection, serviceId, limit.timeoutMs),
    ]);
    printJson(
      invocation,
      nodes.map((node) => ({ ...observationJson(node), ...(traffic && trafficJson(traffic, node.nodeId)) })),
    );
  } else {
    const subject = { kind: serviceId === "" ? "network" : "service", id, name } as const;
    const [, evidence] = await Promise.all([observed, gatherEvidence(connection, subject, observed, limit.timeoutMs)]);
    invocation.terminal.write(page(invocation, title, { ...evidence, nowMs: invocation.terminal.now() }));
  }
  const nodes = await observed;
  const { drifted, silentNodes } = tally(nodes);
  if (flags.isSet("--exit-code")) return drifted > 0 || silentNodes > 0 ? ExitCode.drift : undefined;
  if (isUnanswered(nodes)) throw unansweredError(name, nodes);
  return undefined;
};

function unansweredError(name: string, nodes: readonly NodeObservation[]): CommandError {
  const silent = nodes.filter((node) => nodeError(node) !== "");
  const reasons = [...Map.groupBy(silent, nodeError)].map(
    ([reason, alike]) => `${nameList(alike.map(({ hostname, nodeId }) => hostname || nodeId))}: ${reason}`,
  );
  return new DetailedError(`cannot inspect ${name}: no node has answered`, reasons, [
    ["To see the state of the nodes", "tsctl node ls"],
    ["To wait longer for the nodes", `tsctl net inspect ${quote(name)} --timeout 1m`],
  ]);
}

/** Scripts read the tables, so only a screen goes without them. */
function page(invocation: Invocation, title: string, evidence: Evidence): string {
  const { terminal } = invocation;
  const { resolveNames } = invocation.settings;
  const { subject, snapshot, services, survey, observations, nowMs } = evidence;
  const flags = new FlagReader(invocation.flags);
  const options = { all: flags.isSet("--all"), full: invocation.flags.trunc === false, hasColour: terminal.hasColour };
  const width = Math.max(MIN_COLUMNS, terminal.outputColumns() || WIDTH);
  const overview = renderOverview(overviewOf(evidence, resolveNames), {
    ...options,
    columns: width,
    isScreen: terminal.isOutputScreen,
  });
  if (terminal.isOutputScreen && !options.all && !flags.isSet("--tables")) return overview;
  const columns = options.full ? undefined : terminal.outputColumns();
  const traffic =
    subject.kind === "service"
      ? renderTraffic({ snapshot, service: services[0]!, survey }, { all: options.all, columns, resolveNames, nowMs })
      : undefined;
  const place = resolveNames ? readablePlace(namesIn(evidence)) : (text: string) => text;
  // The tables do not name the service of a list, so a network has no refusals there.
  const nodes = observations.map((one) =>
    traffic === undefined && one.result ? { ...one, result: { ...one.result, refusals: undefined } } : one,
  );
  return `${overview}\n${renderObservations(title, nodes, { ...options, columns, traffic, place })}`;
}

/** Defines `tsctl net inspect` and its flags. */
export const NET_INSPECT_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--tables", "Also show the tables of traffic and kernel state (the default in a pipe)")
      .option("-a, --all", "Show the tables with all rows and objects")
      .option("-w, --watch", "Follow a service's new connections and failed look-ups")
      .option("--no-trunc", "Show all columns, and do not shorten values")
      .option(
        "--exit-code",
        "Exit with status 3 if a node's kernel state differs from the desired state (drift), or a node does not respond",
      );
  },
  helpText:
    "\nThe overview begins with a verdict, and then shows paths, backends, allow lists, failed connections and drift. Drift is kernel state that differs from the desired state. In a pipe, the output of --tables always follows. Each node has 5s to respond, or most of --timeout if that is set.\n\nExamples:\n  tsctl net inspect shop\n  tsctl net inspect web\n  tsctl net inspect web --tables\n  tsctl net inspect web --watch\n  tsctl net inspect shop --exit-code --format json",
  run: inspectNet,
};

function namesIn({ snapshot, observations }: Evidence) {
  return {
    networks: new Map([...snapshot.networks].map(([id, network]) => [id, networkName(network)])),
    nodes: new Map(observations.map(({ nodeId, hostname }) => [nodeId, hostname || nodeId])),
  };
}

/** Returns protobuf's JSON with the state of every item written out, since the default state, present, would be left out. */
export function observationJson(node: NodeObservation): object {
  const json = NodeObservationCodec.toJSON(node) as { result?: { items?: object[] } };
  if (!node.result) return json;
  const items = node.result.items.map((item, at) => ({ ...json.result?.items?.[at], state: itemState(item) }));
  return { ...json, result: { ...json.result, items } };
}

/** Finds a network or a service by id, name or prefix of an id; a name that both have is ambiguous. */
async function findTarget(connection: Connection, argument: string): Promise<Target> {
  const byNames = { names: [argument] };
  const byIds = { idPrefixes: [argument] };
  const isId = mayBeId(argument);
  const [networks, services] = await Promise.all([
    Promise.all([listNetworks(connection, byNames), isId ? listNetworks(connection, byIds) : []]),
    Promise.all([listServices(connection, byNames), isId ? listServices(connection, byIds) : []]),
  ]);
  const candidates: Target[] = [
    ...networks.flat().map((network) => ({
      id: network.id,
      name: networkName(network),
      shownAs: `network ${networkName(network)}`,
      networkId: network.id,
      serviceId: "",
      title: `Network ${networkName(network)}${facts(
        networkVnis(network).map((vni) => `VNI ${vni}`),
        networkSubnets(network),
      )}`,
      isNodeLocal: nodeLocalDriver(network) !== undefined,
    })),
    ...services.flat().map((service) => ({
      id: service.id,
      name: serviceName(service),
      shownAs: `service ${serviceName(service)}`,
      networkId: "",
      serviceId: service.id,
      title: `Service ${serviceName(service)}${facts((service.endpoint?.virtualIps ?? []).map(({ addr }) => `VIP ${addr.split("/")[0]}`))}`,
      isNodeLocal: false,
    })),
  ];
  if (candidates.length === 0) {
    const [allServices, allNetworks] = await Promise.all([listServices(connection), listNetworks(connection)]);
    const hint = similarTarget(argument, allServices.map(serviceName), allNetworks.map(networkName));
    throw new NotFoundError(`no such network or service: ${argument}${hint}`);
  }
  return pickOne("network or service", argument, candidates);
}

function facts(...lists: readonly (readonly string[])[]): string {
  const all = lists.flat();
  return all.length > 0 ? ` (${all.join(", ")})` : "";
}
