/** Moves one host of several: it changes sides as a worker, whose identity is a certificate and its key. */
import { rmSync } from "node:fs";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { LocalMigrationService } from "../../api/generated/tswarm/v1/migration.js";
import { type Connection, hasStatus } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { currentCluster, listNodes } from "../../operations/objects.js";
import { poll } from "../../operations/poll.js";
import { Status } from "../../operations/rpc-status.js";
import { CertificateStore } from "../../security/node-certificate/certificate-store.js";
import type { NodeCertificate } from "../../security/node-certificate/node-certificate.js";
import { parseCertificatePem } from "../../security/pki/parse-certificate.js";
import { FatalError } from "../fatal-error.js";
import { ownManagerRoute } from "../host-nat.js";
import { ManagerPool, tlsOf } from "../manager-pool.js";
import { connectAsManager } from "../own-manager.js";
import { issueTemporaryManager, nodeIdOf, removeTemporaryManagers } from "../temporary-manager.js";
import { knownManagers, type ThisHost, trustedRoots } from "../this-host.js";
import { dockerIdentity, joinDocker, leaveDocker } from "./docker-side.js";
import { managerAddresses } from "./first-record.js";
import type { MigrationFolder, MigrationRecord } from "./move-folder.js";
import type { MoveStrategy } from "./move-strategy.js";
import { DAEMON_TIMEOUT_MS, leaveTswarm } from "./tswarm-side.js";

export interface HostByHostOptions {
  readonly nodeId: string;
  readonly daemon: Connection;
  readonly folder: MigrationFolder;
  /** A folder that does not outlive a reboot, for the temporary manager's key: with autolock no such key may lie on a disk. */
  readonly secretFolder: string;
  /** Gets the manager join token from the user, on a host that cannot read it itself. */
  readonly askForToken: () => Promise<string>;
}

/** The last step of a move may have changed the leader, so the removal of its temporary node outlasts an election. */
const END_LIMIT_MS = 30_000;

export class HostByHost implements MoveStrategy {
  readonly #store: CertificateStore;
  #access: { readonly pool: ManagerPool; readonly ownId: string } | undefined;
  #entries = 0;

  constructor(private readonly options: HostByHostOptions) {
    this.#store = CertificateStore.at(options.secretFolder);
  }

  /** Removes the temporary manager of a command that was killed at the very end of its move. @returns warnings */
  async removeLeftovers(host: ThisHost): Promise<readonly string[]> {
    this.#access = await this.#resume(host);
    if (this.#access) return this.end();
    rmSync(this.options.secretFolder, { recursive: true, force: true });
    return [];
  }

  async connect(host: ThisHost): Promise<Connection> {
    this.#access ??= (await this.#resume(host)) ?? (await this.#issue(host));
    const { pool } = this.#access;
    pool.add(this.#managers(host));
    return pool.withAny(() => pool.leader());
  }

  reconnect(): void {
    this.#access?.pool.next();
  }

  async hasApplied({ id, meta, managerStatus }: Node): Promise<boolean> {
    const connection = this.#access!.pool.connectTo(managerStatus!.addr);
    try {
      const own = (await listNodes(connection)).find((node) => node.id === id);
      return (own?.meta?.version?.index ?? 0) >= (meta?.version?.index ?? 0);
    } finally {
      connection.close();
    }
  }

  async leave(host: ThisHost, record: MigrationRecord): Promise<void> {
    const { daemon, folder } = this.options;
    const nodes = await listNodes(await this.connect(host));
    const others = nodes.filter(({ id }) => id !== record.nodeId);
    folder.saveRecord({ ...folder.record()!, managers: managerAddresses(others, record.nodeId) });
    if (host.side === "docker") {
      folder.saveIdentity(dockerIdentity(host));
      return leaveDocker(host, false);
    }
    folder.saveIdentity(await daemon.call(LocalMigrationService.readIdentity, {}));
    return leaveTswarm(daemon);
  }

  async enter(host: ThisHost, { goal, dataPathPort, nodeId }: MigrationRecord): Promise<void> {
    const { daemon, folder } = this.options;
    const identity = folder.identity();
    const { managers } = folder.record()!;
    if (!identity) {
      throw new FatalError(
        `the move cannot continue, because this host has left its cluster in the meantime (another command, such as "docker swarm leave", has taken it out); the identity of node ${nodeId} is lost; remove ${folder.path}, and join the cluster again`,
      );
    }
    if (goal === "docker") {
      await leaveTswarm(daemon);
      // The engine tries only one address.
      return joinDocker(host, identity, managers[this.#entries++ % managers.length]!);
    }
    await leaveDocker(host, false);
    await daemon.call(LocalMigrationService.takeOver, { identity, managers, dataPathPort }, DAEMON_TIMEOUT_MS);
  }

  async end(): Promise<readonly string[]> {
    const access = this.#access;
    this.#access = undefined;
    if (!access) return [];
    const { pool, ownId } = access;
    let failure = "";
    const remove = async () => {
      try {
        await removeTemporaryManagers(await pool.leader(), this.options.nodeId, ownId);
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        // A removal whose answer was lost has voided the certificate.
        if (hasStatus(error, Status.PERMISSION_DENIED)) return true;
        failure = error.message;
        pool.next();
        return undefined;
      }
      return true;
    };
    const limits = { now: () => performance.now(), signal: new AbortController().signal, waitTimeoutMs: END_LIMIT_MS };
    if (!(await poll(limits, remove).finally(() => pool.close())))
      return [`the temporary node ${ownId} was not removed (${failure}); run this command again`];
    rmSync(this.options.secretFolder, { recursive: true, force: true });
    return [];
  }

  #managers(host: ThisHost): readonly string[] {
    return [...new Set([...(this.options.folder.record()?.managers ?? []), ...knownManagers(host)])];
  }

  /** @returns undefined unless the temporary manager of an earlier command is still valid */
  async #resume(host: ThisHost) {
    const certificate = await this.#store.load();
    if (!certificate || parseCertificatePem(certificate.certificatePem).notAfterMs < Date.now()) return undefined;
    const access = this.#accessWith(certificate, host);
    try {
      await access.pool.withAny(currentCluster);
      return access;
    } catch (error) {
      access.pool.close();
      if (hasStatus(error, Status.PERMISSION_DENIED)) return undefined;
      throw error;
    }
  }

  async #issue(host: ThisHost) {
    const { nodeId, folder } = this.options;
    const token = (await ownToken(host)) ?? (await this.options.askForToken());
    const rootPem = trustedRoots(host) ?? folder.record()!.rootPem;
    const anonymous = new ManagerPool(this.#managers(host), { roots: rootPem }, ownManagerRoute(host));
    try {
      const certificate = await anonymous.withAny((connection) =>
        issueTemporaryManager(connection, { token, nodeId, rootPem }),
      );
      await this.#store.save(certificate);
      return this.#accessWith(certificate, host);
    } finally {
      anonymous.close();
    }
  }

  #accessWith(certificate: NodeCertificate, host: ThisHost) {
    return {
      pool: new ManagerPool(this.#managers(host), tlsOf(certificate), ownManagerRoute(host)),
      ownId: nodeIdOf(certificate),
    };
  }
}

async function ownToken(host: ThisHost): Promise<string | undefined> {
  const connection = await connectAsManager(host);
  try {
    return connection && (await currentCluster(connection)).rootCa?.joinTokens?.manager;
  } finally {
    connection?.close();
  }
}
