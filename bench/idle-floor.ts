/**
 * The least that an idle agent could cost: a program that only sends and receives what an agent does, at the same rates.
 * Arguments: the namespace of a sandbox, and for each other node "HOST_ADDRESS,SANDBOX_ADDRESS".
 */
import { randomBytes } from "node:crypto";
import { createSocket } from "node:dgram";
import { EchoSocket } from "../netns/echo-socket.js";
import { ROUND_MS } from "../src/agent/gossip/paths/path-monitor.js";
import { PROBE_INTERVAL_MS } from "../src/agent/gossip/swim/timing.js";
import { KEY_BYTES, openDatagram, sealDatagram } from "../src/agent/gossip/wire/encryption.js";

const PORT = 7947;
/** The sizes of SWIM's ping and ack. */
const PING = randomBytes(110);
const ACK = randomBytes(20);
const key = Buffer.alloc(KEY_BYTES);
const keys = { sending: key, receiving: [key] };

const [namespace = "", ...others] = process.argv.slice(2);
const peers = others.map((text) => text.split(",") as [host: string, sandbox: string]);
const echo = new EchoSocket(namespace);
const udp = createSocket("udp4", (bytes, from) => {
  if (openDatagram(keys, bytes).length === PING.length) udp.send(sealDatagram(keys, ACK), PORT, from.address);
}).bind(PORT);

let rounds = 0;
setInterval(() => {
  echo.read();
  for (const [, sandbox] of peers) echo.send(sandbox, rounds);
  const periods = (++rounds * ROUND_MS) / PROBE_INTERVAL_MS;
  if (Number.isInteger(periods)) udp.send(sealDatagram(keys, PING), PORT, peers[periods % peers.length]![0]);
}, ROUND_MS);
