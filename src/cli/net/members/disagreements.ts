/** Finds what is amiss in the nodes' views, as few sentences as a person needs. These functions are pure. */
import { PathKind } from "../../../api/generated/tswarm/v1/link.js";
import type { GossipMember } from "../../../api/generated/tswarm/v1/members.js";
import { wireguardPort } from "../../../model/network/data-path.js";
import { isDockerMember } from "../../../model/network/gossip-member.js";
import { nameList } from "../../../operations/name-list.js";
import { type AnsweredView, hasAnswered, isGossiping, type NodeView } from "./views.js";

/** Names a member or a peer for people. @param hostnames by node id */
export function peerName(id: string, hostnames: ReadonlyMap<string, string>): string {
  // Any node can invent a member. Quotes keep its name from passing for a hostname, or for part of a sentence.
  const unknown = () => (/^[0-9a-z]{25}$/.test(id) ? id.slice(0, 12) : JSON.stringify(id.replace(/[^ -~]/g, "?")));
  return hostnames.get(id) ?? unknown();
}

/** Collects statements of the form "these nodes are so for those", and merges those that the same observers make. */
class Statements {
  /** The observers by peer, by the words that stand before and after them. */
  readonly #observers = new Map<string, Map<string, Set<string>>>();

  /** @param wording has "%" where the observers go, and "{singular|plural}" for a verb */
  add(wording: string, peer: string, observer: string): void {
    const byPeer = this.#observers.get(wording) ?? new Map<string, Set<string>>();
    this.#observers.set(wording, byPeer.set(peer, (byPeer.get(peer) ?? new Set<string>()).add(observer)));
  }

  /** Returns the sentences, those that concern most pairs of nodes first. */
  sentences(name: (id: string) => string): readonly string[] {
    const merged = new Map<string, { readonly wording: string; readonly observers: string[]; peers: string[] }>();
    for (const [wording, byPeer] of this.#observers) {
      for (const [peer, [...observers]] of byPeer) {
        const key = `${wording} ${observers}`;
        const statement = merged.get(key) ?? { wording, observers, peers: [] };
        statement.peers.push(peer);
        merged.set(key, statement);
      }
    }
    return [...merged.values()]
      .sort((a, b) => b.peers.length * b.observers.length - a.peers.length * a.observers.length)
      .map(({ wording, observers, peers }) => {
        const words = wording.replace(/\{(\w+)\|(\w+)\}/g, peers.length === 1 ? "$1" : "$2");
        return `${nameList(peers.map(name))} ${words.replace("%", () => nameList(observers.map(name)))}`;
      });
  }
}

/**
 * Describes nodes that do not answer or gossip, tunnels that are out of use, and members that are not what they should be.
 * @param nodes all nodes of the cluster
 */
export function disagreements(nodes: readonly NodeView[], dataPathPort: number): readonly string[] {
  const paths = new Statements();
  const members = new Statements();
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const gossiping = nodes.filter(isGossiping);
  const hasDocker = nodes.some(({ status }) => status === "docker");
  for (const node of nodes.filter(hasAnswered)) {
    for (const { nodeId, kind, state } of node.view.paths) {
      const way = `by ${packetsOf(kind, dataPathPort)}`;
      if (state === "unreachable") paths.add(`cannot be reached from % ${way}`, nodeId, node.id);
      if (state === "recovering") paths.add(`{answers|answer} % ${way} again, but flapped: held back`, nodeId, node.id);
    }
    if (!isGossiping(node)) continue;
    for (const member of node.view.members) {
      // The managers may know one of Docker's nodes by another address than gossip does.
      if (hasDocker && isDockerMember(member.name)) continue;
      const wording = unusualState(member, byId.get(member.name));
      if (wording) members.add(wording, member.name, node.id);
    }
    for (const { id } of missingFrom(node, gossiping)) members.add("{is|are} unknown to % in gossip", id, node.id);
  }
  const hostnames = new Map(nodes.map(({ id, hostname }) => [id, hostname]));
  const name = (id: string) => peerName(id, hostnames);
  return [...paths.sentences(name), ...absences(nodes), ...members.sentences(name)];
}

/** Returns those of the gossiping nodes that a node has not heard of. */
export function missingFrom({ id, view }: AnsweredView, gossiping: readonly NodeView[]): readonly NodeView[] {
  const known = new Set([id, ...view.members.map(({ name }) => name)]);
  return gossiping.filter((other) => !known.has(other.id));
}

/** @param node the node of that name, if there is one */
function unusualState({ state }: GossipMember, node: NodeView | undefined): string | undefined {
  if (state === "alive") {
    if (!node) return "{is|are} alive according to the gossip of %, but not in the managers' list of nodes";
    return node.status === "down"
      ? "{is|are} alive according to the gossip of %, but down for the managers"
      : undefined;
  }
  // Gossip is right about a node that was removed or is down.
  if (!node || node.status === "down") return undefined;
  if (state === "left") return "{has|have} left for % in gossip";
  return `{is|are} ${state === "dead" ? "dead" : "suspect"} for % in gossip`;
}

/** Says which nodes have no view or do not gossip, those with the same reason together. */
function absences(nodes: readonly NodeView[]): readonly string[] {
  return [...Map.groupBy(nodes, whyAbsent)].flatMap(([reason, alike]) =>
    reason === undefined ? [] : `${nameList(alike.map(({ hostname }) => hostname))}: ${reason}`,
  );
}

function whyAbsent(node: NodeView): string | undefined {
  if (hasAnswered(node)) return isGossiping(node) ? undefined : `no gossip: ${node.view.problem}`;
  if (node.status === "docker") return undefined;
  return node.status === "down" ? "down" : node.reason.replace(`node ${node.hostname}`, "").replace(/^:? (is )?/, "");
}

function packetsOf(kind: PathKind, dataPathPort: number): string {
  if (kind === PathKind.PATH_IPSEC) return "ESP";
  return `UDP ${kind === PathKind.PATH_WIREGUARD ? wireguardPort(dataPathPort) : dataPathPort}`;
}
