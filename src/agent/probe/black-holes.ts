/** Looks for tunnels that silently drop full-size packets. The other node's kernel answers, so neither its release nor its load matters. */
import { randomInt } from "node:crypto";
import { isIP, isIPv6 } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { EchoSocket } from "../../../netns/echo-socket.js";
import { inNamespace, openNamespace } from "../../../netns/index.js";
import { sandboxNamespace } from "../../../overlay/names.js";
import type { BlackHole } from "../../api/generated/tswarm/v1/network_report.js";
import { ipv4PathMtu, networkMtu } from "../../model/network/network-mtu.js";
import { findPaths, type Path, type PathSources } from "../gossip/paths/paths.js";
import type { MembersView } from "./members.js";
import { linkMtu } from "./probes.js";
import { findSizeLimit, type SendSizes } from "./size-limit.js";

const ANSWER_WAIT_MS = 1000;
/** Each is probed again at every check. */
const MAX_HOLES = 8;

export class BlackHoles {
  readonly #sources: () => PathSources;
  readonly #members: () => MembersView;
  readonly #linkName: string;
  readonly #holes = new Set<BlackHole>();
  /** The holes towards nodes without a tunnel, by their ids. */
  readonly #ofHosts = new Map<string, BlackHole>();
  #turn = 0;

  /** @param linkName the host's interface that carries the tunnels */
  constructor(sources: () => PathSources, members: () => MembersView, linkName: string) {
    this.#sources = sources;
    this.#members = members;
    this.#linkName = linkName;
  }

  report(): BlackHole[] {
    return [...this.#holes, ...this.#ofHosts.values()];
  }

  /** Probes the known holes, and one other node on the next network. A probe fails while its sandbox comes or goes, which says nothing. */
  async check(): Promise<void> {
    await Promise.allSettled([
      ...[...this.#holes].map((hole) => this.#recheck(hole)),
      this.#search(),
      this.#searchHosts(),
    ]);
  }

  async #recheck(hole: BlackHole): Promise<void> {
    const path = this.#pathsOn(hole.networkId).find(({ nodeId }) => nodeId === hole.peerId);
    const route = path && this.#route(path);
    if (route?.mtu !== hole.mtu || (await route.send([hole.mtu])).length > 0) this.#holes.delete(hole);
  }

  async #search(): Promise<void> {
    const networks = [...this.#sources().networks];
    for (let left = networks.length; left > 0 && this.#holes.size < MAX_HOLES; left--) {
      const [networkId, { encryption }] = networks[this.#turn++ % networks.length]!;
      const known = this.report().flatMap((hole) => (hole.networkId === networkId ? hole.peerId : []));
      const paths = this.#pathsOn(networkId).filter(({ nodeId }) => !known.includes(nodeId));
      if (paths.length === 0) continue;
      const path = pick(paths);
      const { mtu, send } = this.#route(path);
      const passingBytes = await findSizeLimit(send, mtu);
      if (passingBytes === undefined) return;
      let pathMtu = passingBytes;
      const address = path.tunnelAddress;
      while (networkMtu({ encryption }, ipv4PathMtu({ address, mtu: pathMtu }), address) < passingBytes) pathMtu++;
      this.#holes.add({ peerId: path.nodeId, networkId, mtu, passingBytes, pathMtu, linkName: this.#linkName });
      return;
    }
  }

  /** A hole soon cuts a node off from the managers, which then withdraw its tunnels. Its small gossip packets still arrive. */
  async #searchHosts(): Promise<void> {
    const { members, paths } = this.#members();
    const connected = new Set([this.#sources().nodeId, ...paths.map(({ nodeId }) => nodeId)]);
    const cutOff = members.filter(
      ({ name, state, address }) => state === "alive" && !connected.has(name) && isIP(address) !== 0,
    );
    for (const id of this.#ofHosts.keys()) if (!cutOff.some(({ name }) => name === id)) this.#ofHosts.delete(id);
    if (cutOff.length === 0) return;
    const { name: peerId, address } = pick(cutOff);
    const mtu = linkMtu(address);
    const pathMtu = await findSizeLimit((sizes) => sendSizes(undefined, address, sizes), mtu);
    this.#ofHosts.delete(peerId);
    if (pathMtu === undefined || this.#ofHosts.size >= MAX_HOLES) return;
    this.#ofHosts.set(peerId, { peerId, networkId: "", mtu, passingBytes: pathMtu, pathMtu, linkName: this.#linkName });
  }

  /** Networks are probed one by one, because each may have another MTU. */
  #pathsOn(networkId: string): readonly Path[] {
    const sources = this.#sources();
    return findPaths({ ...sources, networks: new Map([...sources.networks].filter(([id]) => id === networkId)) });
  }

  #route({ targets }: Path): { readonly mtu: number; readonly send: SendSizes } {
    const { address, sandboxIds } = pick(targets);
    const name = sandboxNamespace(this.#sources().nodeId, pick(sandboxIds));
    using namespace = openNamespace(name);
    return { mtu: inNamespace(namespace, () => linkMtu(address)), send: (sizes) => sendSizes(name, address, sizes) };
  }
}

async function sendSizes(
  namespace: string | undefined,
  address: string,
  sizes: readonly number[],
): Promise<readonly number[]> {
  const socket = new EchoSocket(namespace, isIPv6(address) ? 6 : 4);
  try {
    for (const [token, size] of sizes.entries()) socket.send(address, token, size);
    await sleep(ANSWER_WAIT_MS, undefined, { ref: false });
    const { tokens } = socket.read();
    return sizes.filter((_, token) => tokens.includes(token));
  } finally {
    socket.close();
  }
}

function pick<Item>(items: readonly Item[]): Item {
  return items[randomInt(items.length)]!;
}
