/** The addresses of the other members: as the log says, unless the members have announced others since. */
import type { RaftMember } from "../../api/generated/docker/swarmkit/v1/raft.js";
import type { MemberId } from "../core/member-id.js";
import type { Transport } from "../transport/transport.js";

export class PeerAddressBook {
  readonly #self: MemberId;
  readonly #transport: Transport;
  readonly #learned = new Map<MemberId, string>();
  readonly #present = new Map<MemberId, string>();

  constructor(self: { readonly id: MemberId; readonly address: string }, transport: Transport) {
    this.#self = self.id;
    this.#transport = transport;
    this.#learned.set(self.id, self.address);
  }

  /** The address that a member has announced since this process started; for this member, its own current address. */
  learnedAddress(id: MemberId): string | undefined {
    return this.#learned.get(id);
  }

  /** Sets a new address for this member itself. */
  moved(address: string): void {
    if (this.#learned.get(this.#self) === address) return;
    this.#learned.set(this.#self, address);
    this.#transport.setAddress(address);
  }

  /** Adds a member that the log names, or that was named when this member joined. */
  told({ raftId, addr }: RaftMember): void {
    this.#set(raftId, this.#learned.get(raftId) ?? addr);
  }

  /** Records the address that a member has announced. */
  heard(id: MemberId, address: string): void {
    if (this.#learned.get(id) === address) return;
    this.#learned.set(id, address);
    this.#set(id, address);
  }

  removed(id: MemberId): void {
    this.#learned.delete(id);
    if (this.#present.delete(id)) this.#transport.removePeer(id);
  }

  /** Replaces the list of members: all others are removed. */
  only(members: readonly RaftMember[]): void {
    const ids = new Set(members.map(({ raftId }) => raftId));
    for (const id of [...this.#present.keys()]) if (!ids.has(id)) this.removed(id);
    for (const member of members) this.told(member);
  }

  #set(id: MemberId, address: string): void {
    if (id === this.#self || address === "" || this.#present.get(id) === address) return;
    this.#present.set(id, address);
    this.#transport.setPeer(id, address);
  }
}
