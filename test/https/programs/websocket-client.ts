/**
 * Opens WebSockets with Node's own client, to each URL in turn, and prints how many echo a message: when all are open, and again after SIGTERM.
 *
 * usage: node --experimental-websocket websocket-client.js COUNT URL…
 */
import { once } from "node:events";

interface Client extends EventTarget {
  readonly readyState: number;
  send(message: string): void;
}

const { WebSocket } = globalThis as unknown as { WebSocket: new (url: string) => Client };
const OPEN = 1;
const AT_ONCE = 20;
const TIMEOUT_MS = 60_000;

const [count, ...urls] = process.argv.slice(2);
const sockets: Client[] = [];

/** @returns the first of these events, or undefined when the socket closes or stays silent */
function next(socket: Client, type: string): Promise<Event | undefined> {
  return new Promise((resolve) => {
    socket.addEventListener(type, resolve, { once: true });
    for (const end of ["close", "error"]) socket.addEventListener(end, () => resolve(undefined), { once: true });
    setTimeout(resolve, TIMEOUT_MS, undefined);
  });
}

async function echoing(word: string): Promise<number> {
  const echoes = sockets.map(async (socket, at) => {
    if (socket.readyState !== OPEN) return false;
    socket.send(`${word} ${at}`);
    return ((await next(socket, "message")) as { data?: string } | undefined)?.data === `${word} ${at}`;
  });
  return (await Promise.all(echoes)).filter(Boolean).length;
}

async function keepOpening(): Promise<void> {
  while (sockets.length < Number(count)) {
    const socket = new WebSocket(urls[sockets.length % urls.length]!);
    sockets.push(socket);
    await next(socket, "open");
  }
}

const stopped = once(process, "SIGTERM");
// Closed sockets would let the program end before the signal.
setInterval(() => undefined, TIMEOUT_MS);
await Promise.all(Array.from({ length: AT_ONCE }, keepOpening));
console.log(await echoing("before"));
await stopped;
console.log(await echoing("after"));
process.exit(0);
