/** Implements `tsctl dashboard`. */
import { X509Certificate } from "node:crypto";
import { dirname } from "node:path";
import { localUser } from "../../client/local-user.js";
import type { Session } from "../../dashboard/protocol.js";
import { serveOnLoopback } from "../../dashboard/server/loopback.js";
import { bundlePath } from "../../host/installation.js";
import { clientCertificates } from "../../model/labels/client-labels.js";
import type { Connection } from "../../operations/connection.js";
import { credentialsFor } from "../../operations/image/credentials.js";
import { engineSocket } from "../../operations/image/look-up.js";
import { currentCluster } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";

const LISTEN_ERRORS: Readonly<Record<string, string>> = {
  EADDRINUSE: "address already in use",
  EACCES: "permission denied",
};

const serveDashboard: Action = async (invocation) => {
  const { terminal } = invocation;
  const flags = new FlagReader(invocation.flags);
  const port = flags.value("--port", parsePort);
  const connection = await invocation.connect();
  const own = await sessionOf(invocation, connection);
  const role = flags.isSet("--read-only") ? "viewer" : own.role;
  // The manager decides whether this user may restore, as it does for `tsctl backup restore`.
  const session: Session = { name: own.name, role, canRestore: role === "operator" };
  const server = await serveOnLoopback({
    connection,
    session,
    port,
    assets: dirname(bundlePath("tsctl")),
    images: {
      engineSocket: engineSocket(terminal.env.DOCKER_HOST),
      credentials: (domain) => credentialsFor(domain, terminal.env).catch(() => undefined),
    },
    onLink: linkPrinter(invocation, session),
    log: (line) => terminal.writeError(`tsctl: ${line}\n`),
  }).catch((error: NodeJS.ErrnoException) => {
    const reason = LISTEN_ERRORS[error.code ?? ""] ?? error.message;
    throw new CommandError(`cannot listen on 127.0.0.1:${port ?? 0}: ${reason}; choose another port with --port`);
  });
  await new Promise<void>((resolve) => {
    const restore = terminal.onInterrupt(() => {
      restore();
      resolve();
    });
  });
  await server.close();
};

/** Defines `tsctl dashboard` and its flags. */
export const DASHBOARD_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("-p, --port <port>", "Port to listen on at 127.0.0.1 (default: a free one)")
      .option("--read-only", "Allow no changes, and hide environment values and volume options");
  },
  helpText: `
Examples:
  tsctl dashboard
  tsctl --context production dashboard
  ssh -t -L 9000:127.0.0.1:9000 manager1 sudo tsctl dashboard -p 9000`,
  run: serveDashboard,
};

function parsePort(text: string, flag: string): number {
  if (/^[1-9]\d{0,4}$/.test(text) && Number(text) <= 65_535) return Number(text);
  throw new UsageError(`${flag}: "${text}" is not a port; use a number from 1 to 65535`);
}

/** Finds out who runs tsctl. The call also shows that the manager accepts them, before a link is printed. */
async function sessionOf({ settings }: Invocation, connection: Connection): Promise<Session> {
  const cluster = await currentCluster(connection);
  const pem = settings.socket.kind === "unix" ? undefined : settings.tls?.certificate;
  if (pem === undefined) return { name: localUser().name, role: "operator" };
  const { CN: id } = new X509Certificate(pem).toLegacyObject().subject;
  const client = clientCertificates(cluster.spec?.annotations?.labels).find((one) => one.id === id);
  return { name: client?.name ?? String(id), role: client?.isReadOnly ? "viewer" : "operator" };
}

/** Standard output gets only the links, one a line, so that scripts can read them. */
function linkPrinter({ terminal, settings }: Invocation, session: Session): (link: string) => void {
  let isFirst = true;
  return (link) => {
    if (settings.format === "json")
      return terminal.write(`${JSON.stringify({ link, name: session.name, role: session.role })}\n`);
    const rights = session.role === "viewer" ? "read-only " : "";
    terminal.writeError(
      isFirst
        ? `Serving the ${rights}dashboard until Ctrl-C. This link signs one browser in:\n`
        : "A browser has signed in. To sign in another browser, use this link:\n",
    );
    terminal.write(`${link}\n`);
    isFirst = false;
  };
}
