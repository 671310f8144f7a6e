/** The messages of NetworkDB that were captured between three nodes of Docker 29.7.2. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { decodeMessage, type Message } from "../../../../src/agent/gossip/networkdb/messages.js";
import { decodeDatagram, decodeStream } from "../../../../src/agent/gossip/wire/packets.js";
import { PROJECT } from "../../../sources.js";

/** A layer as another decoder has read it, under Go's field names. */
export interface Layer {
  readonly networkdb?: string;
  readonly [field: string]: unknown;
}

export interface Captured {
  readonly name: string;
  readonly payloads: readonly Uint8Array[];
  readonly decoded: Layer;
}

const { messages } = JSON.parse(readFileSync(join(PROJECT, "test/data/wire/memberlist.json"), "utf8")) as {
  readonly messages: readonly { name: string; transport: string; plain: string; decoded: Layer }[];
};

export const CAPTURED: readonly Captured[] = messages
  .map(({ name, transport, plain, decoded }) => {
    const bytes = Buffer.from(plain, "hex");
    const parts = transport === "udp" ? decodeDatagram(bytes) : [decodeStream(bytes)];
    const payloads = parts.flatMap((one) =>
      one.kind === "user" ? [one.payload] : "userState" in one ? [one.userState] : [],
    );
    return { name, payloads, decoded };
  })
  .filter(({ payloads }) => payloads.length > 0);

export function capturedMessage(name: string): Message {
  return decodeMessage(CAPTURED.find((one) => one.name === name)!.payloads[0]!)!;
}

/** Returns the layers of a type, at any depth. */
export function layersOf(value: unknown, type: string): Layer[] {
  if (typeof value !== "object" || value === null) return [];
  if ((value as Layer).networkdb === type) return [value as Layer];
  return Object.values(value).flatMap((inner) => layersOf(inner, type));
}
