/** The member starter starts a member of the cluster's log from a state folder. */

import { randomBytes } from "node:crypto";
import { Metadata } from "@grpc/grpc-js";
import {
  HealthService,
  HealthCheckResponse_ServingStatus as ServingStatus,
} from "../../api/generated/docker/swarmkit/v1/health.js";
import type { Clock } from "../../async/clock.js";
import { FolderDisk } from "../../raft/disk/folder-disk.js";
import { type RaftClock, systemRaftClock } from "../../raft/node/clock.js";
import type { StartMode } from "../../raft/node/options.js";
import type { Raft } from "../../raft/node/raft.js";
import { RaftNode } from "../../raft/node/raft-node.js";
import { openLogStorage } from "../../raft/storage/disk-log-storage.js";
import { GrpcTransport } from "../../raft/transport/grpc-transport.js";
import { memberAuthorizer, RaftServices } from "../../raft/transport/raft-services.js";
import { callAndClose, openChannel } from "../../rpc/client-call.js";
import { BULK_FORWARDING } from "../../rpc/transport-options.js";
import type { KeyFile } from "../../security/at-rest/key-file.js";
import type { HandshakeFailures } from "../../security/tls/rejected-nodes.js";
import type { TlsIdentity } from "../../security/tls/tls-identity.js";
import { grpcTarget } from "../../security/transport.js";
import type { Proposal } from "../../store/proposer.js";
import { ReplicatedStore } from "../../store/replicated-store.js";
import type { ClusterDefaults } from "../bootstrap.js";
import { nodeNameOf } from "../calls/names.js";
import type { Dependencies } from "../dependencies.js";
import type { Features } from "../feature.js";
import type { ManagerOptions } from "../manager-options.js";
import { askToJoin } from "../membership/joining.js";
import type { NewCluster } from "../new-cluster.js";
import type { ServiceHost } from "../serving/services.js";
import { logFolder, openLogKeys, sealedKeys } from "./log-keys.js";
import type { ManagerCertificate } from "./manager-certificate.js";
import { RestoreNote } from "./restore-note.js";
import { isRestored, unmarkRestored } from "./restored-mark.js";
import { RunningMember } from "./running-member.js";

export interface MemberStarterOptions
  extends Pick<
      ManagerOptions,
      "stateDir" | "nodeId" | "join" | "forceNewCluster" | "raft" | "raftClock" | "disk" | "supportSocket" | "log"
    >,
    Dependencies<"clock" | "random" | "identity"> {
  /** The monotonic clock, for sessions and timeouts. */
  readonly steadyClock: Clock;
  readonly features: Features;
  /** The identity that this manager presents to other members, and that says which ones it trusts. */
  readonly tls: TlsIdentity;
  readonly certificate: ManagerCertificate;
  readonly handshakes?: HandshakeFailures;
  /** Returns the address at which other nodes reach this manager; it is known once the port is open. */
  readonly address: () => string;
  readonly remotePort: () => number;
  readonly defaults: ClusterDefaults;
  /** The new cluster, when this manager begins one. */
  readonly newCluster: NewCluster | undefined;
  /** A signal that is aborted when the manager stops. */
  readonly signal: AbortSignal;
  readonly onLeaderChange: () => void;
}

/** The timeout of the health check of a joining manager, as in SwarmKit. */
const PROBE_TIMEOUT_MS = 5000;

export class MemberStarter {
  readonly #options: MemberStarterOptions;
  readonly #received: RaftServices;
  readonly #raftClock: RaftClock;
  #raft: Raft<Proposal> | undefined;
  #transport: GrpcTransport | undefined;

