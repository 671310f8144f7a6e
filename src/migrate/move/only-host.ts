/** Moves the only host of a swarm: tswarmd imports a copy of Docker's state, and the way back restores that copy. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { CAService } from "../../api/generated/docker/swarmkit/v1/ca.js";
import { LocalMigrationService } from "../../api/generated/tswarm/v1/migration.js";
import { readIfExists } from "../../host/missing-file.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { makeFolder } from "../../security/at-rest/durable-folder.js";
import { replaceFileSync } from "../../security/at-rest/replace-file.js";
import { formatUnlockKey } from "../../security/at-rest/unlock-key.js";
import { readDockerKeyFile } from "../docker-state/key-file.js";
import { unlockedKeyFile } from "../docker-state/sealed.js";
import { checkDockerState } from "../docker-state/takeover.js";
import { FatalError } from "../fatal-error.js";
import { connectAsManager, dockerUnlockKey } from "../own-manager.js";
import { takeSurvey } from "../survey.js";
import type { ThisHost } from "../this-host.js";
import { copyDockerState, leaveDocker, restoreDocker } from "./docker-side.js";
import type { MigrationFolder, MigrationRecord } from "./move-folder.js";
import type { MoveStrategy } from "./move-strategy.js";
import { objectDigests, serviceContents } from "./object-digests.js";
import { DAEMON_TIMEOUT_MS, leaveTswarm } from "./tswarm-side.js";

export interface OnlyHostOptions {
  readonly daemon: Connection;
  readonly folder: MigrationFolder;
  /** A folder that does not outlive a reboot, for the unlock key while no manager runs. */
  readonly secretFolder: string;
  /** Gets the unlock key of the saved state from the user. */
  readonly askForUnlockKey: () => Promise<string>;
}

export class OnlyHost implements MoveStrategy {
  #open: { readonly side: ThisHost["side"]; readonly connection: Connection } | undefined;

  constructor(private readonly options: OnlyHostOptions) {}

  async connect(host: ThisHost): Promise<Connection> {
    if (this.#open && this.#open.side === host.side) return this.#open.connection;
    this.reconnect();
    const connection = await connectAsManager(host);
    if (!connection) throw new ClientError("the manager on this host does not answer");
    this.#open = { side: host.side, connection };
    return connection;
  }

  async hasApplied(): Promise<boolean> {
    return true;
  }

  reconnect(): void {
    this.#open?.connection.close();
    this.#open = undefined;
  }

  async leave(host: ThisHost): Promise<void> {
    const { daemon, folder } = this.options;
    const connection = await this.connect(host);
    if (host.side === "tswarm") {
      // Nothing is ended before the saved state is known to open.
      const { unlockKey } = await connection.call(CAService.getUnlockKey, {});
      await this.#prove(folder.dockerState, unlockKey.length > 0 ? formatUnlockKey(unlockKey) : undefined);
      return leaveTswarm(daemon);
    }
    const survey = await takeSurvey(connection);
    const { Spec: spec } = await host.engine.json<{ readonly Spec: unknown }>({ path: "/swarm" });
    // An earlier copy stays until this one is proven: the request of a killed command may be emptying the original.
    await copyDockerState(host, folder.newDockerState);
    await this.#prove(folder.newDockerState, await dockerUnlockKey(host));
    folder.saveSwarm({ spec, objects: objectDigests(survey), contents: serviceContents(survey) });
    await leaveDocker(host, true);
  }

  async enter(host: ThisHost, { goal }: MigrationRecord): Promise<void> {
    const { daemon, folder } = this.options;
    const saved = folder.swarm();
    if (!saved)
      throw new FatalError(
        `the migration of this host cannot continue; the host left its swarm before the migration had saved the swarm's state, probably by "docker swarm leave" or "tsctl leave"; to give up the unfinished migration, delete the folder ${folder.path}`,
      );
    const unlockKey = this.#rememberedKey() ?? (await this.#prove(folder.dockerState, undefined));
    if (goal === "docker") {
      await leaveTswarm(daemon);
      const keyFile = unlockKey ? await unlockedKeyFile(folder.dockerState, unlockKey) : undefined;
      return restoreDocker(host, folder.dockerState, saved.spec, keyFile);
    }
    await leaveDocker(host, true);
    await daemon.call(LocalMigrationService.import, { dockerState: folder.dockerState, unlockKey }, DAEMON_TIMEOUT_MS);
  }

  async end(): Promise<readonly string[]> {
    this.reconnect();
    rmSync(this.options.secretFolder, { recursive: true, force: true });
    return [];
  }

  /**
   * Reads a whole copy of Docker's state, and remembers the key that opens it.
   * @param present the cluster's unlock key, which may have been rotated since the state was saved
   * @returns that key; "" for a state that is not locked
   */
  async #prove(copy: string, present: string | undefined): Promise<string> {
    const { secretFolder } = this.options;
    const key = readDockerKeyFile(copy).isLocked ? await this.#keyThatOpens(copy, present) : "";
    const { store } = await checkDockerState(copy, key || undefined);
    if (store.isTorn)
      throw new ClientError(
        "the copy of Docker's swarm state is incomplete, because Docker was writing its Raft log during the copy; run the command again",
      );
    await makeFolder(secretFolder);
    replaceFileSync(join(secretFolder, "unlock-key"), key);
    return key;
  }

  async #keyThatOpens(copy: string, present: string | undefined): Promise<string> {
    const open = (key: string) => unlockedKeyFile(copy, key).then(() => key);
    const known = present === undefined ? undefined : await open(present).catch(() => undefined);
    return known ?? open(await this.options.askForUnlockKey());
  }

  #rememberedKey(): string | undefined {
    return readIfExists(join(this.options.secretFolder, "unlock-key"));
  }
}
