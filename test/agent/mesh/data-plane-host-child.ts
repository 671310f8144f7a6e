/**
 * A data plane that a test drives with JSON lines: it reads a change or a query and prints the answer.
 * usage: data-plane-host-child.js NODE_ID STATE_DIR OPTIONS_AS_JSON
 */

import { createInterface } from "node:readline";
import { Ipv6Clients } from "../../../src/agent/ipv6-clients/ipv6-clients.js";
import { DataPlaneClient } from "../../../src/agent/network/data-plane/data-plane-client.js";
import type { DataPlaneChange, DataPlaneOptions } from "../../../src/agent/network/data-plane/data-plane-protocol.js";
import type { LocalTask } from "../../../src/agent/network/local-task.js";
import { RowTable } from "../../../src/agent/network/rows/row-table.js";

const [nodeId = "", stateDir = "", options = ""] = process.argv.slice(2);
const { resolvConfPath, ...ownOptions } = JSON.parse(options) as Partial<DataPlaneOptions> & {
  resolvConfPath?: string;
};
const { client, facts } = await DataPlaneClient.start(
  {
    nodeId,
    stateDir,
    vxlanPort: 4789,
    underlayMtu: 1500,
    bridgeName: "tswarm0",
    loadBalancer: "auto",
    ...(ownOptions as Pick<DataPlaneOptions, "packetFilter" | "lookIntervalMs">),
  },
  (line) => process.stderr.write(`${nodeId}: ${line}\n`),
  (error) => {
    process.stderr.write(`${nodeId}: ${error.message}\n`);
    process.exit(1);
  },
);

/** A JSON reviver that restores serialised Buffers. */
function reviveBuffer(
  _: string,
  value: { readonly type?: unknown; readonly data?: readonly number[] } | null,
): unknown {
  return value?.type === "Buffer" && value.data ? Buffer.from(value.data) : value;
}

const rows = new RowTable();
const tasks = new Map<string, LocalTask>();
const relay = new Ipv6Clients({
  view: () => ({ revision: 0, endpoints: rows.endpoints, services: rows.services }),
  tasks: () => [...tasks.values()],
  log: (line) => process.stderr.write(`${nodeId}: ${line}\n`),
});

// Most hosts have no resolver, and need not load it.
const resolver = resolvConfPath
  ? new (await import("./host-resolver.js")).HostResolver(nodeId, client, resolvConfPath)
  : undefined;

async function answer(line: string): Promise<unknown> {
  const question = JSON.parse(line, reviveBuffer) as
    | DataPlaneChange
    | { kind: "observe" }
    | { kind: "teardown" }
    | { kind: "relay" }
    | { kind: "count" }
    | { kind: "refusals"; serviceId: string };
  if (question.kind === "refusals") return client.recentRefusals(question.serviceId);
  if (question.kind === "count") return client.count();
  if (question.kind === "relay") return relay.update().then(() => []);
  if (question.kind === "rows") rows.apply(question.update);
  if (question.kind === "task") tasks.set(question.task.id, question.task);
  if (question.kind === "observe") return client.observe({ requestId: 1, networkId: "", serviceId: "" });
  if (question.kind === "teardown") {
    await resolver?.stop();
    await client.teardown();
    return [];
  }
  return (resolver ?? client).change(question);
}

process.stdout.write(`${JSON.stringify(facts)}\n`);
for await (const line of createInterface({ input: process.stdin })) {
  // The next question may come before this answer; answers keep the order of the questions.
  process.stdout.write(`${JSON.stringify(await answer(line))}\n`);
}
await resolver?.stop();
await Promise.all([client.stop(), relay.stop()]);
