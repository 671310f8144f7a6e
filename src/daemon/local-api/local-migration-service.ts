/** The gRPC service by which `tsctl migrate` makes the daemon the node that the host's Docker Engine was, and takes that identity back. */
import { setTimeout as sleep } from "node:timers/promises";
import {
  type ImportRequest,
  LocalMigrationService,
  type TakeOverRequest,
  type WorkerIdentity,
} from "../../api/generated/tswarm/v1/migration.js";
import type { Log } from "../../log/log.js";
import { unary } from "../../rpc/server-call.js";
import { failedPrecondition, invalidArgument } from "../../rpc/status-error.js";
import type { NodeCertificate } from "../../security/node-certificate/node-certificate.js";
import { CertificateError } from "../../security/pki/certificate-error.js";
import { checkChain } from "../../security/pki/chain.js";
import { parseHostPort, type RequestedAddresses } from "../addresses/choose.js";
import type { ManagerClient } from "../manager/manager-client.js";
import { NOT_MEMBER } from "../node/leave-refusal.js";
import type { ClusterNode } from "../node/node.js";
import type { Membership } from "../state/membership.js";
import { withStatusErrors } from "./local-node-service.js";
import { localService } from "./local-server.js";

export interface MigratingHost {
  /** The node; undefined while it is in no cluster. */
  readonly member: ClusterNode | undefined;
  /** Enters a cluster as a node that it knows already. @throws as a join does */
  takeOver(membership: Membership, certificate: NodeCertificate, addresses: RequestedAddresses): Promise<void>;
  /** Starts the node from a state directory that the function fills. */
  adopt(writeState: (stateDir: string) => Promise<unknown>): Promise<void>;
}

/** How long a manager may take to start, before it is left locked. */
const START_TIMEOUT_MS = 60_000;
const POLL_MS = 100;

export function localMigrationService(host: MigratingHost, log: Log) {
  const handlers = {
    takeOver: unary((request: TakeOverRequest) => withStatusErrors(takeOver(host, request)), log),
    readIdentity: unary(() => identityOf(host), log),
    import: unary((request: ImportRequest) => withStatusErrors(importState(host, request)), log),
  };
  return localService(LocalMigrationService, handlers, log);
}

async function takeOver(host: MigratingHost, { identity, managers, dataPathPort }: TakeOverRequest): Promise<object> {
  if (!identity || managers.length === 0)
    throw invalidArgument(
      "the request to migrate this node has no node certificate or no manager address; this is a bug in the calling program, so please report it",
    );
  const certificate = { certificatePem: identity.certificate, keyPem: identity.key, rootPem: identity.rootCa };
  const membership: Membership = {
    nodeId: nodeIdOf(certificate),
    role: "worker",
    isExpelled: false,
    joinAddresses: managers,
    managers: [],
    settings: dataPathPort ? { dataPathPort } : {},
  };
  const { listenAddr: listen, advertiseAddr: advertise, dataPathAddr: dataPath } = identity;
  await host.takeOver(membership, certificate, { listen, advertise, dataPath });
  return {};
}

function nodeIdOf(certificate: NodeCertificate): string {
  try {
    const [leaf] = checkChain({ ...certificate, nowMs: Date.now() });
    return leaf!.subject.commonName ?? "";
  } catch (error) {
    throw error instanceof CertificateError ? invalidArgument(`the node's certificate: ${error.message}`) : error;
  }
}

function identityOf({ member }: MigratingHost): WorkerIdentity {
  if (!member?.identity) throw failedPrecondition(NOT_MEMBER);
  const { certificatePem, keyPem, rootPem } = member.identity.certificate;
  const { listenAddress = "", advertiseAddress = "", dataPathAddress = "" } = member.membership.settings;
  // Without a data path address, Docker would move the tunnels to the advertised one.
  const { address } = member.underlay;
  const isImplied = address === parseHostPort(member.advertiseAddress)?.host;
  return {
    certificate: certificatePem,
    key: keyPem,
    rootCa: rootPem,
    listenAddr: listenAddress,
    advertiseAddr: advertiseAddress,
    dataPathAddr: isImplied ? dataPathAddress : address,
  };
}

async function importState(host: MigratingHost, { dockerState, unlockKey }: ImportRequest): Promise<object> {
  const { importDockerState } = await import("../state/import.js");
  await host.adopt((stateDir) => importDockerState(stateDir, { dockerState, ...(unlockKey && { unlockKey }) }));
  if (unlockKey) await unlock(host.member!.manager.client, unlockKey);
  return {};
}

async function unlock(manager: ManagerClient, unlockKey: string): Promise<void> {
  for (const endMs = performance.now() + START_TIMEOUT_MS; performance.now() < endMs; await sleep(POLL_MS)) {
    const condition = await manager.condition();
    if (condition === "locked") return manager.unlock(unlockKey);
    if (condition === "running") return;
  }
}
