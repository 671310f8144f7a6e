import type { Cluster } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Connection } from "../../operations/connection.js";
import { recordAccess } from "../../operations/history/record-access.js";
import { currentCluster, listNodes, readManagerStatus } from "../../operations/objects.js";
import { changeCluster } from "../cluster/change.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import type { Action } from "../invocation.js";
import { printJson } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { oneOf } from "../values/amount.js";

/** Implements `tsctl join-token worker|manager`. */
export const joinToken: Action = async (invocation) => {
  const { flags, settings, terminal, args } = invocation;
  const role = oneOf("worker", "manager")(args[0]!, "ROLE");
  const isQuiet = flags.quiet === true;
  const asJson = settings.format === "json";
  if (isQuiet && asJson) throw new UsageError("--quiet cannot be combined with --format json");
  const connection = await invocation.connect();
  const cluster = flags.rotate === true ? await rotate(connection, role) : await currentCluster(connection);
  if (flags.rotate === true && !isQuiet && !asJson) terminal.write(`Successfully rotated ${role} join token.\n\n`);
  const token = cluster.rootCa?.joinTokens?.[role];
  if (!token) throw new CommandError("permission denied: a read-only certificate cannot read join tokens");
  printWarnings(terminal, await recordAccess(connection, { $case: "key", value: role }));
  if (isQuiet) {
    terminal.write(`${token}\n`);
    return;
  }
  const managerAddr = await managerAddress(connection);
  if (asJson) printJson(invocation, { role, token, managerAddr });
  else terminal.write(joinAdvice(role, token, managerAddr));
};

/** Defines `tsctl join-token` and its flags. */
export const JOIN_TOKEN_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--rotate", "Rotate the join token, which invalidates the old one")
      .option("-q, --quiet", "Only display the token");
  },
  run: joinToken,
};

async function rotate(connection: Connection, role: "worker" | "manager"): Promise<Cluster> {
  const rotation = role === "worker" ? { workerJoinToken: true } : { managerJoinToken: true };
  return (await changeCluster(connection, (spec) => spec, rotation)).after;
}

/** Returns the address at which other nodes join: that of the manager that answers, else that of the leader. @throws CommandError */
async function managerAddress(connection: Connection): Promise<string> {
  const [nodes, local] = await Promise.all([listNodes(connection), readManagerStatus(connection)]);
  const managers = nodes.filter(({ managerStatus }) => managerStatus?.addr);
  const chosen = managers.find(({ id }) => id === local?.nodeId) ?? managers.find((node) => node.managerStatus?.leader);
  if (!chosen)
    throw new CommandError(
      "cannot show the command for joining, because no manager in the cluster has an advertised address; to print only the token, add --quiet",
    );
  return chosen.managerStatus!.addr;
}

/** Returns the advice on how to join another host, in Docker's words. */
export function joinAdvice(role: "worker" | "manager", token: string, managerAddr: string): string {
  return `To add a ${role} to this swarm, run the following command:

    tsctl join --token ${token} ${managerAddr}

`;
}
