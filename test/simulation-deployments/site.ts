/** What a story needs of a cluster, be it simulated or real. */
import type { Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { Connection } from "../../src/operations/connection.js";
import type { Client, Place, Role } from "./application.js";

/** A container, as it sees itself. */
export interface Process {
  readonly host: string;
  /** Its name in the file. */
  readonly service: string;
  readonly role: Role | "migration";
  readonly version: string;
  readonly config?: string | undefined;
  readonly volume?: { readonly name: string; readonly isEmpty: boolean } | undefined;
  /** Whether it has the network of the VPN. */
  readonly isTunnelled: boolean;
}

/** Is told what really happens on the hosts. */
export interface Observer {
  started(process: Process): void;
  ended(process: Process, wasStopped: boolean): void;
  volumeRemoved(name: string, host: string): void;
  /**
   * @param door "path" for admin's path without a password, "password p1" for it with that one, "port" for its port from
   * another machine
   */
  tried(door: string, result: "admitted" | "refused" | "absent"): void;
}

export interface Command {
  /** Resolves to the exit status; undefined if the client was killed. */
  readonly status: Promise<number | undefined>;
  output(): string;
  kill(): void;
  /** Presses Ctrl-C, where the site can. */
  interrupt?(): void;
}

/** Services have their names in the file. */
export interface Inspector {
  /** @returns the worst status that a visitor of the service's route may get now */
  visit(service: string): number;
  /** Lists the services that should keep running, with the versions of their tasks that run and are meant to. */
  versions(): ReadonlyMap<string, readonly string[]>;
  /** Returns the version that a release has recorded for a service. */
  versionIn(release: number, service: string): string | undefined;
}

export interface Site extends Place {
  /** Only a simulated site has one. */
  readonly inspector?: Inspector;
  readonly connection: Connection;
  now(): number;
  sleep(ms: number): Promise<void>;
  /** @param passwords those to try */
  observe(observer: Observer, passwords: readonly string[]): void;
  /** Brings the observer up to date. @returns the stack as the managers know it */
  look(): Promise<{ readonly services: readonly Service[]; readonly tasks: readonly Task[] }>;
  run(client: Client, words: readonly string[]): Command;
  /** Runs `docker volume prune --all` on every host. */
  pruneVolumes(): Promise<void>;
  /** Resolves when there is a leader again. */
  changeLeader(afterWrites: number): Promise<void>;
  /** The drains, by host, and the changes of "leader": when each was last over, or Infinity during one. */
  readonly disturbances: Map<string, number>;
}
