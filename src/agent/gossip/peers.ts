/**
 * What a node learns about the other nodes without the managers, and what it believes: its own probes, and what a node has signed about its own
 * tasks. All else that gossip says only decides whom to probe first.
 */
import { sandboxNamespace } from "../../../overlay/names.js";
import { GossipMessage } from "../../api/generated/tswarm/v1/gossip.js";
import { attempt } from "../../async/attempt.js";
import type { Log } from "../../log/log.js";
import type { TlsIdentity } from "../../security/tls/tls-identity.js";
import type { Endpoint, EndpointDirectory } from "../cluster-view.js";
import { AmendedDirectory } from "../link/amended-directory.js";
import { PrimaryDirectory } from "../link/primary-directory.js";
import type { RelayDirectory } from "../link/relay-directory.js";
import type { GossipGroup } from "./group.js";
import type { PathStatus } from "./paths/path-monitor.js";
import { PathProber } from "./paths/path-prober.js";
import { findPaths, type PathSources, pathKindOf } from "./paths/paths.js";
import { StateReceiver } from "./states/state-receiver.js";
import { StateSender } from "./states/state-sender.js";

export interface PeersOptions {
  readonly nodeId: string;
  readonly tunnelAddress: string;
  readonly identity: Pick<TlsIdentity, "current" | "subject">;
  /** A directory that has no rows yet. */
  readonly source: Required<EndpointDirectory>;
  readonly relay: Pick<RelayDirectory, "followPaths" | "reportPaths">;
  readonly group: GossipGroup;
  readonly networks: () => PathSources["networks"];
  readonly tasks: () => PathSources["tasks"];
  /** Called when a path to a node breaks. */
  readonly onUnreachable: (nodeId: string) => void;
  readonly log: Log;
}

export class Peers {
  /** The rows that load balancers and the resolver use. */
  readonly directory: AmendedDirectory;
  readonly #primaries: PrimaryDirectory;
  readonly #options: PeersOptions;
  readonly #prober: PathProber;
  readonly #sender: StateSender;
  readonly #receiver: StateReceiver;

  constructor(options: PeersOptions) {
    const { nodeId, tunnelAddress, identity, source, relay, group, networks, tasks, log } = options;
    this.#options = options;
    const rows = () => source.view().endpoints;
    const saved = () => this.#receiver.amendments.saved({ ...source.snapshot(), endpoints: [...rows().values()] });
    const amended = new AmendedDirectory(source, (row) => this.#amend(row), saved);
    this.#primaries = new PrimaryDirectory(amended);
    this.directory = this.#primaries.rows;
    this.#sender = new StateSender({ nodeId, tunnelAddress, rows, group, certificate: () => identity.current });
    const onChange = (ownerId: string) => amended.reconsider(new Set([ownerId]));
    this.#receiver = new StateReceiver({
      nodeId,
      identity,
      rows,
      onChange,
      now: Date.now,
      steady: () => performance.now(),
      log,
    });
    this.#prober = new PathProber({
      paths: () =>
        findPaths({ nodeId, endpoints: this.directory.view().endpoints, networks: networks(), tasks: tasks() }),
      namespaceOf: (sandboxId) => sandboxNamespace(nodeId, sandboxId),
      onChange: (nodeIds) => amended.reconsider(nodeIds),
      onBroken: (path) => {
        group.broadcast(`suspect ${path.nodeId}`, encode({ $case: "suspectNodeId", value: path.nodeId }));
        options.onUnreachable(path.nodeId);
      },
      onReport: () => relay.reportPaths(),
      log,
    });
    relay.followPaths(() => this.#prober.monitor.report(performance.now()));
    source.onChange((update) => {
      this.#receiver.amendments.prune(rows());
      this.#sender.rowsChanged(update);
    });
    this.directory.onChange(() => this.#prober.rowsChanged());
    group.onMessage((payload, from) => this.#received(payload, from));
    group.onMember(({ name, state }) => {
      if (state === "alive") this.#sender.memberBack(name);
      else this.#prober.monitor.rumour(name);
    });
  }

  get paths(): readonly PathStatus[] {
    return this.#prober.monitor.statuses(performance.now());
  }

  /** Starts to probe and to send states. The node's sandboxes and rows of an earlier run must have been restored. */
  start(): void {
    this.#prober.start();
    this.#sender.start();
  }

  stop(): void {
    this.#prober.stop();
    this.#sender.stop();
    this.#primaries.stop();
  }

  #amend(relayed: Endpoint): Endpoint | undefined {
    const row = this.#receiver.amendments.amend(relayed);
    const network = row && this.#options.networks().get(row.networkId);
    if (!row || !network) return row;
    const isUnreachable = this.#prober.monitor.isUnreachable({ nodeId: row.nodeId, kind: pathKindOf(network) });
    return isUnreachable ? { ...row, isUnreachable } : row;
  }

  #received(payload: Uint8Array, from: string): void {
    // A message may be malformed, or not tswarm's.
    const message = attempt(() => GossipMessage.decode(payload).message);
    if (message?.$case === "suspectNodeId") this.#prober.monitor.rumour(message.value);
    else if (message?.$case === "receipt") this.#sender.confirmed(message.value, from);
    else if (message?.$case === "states") {
      const receipt = this.#receiver.receive(message.value, from);
      if (receipt) this.#options.group.send(from, encode({ $case: "receipt", value: receipt }));
    }
  }
}

function encode(message: GossipMessage["message"]): Uint8Array {
  return GossipMessage.encode({ message }).finish();
}
