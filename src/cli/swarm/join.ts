import { setTimeout as sleep } from "node:timers/promises";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { JoinRequest, LocalNodeService } from "../../api/generated/tswarm/v1/node.js";
import { type Connection, TimeoutError } from "../../operations/connection.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, ExitCode } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { parseAvailability } from "../node/change.js";
import { printJson } from "../render/list.js";
import { visible } from "../render/table.js";
import type { Terminal } from "../terminal.js";
import { addJoinTokenFlags, readJoinToken } from "./join-token-source.js";
import { parseManagers } from "./manager-address.js";
import { addAddressFlags, becomeMember, readAddressFlags } from "./membership.js";

/** The interval for polling the progress of a join; it only delays messages, not the result. */
const POLL_INTERVAL_MS = 500;
/** The delay before "joining" is printed, so that a quick join prints only its result. */
const PROGRESS_DELAY_MS = 3000;
const STILL_JOINING_HINT = 'the daemon may still be trying; to see whether the node has joined, run "tsctl info"';
const NO_VOTE_YET = `It does not vote yet: it is still catching up with the leader. Stop no other
manager while "tsctl debug raft" lists this one as a learner.
`;

/** Implements `tsctl join HOST:PORT…`. */
export const join: Action = async (invocation) => {
  const { terminal, settings } = invocation;
  const flags = new FlagReader(invocation.flags);
  const request = JoinRequest.fromPartial({
    remoteAddrs: parseManagers(invocation.args),
    ...readAddressFlags(flags),
    availability: flags.value("--availability", parseAvailability) ?? Availability.ACTIVE,
    // The token is read last, since it may have to be typed.
    joinToken: await readJoinToken(flags, terminal),
  });
  const node = await invocation.connectNode();
  const ended = new AbortController();
  const interrupted = new Promise<"interrupted">((resolve) => {
    const restore = terminal.onInterrupt(() => resolve("interrupted"));
    ended.signal.addEventListener("abort", restore);
  });
  try {
    const joining = becomeMember(node, () => node.call(LocalNodeService.join, request, settings.longTimeoutMs));
    reportProgress(terminal, node, ended.signal).catch(() => undefined);
    const joined = await Promise.race([joining, interrupted]);
    if (joined === "interrupted") {
      terminal.writeError(`stopped waiting: ${STILL_JOINING_HINT}\n`);
      return ExitCode.interrupted;
    }
    const role = joined.role === NodeRole.MANAGER ? "manager" : "worker";
    if (settings.format === "json") printJson(invocation, { nodeId: joined.nodeId, role, learner: joined.isLearner });
    else terminal.write(`This node joined a swarm as a ${role}.\n`);
    if (joined.isLearner) terminal.writeError(NO_VOTE_YET);
    for (const problem of joined.networkProblems) terminal.writeError(`${visible(problem)}\n`);
    return undefined;
  } catch (error) {
    if (error instanceof TimeoutError)
      throw new CommandError(`Timeout was reached before node joined; ${STILL_JOINING_HINT}`);
    throw error;
  } finally {
    ended.abort();
  }
};

/** Defines `tsctl join` and its flags. */
export const JOIN_COMMAND: CommandDefinition = {
  configure(command) {
    addAddressFlags(command);
    addJoinTokenFlags(command);
    command.option("--availability <availability>", "Availability of the node (active, pause, drain; default: active)");
  },
  run: join,
};

/** Reports what joining waits for, each reason once. Whether it fails is reported by the call itself. */
async function reportProgress(terminal: Terminal, node: Connection, signal: AbortSignal): Promise<void> {
  const beganMs = terminal.now();
  let lastLine = "";
  for (;;) {
    await sleep(POLL_INTERVAL_MS, undefined, { signal });
    const { error } = await node.call(LocalNodeService.info, {});
    if (signal.aborted) return;
    const line = error === "" ? "joining" : `joining: ${error}`;
    if (line === lastLine || (error === "" && terminal.now() - beganMs < PROGRESS_DELAY_MS)) continue;
    terminal.writeError(`${visible(line)}\n`);
    lastLine = line;
  }
}
