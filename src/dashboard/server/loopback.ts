/** Serves the dashboard on the loopback interface, to the browsers that open a one-time link. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { ANONYMOUS } from "../actions/images.js";
import type { Session } from "../protocol.js";
import { VIEWS } from "../views/views.js";
import { Dashboard, type DashboardOptions, MAX_CONNECTIONS, SERVER_OPTIONS } from "./dashboard.js";
import { OneTimeLinks } from "./one-time-links.js";
import type { Site } from "./request-guard.js";

export interface LoopbackOptions
  extends Pick<DashboardOptions, "connection" | "assets">,
    Partial<Pick<DashboardOptions, "views" | "log" | "images">> {
  readonly session: Session;
  /** Without a port, a free one is chosen. */
  readonly port?: number | undefined;
  /** Gets the first link before the server is returned, and the next one whenever a link has been used. */
  readonly onLink: (link: string) => void;
}

export interface LoopbackDashboard {
  /** The page's address, such as `http://127.0.0.1:41234`. */
  readonly origin: string;
  close(): Promise<void>;
}

const ADDRESS = "127.0.0.1";
const SITE: Site = {
  scheme: "http",
  refuseHost: (host) =>
    [ADDRESS, "localhost", "::1"].includes(host)
      ? undefined
      : `this dashboard answers only at ${ADDRESS} and localhost`,
};

/** @throws Error with the system's code when the port cannot be opened */
export async function serveOnLoopback(options: LoopbackOptions): Promise<LoopbackDashboard> {
  const { session, port = 0, onLink, ...rest } = options;
  const server = createServer(SERVER_OPTIONS);
  server.maxConnections = MAX_CONNECTIONS;
  await once(server.listen(port, ADDRESS), "listening");
  const origin = `http://${ADDRESS}:${(server.address() as AddressInfo).port}`;
  const gate = new OneTimeLinks(session, (token) => onLink(`${origin}/#token=${token}`));
  const log = (line: string) => void process.stderr.write(`${line}\n`);
  const connectionOf = () => options.connection;
  const dashboard = new Dashboard({ views: VIEWS, log, images: ANONYMOUS, ...rest, gate, site: SITE, connectionOf });
  server.on("request", (request, response) => void dashboard.answer(request, response));
  dashboard.prepare();
  gate.renew();
  return {
    origin,
    async close() {
      dashboard.close();
      const closed = once(server.close(), "close");
      server.closeAllConnections();
      await closed;
    },
  };
}
