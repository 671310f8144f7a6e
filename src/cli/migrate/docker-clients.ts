/** Tells what pipelines and scripts must change after a move, since each side serves the swarm at a socket of its own. */
import { statSync } from "node:fs";
import { attempt } from "../../async/attempt.js";
import { socketGroup } from "../../host/socket-group.js";
import type { Side } from "../../migrate/survey.js";
import type { ThisHost } from "../../migrate/this-host.js";
import { localSockets } from "../../model/nodes/local-sockets.js";
import { quote } from "../../model/text/shell-quote.js";
import { indented } from "./findings-text.js";

export interface DockerClients {
  /** The path of tswarm's socket; undefined when tswarmd does not serve it. */
  readonly socket: string | undefined;
  /** The group that may open it; undefined when only root may. */
  readonly group: string | undefined;
  /** The users who may open the engine's socket, but not tswarm's. */
  readonly usersWithoutAccess: readonly string[];
}

/** @returns undefined while tswarmd does not run */
export function dockerClients({ daemon, engine }: ThisHost): DockerClients | undefined {
  if (!daemon) return undefined;
  const socket = localSockets(daemon.controlSocket).docker;
  const [engines, own] = [engine.socketPath, socket].map(socketGroup);
  return {
    socket: attempt(() => statSync(socket).isSocket()) ? socket : undefined,
    group: own?.name,
    usersWithoutAccess: (engines?.users ?? []).filter((user) => user !== "root" && !own?.users.includes(user)),
  };
}

/** Returns the advice for a host that moves to `goal`. Commands are never wrapped, so that they can be copied. Pure. */
export function clientLines(clients: DockerClients | undefined, goal: Side, width: number): readonly string[] {
  if (!clients) return [];
  const { socket, group, usersWithoutAccess } = clients;
  const part = (text: string, ...commands: readonly string[]) => [
    ...indented("  - ", text, width),
    ...commands.map((command) => `      ${command}`),
  ];
  if (goal === "docker") {
    if (!socket) return [];
    return [
      ...indented(
        "",
        "On a host that has returned to Docker, pipelines and scripts need Docker's own socket again:",
        width,
      ),
      ...part("Remove the path of tswarm's socket from DOCKER_HOST:", "DOCKER_HOST=ssh://USER@HOST"),
      ...part("Each user who has switched to tswarm's context runs:", "docker context use default"),
    ];
  }
  const heading = `On a host that has moved, Docker's own socket answers "not a swarm manager". Pipelines and scripts then need tswarm's socket:`;
  if (!socket) return [...indented("", heading, width), ...part("Start tswarmd without --no-docker-api.")];
  const allow = usersWithoutAccess.map((user) => `usermod --append --groups ${quote(group ?? "")} ${quote(user)}`);
  const access = group
    ? part("These users may open Docker's socket, but not tswarm's. For each user who deploys, run:", ...allow)
    : part("Only root may open tswarm's socket. To allow a group, start tswarmd with --manager-user.");
  return [
    ...indented("", heading, width),
    ...(usersWithoutAccess.length > 0 ? access : []),
    ...part("In pipelines with docker 24 or later, add the socket's path:", `DOCKER_HOST=ssh://USER@HOST${socket}`),
    ...part(
      "For scripts on the host and for older clients, run this on the host, as the user of the script or pipeline:",
      "tsctl docker-context swarm",
      "docker context use swarm",
    ),
  ];
}
