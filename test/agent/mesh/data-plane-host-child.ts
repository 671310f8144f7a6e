/**
 * A data plane that a test drives with JSON lines: it reads a change or a query and prints the answer.
 * usage: data-plane-host-child.js NODE_ID STATE_DIR PACKET_FILTER TUNNEL_ADDRESS LOOK_INTERVAL_MS
 */
import { createInterface } from "node:readline";
import { DataPlaneClient } from "../../../src/agent/network/data-plane/data-plane-client.js";
import type {
  DataPlaneChange,
  PacketFilterSetting,
} from "../../../src/agent/network/data-plane/data-plane-protocol.js";

const [nodeId = "", stateDir = "", packetFilter = "auto", tunnelAddress, lookIntervalMs] = process.argv.slice(2);
const { client, facts } = await DataPlaneClient.start(
  {
    nodeId,
    stateDir,
    vxlanPort: 4789,
    tunnelAddress,
    underlayMtu: 1500,
    bridgeName: "tswarm0",
    loadBalancer: "auto",
    packetFilter: packetFilter as PacketFilterSetting,
    lookIntervalMs: Number(lookIntervalMs),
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

async function answer(line: string): Promise<unknown> {
  const question = JSON.parse(line, reviveBuffer) as DataPlaneChange | { kind: "observe" } | { kind: "teardown" };
  if (question.kind === "observe") return client.observe({ requestId: 1, networkId: "", serviceId: "" });
  if (question.kind === "teardown") {
    await client.teardown();
    return [];
  }
  return client.change(question);
}

process.stdout.write(`${JSON.stringify(facts)}\n`);
for await (const line of createInterface({ input: process.stdin })) {
  // The next question may come before this answer; answers keep the order of the questions.
  process.stdout.write(`${JSON.stringify(await answer(line))}\n`);
}
await client.stop();
