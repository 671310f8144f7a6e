/** Checks that this node can gossip. A cluster works without gossip, so nothing here is a failure. */
import { NodeMembersService } from "../../api/generated/tswarm/v1/members.js";
import type { NodeInfoResponse } from "../../api/generated/tswarm/v1/node.js";
import { hasStatus } from "../../client/connection.js";
import { ClientError } from "../../client/failure.js";
import { Status } from "../../client/rpc/status.js";
import { GOSSIP_PORT, WITHOUT_GOSSIP } from "../../model/network/gossip-port.js";
import { localSockets } from "../../model/nodes/local-sockets.js";
import type { Invocation } from "../invocation.js";
import type { Finding } from "./report.js";
import { type PortHolder, portHolders, processAt } from "./security/processes.js";

const PORT = "gossip port";
const NOT_MIGRATED: Finding = {
  name: PORT,
  state: "pass",
  reason: `${GOSSIP_PORT} is Docker Swarm's until "tsctl migrate host"`,
  remedy: "",
};

/**
 * Checks that the port is tswarmd's or free, and adds what is lost if anything is wrong.
 * @param info the daemon's answer, undefined when it does not answer
 * @param firewall the findings about the host's firewalls
 * @param isSwarmHost whether the host's engine is in a Docker swarm
 */
export async function checkGossip(
  invocation: Invocation,
  info: NodeInfoResponse | undefined,
  firewall: readonly Finding[],
  isSwarmHost = false,
): Promise<readonly Finding[]> {
  const findings = [...firewall];
  try {
    findings.unshift(isSwarmHost && !info?.nodeId ? NOT_MIGRATED : await checkPort(invocation, info));
  } catch (error) {
    // An older daemon does not gossip, and needs no port.
    if (hasStatus(error, Status.UNIMPLEMENTED)) return [];
    if (!(error instanceof ClientError)) throw error;
    findings.unshift({ name: PORT, state: "unknown", reason: error.message, remedy: "" });
  }
  if (!findings.some(({ state }) => state === "warn")) return findings;
  const reason = `the cluster works without it, but ${WITHOUT_GOSSIP}`;
  return [...findings, { name: "gossip", state: "note", reason, remedy: "" }];
}

async function checkPort(invocation: Invocation, info: NodeInfoResponse | undefined): Promise<Finding> {
  let problem = "";
  if (info?.nodeId) {
    const daemon = await invocation.connectNode();
    ({ problem } = await daemon.call(NodeMembersService.view, { nodeId: "", problemOnly: true }));
    if (problem === "") return { name: PORT, state: "pass", reason: `tswarmd listens on ${GOSSIP_PORT}`, remedy: "" };
  }
  const { socket } = invocation.settings;
  const own = socket.kind === "unix" ? processAt(localSockets(info?.controlSocket || socket.path).node) : undefined;
  const others = portHolders(GOSSIP_PORT).filter(({ process }) => !process || process.pid !== own?.pid);
  // Without root and without an answer from the daemon, its own sockets look like anybody's.
  if (!info && others.some(({ process }) => !process) && process.getuid?.() !== 0) {
    return { name: PORT, state: "unknown", reason: "cannot see which program holds it", remedy: "run tsctl as root" };
  }
  return judgePort(problem, others);
}

/** @param problem why the daemon does not gossip, if it has said so @param others the other programs' sockets on the port */
function judgePort(problem: string, others: readonly PortHolder[]): Finding {
  if (others.length === 0) {
    return {
      name: PORT,
      state: problem === "" ? "pass" : "warn",
      reason: problem || `${GOSSIP_PORT} is free`,
      remedy: "",
    };
  }
  const uses = others.map(({ protocol, process }) => {
    const program = process ? `${process.name} (pid ${process.pid})` : "another program";
    return `${GOSSIP_PORT}/${protocol} is in use by ${program}`;
  });
  const remedy = others.some(({ process }) => process?.name === "dockerd")
    ? 'take this Docker Engine out of its swarm with "docker swarm leave", then restart tswarmd'
    : `stop that program, or give it another port; ss -ltunp sport = :${GOSSIP_PORT} shows it`;
  return { name: PORT, state: "warn", reason: [...new Set(uses)].join(", "), remedy };
}
