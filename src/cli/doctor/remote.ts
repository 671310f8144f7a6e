/** Implements `tsctl doctor --node`: the node runs the checks, and a manager passes the call on. */
import { NodeReportsService } from "../../api/generated/tswarm/v1/node_reports.js";
import { findNode } from "../../operations/objects.js";
import { ExitCode } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { printJson } from "../render/list.js";
import { visible } from "../render/table.js";

/** It exceeds the node's own limit, so that the node gives up first. */
const TIMEOUT_MS = 100_000;

/** @param nodeAddresses those of further nodes that the firewall has to admit */
export async function remoteDoctor(invocation: Invocation, name: string, nodeAddresses: readonly string[]) {
  const connection = await invocation.connect();
  const node = await findNode(connection, name);
  const asJson = invocation.settings.format === "json";
  const isVerbose = invocation.flags.verbose === true;
  const request = { nodeId: node.id, asJson, isVerbose, nodeAddresses: [...nodeAddresses] };
  const answer = await connection.call(NodeReportsService.doctor, request, TIMEOUT_MS);
  // A node must not control the terminal.
  const lines = answer.output.split("\n").map((line) => visible(line));
  if (asJson) printJson(invocation, JSON.parse(answer.output));
  else invocation.terminal.write(lines.join("\n"));
  return answer.hasFailed ? ExitCode.failure : ExitCode.success;
}
