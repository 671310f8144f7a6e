/** Checks that this node can gossip. A cluster works without gossip, so nothing here is a failure. */
import { NodeMembersService } from "../../api/generated/tswarm/v1/members.js";
import type { NodeInfoResponse } from "../../api/generated/tswarm/v1/node.js";
import { about, type Finding, say } from "../../model/findings/finding.js";
import { GOSSIP_PORT, WITHOUT_GOSSIP } from "../../model/network/gossip-port.js";
import { localSockets } from "../../model/nodes/local-sockets.js";
import { ClientError } from "../../operations/failure.js";
import type { Invocation } from "../invocation.js";
import { type PortHolder, portHolders, processAt } from "./security/processes.js";

const PORT = about("gossip port");
const NOT_MIGRATED = PORT.ok("swarm", say`${GOSSIP_PORT} is Docker Swarm's until "tsctl migrate host"`);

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
    if (!(error instanceof ClientError)) throw error;
    findings.unshift(PORT.unknown("no-answer", error.message));
  }
  if (!findings.some(({ level }) => level === "warning")) return findings;
  return [...findings, about("gossip").note("optional", say`the cluster works without gossip, but ${WITHOUT_GOSSIP}`)];
}

async function checkPort(invocation: Invocation, info: NodeInfoResponse | undefined): Promise<Finding> {
  let problem = "";
  if (info?.nodeId) {
    const daemon = await invocation.connectNode();
    ({ problem } = await daemon.call(NodeMembersService.view, { nodeId: "", problemOnly: true }));
    if (problem === "") return PORT.ok("listening", say`tswarmd listens on ${GOSSIP_PORT}`);
  }
  const { socket } = invocation.settings;
  const own = socket.kind === "unix" ? processAt(localSockets(info?.controlSocket || socket.path).node) : undefined;
  const others = portHolders(GOSSIP_PORT).filter(({ process }) => !process || process.pid !== own?.pid);
  // Without root and without an answer from the daemon, its own sockets look like anybody's.
  if (!info && others.some(({ process }) => !process) && process.getuid?.() !== 0) {
    return PORT.unknown("unseen", "cannot see which program uses the port", "run tsctl as root");
  }
  return judgePort(problem, others);
}

/** @param problem why the daemon does not gossip, if it has said so @param others the other programs' sockets on the port */
function judgePort(problem: string, others: readonly PortHolder[]): Finding {
  if (others.length === 0) {
    return problem === "" ? PORT.ok("free", say`${GOSSIP_PORT} is free`) : PORT.warning("reported", problem);
  }
  const uses = others.map(({ protocol, process }) => {
    const program = process ? `${process.name} (pid ${process.pid})` : "another program";
    return `${GOSSIP_PORT}/${protocol} is in use by ${program}`;
  });
  const advice = others.some(({ process }) => process?.name === "dockerd")
    ? 'take this Docker Engine out of its swarm with "docker swarm leave", then restart tswarmd'
    : say`stop that program, or give it another port; to find the program, run "ss -ltunp sport = :${GOSSIP_PORT}"`;
  return PORT.warning("in-use", [...new Set(uses)].join(", "), advice);
}