  constructor(options: MemberStarterOptions) {
    this.#options = options;
    const clock = options.raftClock ?? systemRaftClock;
    this.#raftClock = { ...systemRaftClock, now: () => clock.now(), after: (ms, action) => clock.after(ms, action) };
    this.#received = new RaftServices({
      clock: this.#raftClock,
      resolveAddress: (id) => this.#raft?.members().find(({ raftId }) => raftId === id)?.address,
      authorize: memberAuthorizer(
        options.identity,
        () => this.#raft?.members() ?? [],
        () => this.#raft?.membersAhead() ?? [],
      ),
      isAway: (id) => this.#transport?.peers().some((peer) => peer.id === id && peer.isAway) ?? false,
      heardOf: (id) => this.#transport?.nudge(id),
      log: options.log,
    });
  }

  /** Adds the services that receive messages of other members. They accept messages as soon as this member knows its own id. */
  addRaftServices(server: ServiceHost): void {
    for (const { definition, implementation } of [this.#received.raft, this.#received.transport]) {
      server.addService(definition, implementation);
    }
  }

  /**
   * Opens the key file of the Raft log, or creates it.
   * @param kek opens the keys of a log that is locked
   * @throws LogLockedError, KeyFileError
   */
  openKeys(kek: Uint8Array | undefined): Promise<KeyFile> {
    return openLogKeys(this.#options.stateDir, kek);
  }

  /**
   * Opens the Raft log, and starts the member.
   * @throws LogLockedError, LogDamagedError, DiskError, RaftError removed, ManagerStartError
   */
  async start(keys: KeyFile): Promise<RunningMember> {
    const { nodeId, tls, certificate, clock, random, log } = this.#options;
    const { stateDir, disk = new FolderDisk(logFolder(stateDir)) } = this.#options;
    const storage = openLogStorage({ disk, keyRing: keys });
    const replicated = new ReplicatedStore({ clock, random, log });
    const hostnameOf = (id: string) => replicated.store.view((read) => nodeNameOf(read, id));
    const connections = {
      credentials: () => tls.channelCredentials(),
      metadata: () => new Metadata(),
      clock: this.#raftClock,
      hostnameOf: (id: string) => {
        const member = this.#raft?.members().find(({ raftId }) => raftId === id);
        return member && hostnameOf(member.nodeId);
      },
      log,
    };
    const raft = await RaftNode.start<Proposal>({
      nodeId,
      address: this.#options.address(),
      storage,
      stateMachine: replicated.machine,
      transport: (self, handler) => {
        const transport = new GrpcTransport(self, handler, connections);
        this.#transport = transport;
        this.#received.setHandler(handler);
        return transport;
      },
      clock: this.#raftClock,
      random: { bytes: (count) => randomBytes(count), next: Math.random },
      settings: this.#options.raft ?? {},
      start: isRestored(stateDir) ? { kind: "force-new-cluster" } : this.#mode(),
      probe: (address) => probe(address, tls),
      hostnameOf,
      log,
    });
    await unmarkRestored(stateDir);
    this.#raft = raft;
    replicated.attach(raft);
    return new RunningMember({
      ...this.#options,
      store: replicated.store,
      raft,
      pendingRestore: new RestoreNote(stateDir, this.#options.forceNewCluster ? nodeId : undefined),
      keys: sealedKeys(keys, storage, certificate),
      channelTo: (address, isBulk) =>
        openChannel(grpcTarget(address), tls.channelCredentials(), true, isBulk ? BULK_FORWARDING : {}),
      ownCertificate: () => tls.current,
      remotePort: this.#options.remotePort(),
    });
  }

  #mode(): StartMode {
    const { tls, join: managers = [], newCluster, forceNewCluster, signal, log } = this.#options;
    if (forceNewCluster) return { kind: "force-new-cluster" };
    if (newCluster) return { kind: "bootstrap" };
    if (managers.length === 0) return { kind: "restart" };
    return {
      kind: "join",
      request: async () => {
        const answer = await askToJoin({ identity: tls, address: this.#options.address(), managers, signal, log });
        return { id: answer.raftId, members: answer.members, removed: answer.removedMembers };
      },
    };
  }
}

/** Checks whether a manager that can be a member listens at the address. @throws Error that says why not */
async function probe(address: string, tls: TlsIdentity): Promise<void> {
  const client = openChannel(grpcTarget(address), tls.channelCredentials(), true);
  const { status } = await callAndClose(
    client,
    HealthService.check,
    { service: "Raft" },
    { timeoutMs: PROBE_TIMEOUT_MS },
  );
  if (status !== ServingStatus.SERVING) throw new Error("that manager is locked, or was removed");
}
