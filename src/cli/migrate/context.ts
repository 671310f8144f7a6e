/** Finds this host's Docker Engine and tswarmd for the commands of `tsctl migrate`. */
import { daemonInfo, openHost, type ThisHost } from "../../migrate/this-host.js";
import { unsupportedEngine, unsupportedText } from "../../model/nodes/unsupported-engines.js";
import { CommandError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { requireThisNode } from "../settings.js";

const DEFAULT_ENGINE_SOCKET = "/var/run/docker.sock";
export const NO_DAEMON = 'tswarmd is not running on this host; to start tswarmd, run "systemctl start tswarmd"';

/** The engine is the one that tswarmd uses; without tswarmd that of DOCKER_HOST, or the usual one. @throws CommandError */
export async function thisHost({ connectNode, terminal, settings }: Invocation): Promise<ThisHost> {
  requireThisNode(settings.socket);
  if (process.getuid?.() !== 0)
    throw new CommandError("tsctl migrate must run as root, because it reads the node's certificate");
  const daemon = await daemonInfo(await connectNode());
  if (daemon?.engineSocket === "off") {
    throw new CommandError(
      "cannot migrate this host, because tswarmd runs with --engine-socket off and so does not use the Docker Engine; to migrate, restart tswarmd without that setting",
    );
  }
  const chosen = /^unix:\/\/(.+)$/.exec(terminal.env.DOCKER_HOST ?? "")?.[1];
  const host = await openHost(daemon?.engineSocket ?? chosen ?? DEFAULT_ENGINE_SOCKET, daemon);
  const kind = !host.side && !host.record && unsupportedEngine(host.engineInfo);
  if (!kind && (daemon || host.side)) return host;
  host.engine.close();
  if (kind) throw new CommandError(unsupportedText(kind));
  // Only tswarmd knows whether the host has moved, or is between the two sides.
  throw new CommandError(
    `cannot tell whether this host has already moved to tswarm; the Docker Engine is in no swarm, so only tswarmd can tell; ${NO_DAEMON}`,
  );
}
