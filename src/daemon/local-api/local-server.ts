/** A gRPC server of the daemon on a unix socket of its own. */

import { chmodSync, lchownSync, lstatSync, mkdirSync, unlinkSync } from "node:fs";
import { connect } from "node:net";
import { dirname } from "node:path";
import { Server, type ServiceDefinition, type UntypedServiceImplementation } from "@grpc/grpc-js";
import type { Log } from "../../log/log.js";
import { localAdmission } from "../../rpc/admission.js";
import { partialService } from "../../rpc/partial-service.js";
import { bindPrivately } from "../../rpc/private-socket.js";
import { SERVER_OPTIONS } from "../../rpc/transport-options.js";
import { selfSignedCertificate } from "../../security/pki/self-signed.js";
import { serverCredentials } from "../../security/transport.js";
import type { ManagerUser } from "../manager/manager-user.js";

/** Only the socket's owner may open it, from the moment it is created. */
const PRIVATE_UMASK = 0o177;
/** The mode of a socket that a group may use; connecting needs write permission. */
const GROUP_MODE = 0o660;
/** The grace period for calls in progress at shutdown. It is short, because a stream that follows logs never ends by itself. */
const CLOSE_TIMEOUT_MS = 1000;

/** Thrown when another daemon listens on the socket or when it cannot be created, with a message of one line. */
class LocalServerError extends Error {
  override readonly name = "LocalServerError";
}

export interface LocalServer {
  close(): Promise<void>;
}

export interface LocalService {
  readonly definition: ServiceDefinition;
  readonly implementation: UntypedServiceImplementation;
}

/** Returns a service whose methods without a handler answer UNIMPLEMENTED. */
export function localService(...[definition, handlers, log]: Parameters<typeof partialService>): LocalService {
  return { definition, implementation: partialService(definition, handlers, log) };
}

/**
 * Serves services on a unix socket that only its owner may open.
 * @param owner the user that owns the socket; undefined for this process's user
 * @throws LocalServerError
 */
export async function serveLocally(
  path: string,
  services: LocalService | readonly LocalService[],
  owner: ManagerUser | undefined,
  log: Log,
): Promise<LocalServer> {
  // The folder may belong to the manager, so a link that it puts in the socket's place is not followed.
  return serve(path, [services].flat(), () => owner && lchownSync(path, owner.uid, owner.gid), log);
}

/**
 * Serves a service on a unix socket that a group may open as well as this process's user, in a folder that belongs to this process. @throws
 * LocalServerError
 */
export async function serveGroup(path: string, service: LocalService, gid: number, log: Log): Promise<LocalServer> {
  const open = () => {
    lchownSync(path, process.getuid!(), gid);
    chmodSync(path, GROUP_MODE);
  };
  return serve(path, [service], open, log);
}

async function serve(
  path: string,
  services: readonly LocalService[],
  open: () => void,
  log: Log,
): Promise<LocalServer> {
  const server = new Server({ ...SERVER_OPTIONS, interceptors: [localAdmission(path, log)] });
  for (const { definition, implementation } of services) server.addService(definition, implementation);
  const subject = { organization: "tswarm", organizationalUnit: "tswarmd", dnsNames: ["swarm-manager"] };
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
    await removeStale(path);
    await bindPrivately(server, path, serverCredentials(selfSignedCertificate(subject, Date.now())), PRIVATE_UMASK);
    open();
  } catch (error) {
    server.forceShutdown();
    if (error instanceof LocalServerError) throw error;
    throw new LocalServerError(`cannot listen on the socket ${path}: ${(error as Error).message}`);
  }
  return { close: () => close(server) };
}

/** Removes a socket on which nobody listens. @throws LocalServerError */
export async function removeStale(path: string): Promise<void> {
  const stat = lstatSync(path, { throwIfNoEntry: false });
  if (!stat) return;
  if (!stat.isSocket())
    throw new LocalServerError(
      `cannot create the socket ${path}: a file exists at that path; the file is not a socket, so tswarmd does not replace it; move the file away, or choose another path`,
    );
  if (await isServed(path))
    throw new LocalServerError(
      `cannot listen on the socket ${path}: in use by another tswarmd; stop that tswarmd first, or choose another path`,
    );
  unlinkSync(path);
}

/** Whether somebody listens on a unix socket. */
export function isServed(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ path }, () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", () => resolve(false));
  });
}

function close(server: Server): Promise<void> {
  return new Promise((resolve) => {
    const force = setTimeout(() => server.forceShutdown(), CLOSE_TIMEOUT_MS);
    server.tryShutdown(() => {
      clearTimeout(force);
      resolve();
    });
  });
}
