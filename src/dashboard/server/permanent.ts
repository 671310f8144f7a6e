/** Serves the dashboard over TLS to the holders of tokens, through the manager of this host. */
import { X509Certificate } from "node:crypto";
import { createServer, type Server } from "node:https";
import { isIP, type Socket } from "node:net";
import { openConnection } from "../../client/open-connection.js";
import { withAuthor } from "../../operations/author.js";
import { UnreachableError } from "../../operations/connection.js";
import { ANONYMOUS } from "../actions/images.js";
import { VIEWS } from "../views/views.js";
import { type Certificate, type CertificateFiles, readCertificate } from "./certificate-files.js";
import { ClusterTokens } from "./cluster-tokens.js";
import { Dashboard, type DashboardOptions, MAX_CONNECTIONS, SERVER_OPTIONS } from "./dashboard.js";
import type { Site } from "./request-guard.js";

export interface PermanentOptions extends Pick<DashboardOptions, "assets" | "log" | "onLogin"> {
  readonly controlSocket: string;
  /** The socket of the Docker Engine, which looks up images; undefined when the node has none. */
  readonly engineSocket: string | undefined;
  readonly files: CertificateFiles;
  /** What the files held at the start, which serves until they hold another valid certificate. */
  readonly certificate: Certificate;
  /** The host names that are accepted beside those of the certificate. */
  readonly names: readonly string[];
}

export interface PermanentDashboard {
  /** The caller makes it listen. */
  readonly server: Server;
  connections(): number;
  close(): Promise<void>;
}

const TIMEOUT_MS = 30_000;
const HANDSHAKE_TIMEOUT_MS = 10_000;
/** One address cannot take all connections. The limit leaves room for all tabs behind one proxy. */
const MAX_CONNECTIONS_PER_ADDRESS = 256;
/** A new connection makes the server look for a renewed certificate, but no more often than this. */
const RENEWAL_CHECK_MS = 1000;
const NO_MANAGER =
  "no manager runs on this node; the node is a worker, is in no cluster, or its manager is starting; open the dashboard of a manager";

export function openPermanentDashboard(options: PermanentOptions): PermanentDashboard {
  const { controlSocket, engineSocket, files, certificate, names, ...rest } = options;
  const connection = openConnection(
    { kind: "unix", path: controlSocket },
    { timeoutMs: TIMEOUT_MS, whyAway: async () => new UnreachableError(NO_MANAGER) },
  );
  const server = createServer({ ...SERVER_OPTIONS, ...certificate, handshakeTimeout: HANDSHAKE_TIMEOUT_MS });
  const served = followRenewals(server, options);
  const dashboard = new Dashboard({
    ...rest,
    connection,
    views: VIEWS,
    gate: new ClusterTokens(connection),
    site: siteOf(served, names),
    images: { ...ANONYMOUS, engineSocket },
    connectionOf: ({ name }) => withAuthor(connection, { kind: "token", name }),
  });
  server.on("request", (request, response) => void dashboard.answer(request, response));
  const sockets = limitConnections(server);
  return {
    server,
    connections: () => sockets.size,
    async close() {
      dashboard.close();
      server.close();
      for (const socket of sockets.keys()) socket.destroy();
      connection.close();
    },
  };
}

/** Nobody else can point an IP address at this host, nor get its certificate's names. */
function siteOf(served: () => X509Certificate, names: readonly string[]): Site {
  return {
    scheme: "https",
    refuseHost: (host) =>
      isIP(host) !== 0 || names.includes(host) || served().checkHost(host) !== undefined
        ? undefined
        : `${host} is not a name of this dashboard; add the name with tswarmd --dashboard-name, or use an IP address`,
  };
}

/** Keeps the server's certificate that of the files. @returns a function that returns the present one */
function followRenewals(server: Server, { files, certificate, log }: PermanentOptions): () => X509Certificate {
  let served = certificate;
  let parsed = new X509Certificate(served.cert);
  let checkedMs = Number.NEGATIVE_INFINITY;
  let problem = "";
  server.prependListener("connection", () => {
    if (performance.now() - checkedMs < RENEWAL_CHECK_MS) return;
    checkedMs = performance.now();
    try {
      const found = readCertificate(files);
      problem = "";
      if (found.cert === served.cert) return;
      server.setSecureContext(found);
      served = found;
      parsed = new X509Certificate(found.cert);
    } catch (error) {
      const { message } = error as Error;
      if (message !== problem) log(`keeping the present certificate: ${message}`);
      problem = message;
    }
  });
  return () => parsed;
}

/** @returns the open connections, each with its client's address */
function limitConnections(server: Server): ReadonlyMap<Socket, string | undefined> {
  const sockets = new Map<Socket, string | undefined>();
  server.on("connection", (socket: Socket) => {
    const own = [...sockets.values()].filter((address) => address === socket.remoteAddress).length;
    if (sockets.size >= MAX_CONNECTIONS || own >= MAX_CONNECTIONS_PER_ADDRESS) {
      socket.destroy();
      return;
    }
    sockets.set(socket, socket.remoteAddress);
    socket.once("close", () => sockets.delete(socket));
  });
  return sockets;
}
