/** One member of a replicated store, with an encrypted log on disk and TLS between members, but without a manager's control loops. */
import { mkdirSync } from "node:fs";
import { Server } from "@grpc/grpc-js";
import { monotonicClock } from "../../src/async/clock.js";
import { FolderDisk } from "../../src/raft/disk/folder-disk.js";
import { systemRaftClock } from "../../src/raft/node/clock.js";
import type { JoinResult } from "../../src/raft/node/raft.js";
import { RaftNode } from "../../src/raft/node/raft-node.js";
import { openLogStorage } from "../../src/raft/storage/disk-log-storage.js";
import { GrpcTransport } from "../../src/raft/transport/grpc-transport.js";
import { RaftServices } from "../../src/raft/transport/raft-services.js";
import { SERVER_OPTIONS } from "../../src/rpc/transport-options.js";
import { MemoryKeyRing, makeDataKey } from "../../src/security/at-rest/key-ring.js";
import { selfSignedCertificate } from "../../src/security/pki/self-signed.js";
import { serverCredentials, skipVerifyCredentials } from "../../src/security/transport.js";
import { systemRandom } from "../../src/store/object-id.js";
import type { Proposal } from "../../src/store/proposer.js";
import { ReplicatedStore } from "../../src/store/replicated-store.js";
import { listen } from "../../test/rpc/listen.js";
import { newTask } from "./sample-task.js";

export interface MemberStart {
  readonly number: number;
  readonly port: number;
  readonly folder: string;
  /** The response to this member's join request. The first member has none. */
  readonly joined?: JoinResult;
}

export interface WritersResult {
  readonly writes: number;
  readonly seconds: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** The CPU time of the whole process. */
  readonly cpuMs: number;
}

export class StoreMember {
  readonly raft: RaftNode<Proposal>;
  readonly #replicated: ReplicatedStore;
  readonly #server: Server;

  private constructor(raft: RaftNode<Proposal>, replicated: ReplicatedStore, server: Server) {
    this.raft = raft;
    this.#replicated = replicated;
    this.#server = server;
  }

  /** Starts a member. Resolves when it has joined or, for the first member, has become leader. */
  static async open({ number, port, folder, joined }: MemberStart): Promise<StoreMember> {
    const nodeId = nodeIdOf(number);
    const address = `127.0.0.1:${port}`;
    const log = (line: string) => process.stderr.write(`member ${number}: ${line}\n`);
    mkdirSync(folder, { recursive: true });
    const replicated = new ReplicatedStore({ clock: monotonicClock, random: systemRandom, log });
    const received = new RaftServices({ resolveAddress: () => undefined, log });
    const server = new Server(SERVER_OPTIONS);
    for (const { definition, implementation } of [received.raft, received.transport]) {
      server.addService(definition, implementation);
    }
    const certificate = selfSignedCertificate(
      { organization: "bench", organizationalUnit: "swarm-manager", commonName: nodeId, dnsNames: ["swarm-manager"] },
      Date.now(),
    );
    await listen(server, address, serverCredentials(certificate));
    const raft = await RaftNode.start<Proposal>({
      nodeId,
      address,
      storage: openLogStorage({
        disk: new FolderDisk(folder),
        keyRing: new MemoryKeyRing(makeDataKey()),
      }),
      stateMachine: replicated.machine,
      transport: (self, handler) => {
        received.setHandler(handler);
        return new GrpcTransport(self, handler, { credentials: skipVerifyCredentials, log });
      },
      clock: systemRaftClock,
      random: { bytes: systemRandom, next: Math.random },
      start: joined ? { kind: "join", request: async () => joined } : { kind: "bootstrap" },
      log: () => {},
    });
    replicated.attach(raft);
    if (!joined) await untilLeading(raft);
    return new StoreMember(raft, replicated, server);
  }

  get voters(): number {
    return this.raft.members().filter(({ isVoter }) => isVoter).length;
  }

  takeIn(number: number, port: number): Promise<JoinResult> {
    return this.raft.join(nodeIdOf(number), `127.0.0.1:${port}`);
  }

  /** Runs `count` concurrent writers, each with one transaction at a time. */
  async writers(count: number, seconds: number): Promise<WritersResult> {
    const timesMs: number[] = [];
    const cpu = process.cpuUsage();
    const begun = performance.now();
    const end = begun + seconds * 1000;
    await Promise.all(
      Array.from({ length: count }, async (_, writer) => {
        for (let at = performance.now(); at < end;) {
          await this.#replicated.store.update((tx) => tx.create("task", newTask(writer)));
          const now = performance.now();
          timesMs.push(now - at);
          at = now;
        }
      }),
    );
    const took = (performance.now() - begun) / 1000;
    const { user, system } = process.cpuUsage(cpu);
    timesMs.sort((a, b) => a - b);
    return {
      writes: timesMs.length,
      seconds: took,
      p50Ms: timesMs[timesMs.length >> 1] ?? 0,
      p99Ms: timesMs[Math.floor(timesMs.length * 0.99)] ?? 0,
      cpuMs: (user + system) / 1000,
    };
  }

  /** Creates `objects` tasks in one batch. @returns seconds */
  async batch(objects: number): Promise<number> {
    const begun = performance.now();
    const numbers = Array.from({ length: objects }, (_, index) => index);
    await this.#replicated.store.batch(numbers, (tx, number) => tx.create("task", newTask(number)));
    return (performance.now() - begun) / 1000;
  }

  async stop(): Promise<void> {
    await this.raft.stop();
    this.#server.forceShutdown();
  }
}

function nodeIdOf(number: number): string {
  return `bench${number}`.padEnd(25, "0");
}

function untilLeading(raft: RaftNode<Proposal>): Promise<void> {
  return new Promise((leads) => {
    const look = () => {
      if (raft.leadership.role === "leader") leads();
    };
    raft.onLeadership(look);
    look();
  });
}
