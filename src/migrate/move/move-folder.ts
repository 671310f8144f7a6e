/** Keeps what a move must remember across a crash, in the folder `migration` of tswarmd's state directory. */
import { openSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { ClientError } from "../../operations/failure.js";
import { makeFolder, syncFolder } from "../../security/at-rest/durable-folder.js";
import { replaceFileSync } from "../../security/at-rest/replace-file.js";
import type { Side } from "../survey.js";
import type { MigrationStep } from "./steps.js";

/** What the node was like before its move, and how far the move has come. */
export interface MigrationRecord {
  readonly goal: Side;
  readonly nodeId: string;
  /** Whether the host is the cluster's only one, so that it moves by an import of Docker's state. */
  readonly isOnlyHost: boolean;
  readonly wasManager: boolean;
  readonly availability: Availability;
  /** The worker that manages the cluster while its only manager moves. */
  readonly standIn?: { readonly id: string; readonly name: string };
  /** The managers' addresses, "HOST:PORT" each. */
  readonly managers: readonly string[];
  /** The roots that the node trusted, in PEM. */
  readonly rootPem: string;
  /** The cluster's UDP port of the overlays; 0 for the default. */
  readonly dataPathPort: number;
  /** How many tasks ran, by the ids of the services that had one on this node, or that lose one on the stand-in. */
  readonly running: Readonly<Record<string, number>>;
  /** The cluster's own snapshot interval, while the move has set another. */
  readonly snapshotInterval?: number;
  /** The step that was begun last. It is for people: what remains to be done follows from the state of the host and the cluster. */
  readonly step?: MigrationStep;
}

/** What a host takes from one side to the other: a worker's certificate in PEM, and the addresses that it was told to use, or "". */
export interface SavedIdentity {
  readonly certificate: string;
  readonly key: string;
  readonly rootCa: string;
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  readonly dataPathAddr: string;
}

/** What the only host of a swarm needs to go back, beside the copy of Docker's folder. */
export interface SavedSwarm {
  /** The swarm's specification, as the engine's API has it. */
  readonly spec: unknown;
  /** A digest for each object of the cluster as it was imported, by its kind and name. */
  readonly objects: Readonly<Record<string, string>>;
  /** A digest of what each service meant. Earlier releases saved none, so only the versions of their services can be compared. */
  readonly contents?: Readonly<Record<string, string>>;
}

export class MigrationFolder {
  readonly path: string;

  constructor(stateDir: string) {
    this.path = join(stateDir, "migration");
  }

  /** The copy of the engine's folder `swarm`, on a host that was the only one of its swarm. */
  get dockerState(): string {
    return join(this.path, "docker-swarm");
  }

  /** Where a new copy lies until it is known to be whole. */
  get newDockerState(): string {
    return `${this.dockerState}.new`;
  }

  /** Keeps other moves out until this process ends. @throws ClientError while another one runs */
  async lock(): Promise<void> {
    const { tryLock } = await import("../../../native-bindings/libc.js");
    await makeFolder(this.path);
    if (tryLock(openSync(join(this.path, "lock"), "a", 0o600))) return;
    throw new ClientError(
      'another "tsctl migrate" is moving this host; to see its current step, run "tsctl migrate status"',
    );
  }

  record(): MigrationRecord | undefined {
    return this.#read("move.json");
  }

  saveRecord(record: MigrationRecord): void {
    this.#write("move.json", record);
  }

  identity(): SavedIdentity | undefined {
    return this.#read("identity.json");
  }

  saveIdentity(identity: SavedIdentity): void {
    this.#write("identity.json", identity);
  }

  swarm(): SavedSwarm | undefined {
    return this.#read("swarm.json");
  }

  /** Makes the new copy the saved one. */
  saveSwarm(swarm: SavedSwarm): void {
    this.#removeSavedSwarm();
    renameSync(this.newDockerState, this.dockerState);
    this.#write("swarm.json", swarm);
  }

  /** Removes all copies of Docker's folder. */
  removeSwarm(): void {
    this.#removeSavedSwarm();
    rmSync(this.newDockerState, { recursive: true, force: true });
  }

  /** Ends the move. The node's side has its own copy of the identity by now. */
  async finish(): Promise<void> {
    for (const name of ["identity.json", "move.json"]) rmSync(join(this.path, name), { force: true });
    await syncFolder(this.path);
  }

  /** The description goes first, since it says that the copy is whole. */
  #removeSavedSwarm(): void {
    for (const path of [join(this.path, "swarm.json"), this.dockerState])
      rmSync(path, { recursive: true, force: true });
  }

  #read<Content>(name: string): Content | undefined {
    const path = join(this.path, name);
    try {
      return JSON.parse(readFileSync(path, "utf8")) as Content;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      // The message of a syntax error quotes the file, which may hold a key.
      throw new ClientError(
        error instanceof SyntaxError ? `${path} is damaged; restore or remove the file` : (error as Error).message,
      );
    }
  }

  #write(name: string, content: unknown): void {
    replaceFileSync(join(this.path, name), `${JSON.stringify(content, null, 2)}\n`);
  }
}
