/** Finds this host's Docker Engine and tswarmd for the commands of `tsctl migrate`. */
import { daemonInfo, openHost, type ThisHost } from "../../migrate/this-host.js";
import { CommandError } from "../failure.js";
import type { Invocation } from "../invocation.js";

const DEFAULT_ENGINE_SOCKET = "/var/run/docker.sock";

/** The engine is the one that tswarmd uses; without tswarmd that of DOCKER_HOST, or the usual one. @throws CommandError */
export async function thisHost({ connectNode, terminal }: Invocation): Promise<ThisHost> {
  if (process.getuid?.() !== 0)
    throw new CommandError("tsctl migrate must run as root: it reads the node's certificate");
  const daemon = await daemonInfo(await connectNode());
  if (daemon?.engineSocket === "off") {
    throw new CommandError(
      "tswarmd runs with --engine-socket off, so this host has no Docker Engine to move from or to",
    );
  }
  const chosen = /^unix:\/\/(.+)$/.exec(terminal.env.DOCKER_HOST ?? "")?.[1];
  return openHost(daemon?.engineSocket ?? chosen ?? DEFAULT_ENGINE_SOCKET, daemon);
}
