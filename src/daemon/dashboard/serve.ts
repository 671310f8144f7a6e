/** Opens the socket of `--dashboard-addr`. The first connection starts the thread that serves it. */
import { X509Certificate } from "node:crypto";
import { type CertificateFiles, readCertificate } from "../../dashboard/server/certificate-files.js";
import type { PermanentOptions } from "../../dashboard/server/permanent.js";
import { formatHostPort } from "../addresses/choose.js";
import { listenForFlag } from "../engine-api/listening-socket.js";
import { serverKey, serverKeyFiles } from "../engine-api/server-key.js";
import type { NodeContext } from "../manager/node-manager.js";
import type { DashboardFlags } from "../options.js";
import { ThreadListener } from "../thread-listener.js";

export interface DashboardThreadData extends Omit<PermanentOptions, "assets" | "log" | "onLogin"> {
  readonly idleMs: number;
}

/** The part of the daemon's context that the dashboard needs. */
export interface DashboardContext extends Pick<NodeContext, "log"> {
  readonly state: { readonly path: string };
  readonly sockets: { readonly control: string };
  readonly flags: { readonly containers: { readonly engineSocket: string | undefined } };
}

const IDLE_MS = 600_000;
/** The thread holds a copy of the cluster's objects. The limit has room for more than a hundred thousand tasks. */
const RESOURCE_LIMITS = { maxOldGenerationSizeMb: 1024 };

/** @throws Error with a message of one line when the certificate cannot be used, or the socket cannot be made */
export async function serveDashboard(
  { state, sockets, flags, log }: DashboardContext,
  { address, names, files = selfSigned(state.path, address.host, names) }: DashboardFlags,
): Promise<ThreadListener> {
  const certificate = readCertificate(files);
  const data: DashboardThreadData = {
    controlSocket: sockets.control,
    engineSocket: flags.containers.engineSocket,
    files,
    certificate,
    names,
    idleMs: IDLE_MS,
  };
  const socket = await listenForFlag(address, "the dashboard", "--dashboard-addr");
  const { fingerprint256 } = new X509Certificate(certificate.cert);
  const url = `https://${formatHostPort(address.host, address.port)}`;
  log(
    `serving the dashboard at ${url} while this node is a manager; its certificate has the SHA-256 ${fingerprint256}`,
  );
  return new ThreadListener({
    title: "dashboard",
    bundle: "dashboard",
    sockets: [socket],
    data,
    resourceLimits: RESOURCE_LIMITS,
    log,
  });
}

function selfSigned(folder: string, host: string, names: readonly string[]): CertificateFiles {
  serverKey(folder, host, "dashboard", names);
  return serverKeyFiles(folder, "dashboard");
}
