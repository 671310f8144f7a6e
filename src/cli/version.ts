import { buildVersion, packageVersion } from "../host/installation.js";
import type { Connection } from "../operations/connection.js";
import { ClientError } from "../operations/failure.js";
import { listNodes, nodeName } from "../operations/objects.js";
import type { CommandDefinition } from "./command-maker.js";
import type { Action } from "./invocation.js";
import { agentOf } from "./node/containers.js";
import { printJson } from "./render/list.js";
import { printMessage } from "./render/message.js";
import { renderSections, type Section } from "./render/sections.js";

/** Implements `tsctl version`, which also succeeds when no server answers, and then says why. */
export const version: Action = async (invocation) => {
  const client = { version: clientVersion(), build: buildVersion(), node: process.version };
  const { contextError } = invocation.settings;
  const server = contextError
    ? { socket: "", error: contextError.message }
    : await serverVersion(await invocation.connect());
  if (invocation.settings.format === "json") {
    printJson(invocation, { client, server });
    return;
  }
  const serverSections: Section[] =
    "error" in server
      ? [["Socket", server.socket]]
      : [
          ["Socket", server.socket],
          ["Version", server.version],
          ["Manager", server.manager],
        ];
  const sections: Section[] = [
    [
      "Client",
      [
        ["Version", client.version],
        ["Build", client.build],
        ["Node.js", client.node],
      ],
    ],
    ["Server", serverSections],
  ];
  invocation.terminal.write(renderSections(sections));
  if ("error" in server) printMessage(invocation.terminal, server.error);
};

/** Defines `tsctl version`. */
export const VERSION_COMMAND: CommandDefinition = { run: version };

type ServerVersion =
  | { readonly socket: string; readonly version: string; readonly manager: string }
  | { readonly socket: string; readonly error: string };

/** Finds the server's version. The API has no call for it, so it is taken from the leading manager's description of its node, or from another's while Docker leads. */
async function serverVersion(connection: Connection): Promise<ServerVersion> {
  const socket = connection.address;
  try {
    const nodes = (await listNodes(connection)).filter((node) => agentOf(node) !== "docker");
    const leader = nodes.find((node) => node.managerStatus?.leader) ?? nodes.find((node) => node.managerStatus);
    return {
      socket,
      version: leader?.description?.engine?.engineVersion || "unknown",
      manager: leader ? nodeName(leader) || leader.id : "unknown",
    };
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return { socket, error: error.message };
  }
}

/** Returns the version of this package. */
export function clientVersion(): string {
  return packageVersion();
}
