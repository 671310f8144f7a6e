/**
 * `socket-keeper SOCKET` keeps the sockets of a node's resolvers open while no agent runs, so that queries wait in them for the next one.
 * It never reads them. It has nothing else to do, so its calls block.
 */
import { openSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { acceptUnix, listenUnix } from "../../../../native-bindings/descriptor-passing.js";
import { close, pollInput, tryLock } from "../../../../native-bindings/libc.js";
import { attempt } from "../../../async/attempt.js";
import { closeSockets, DONE, type ResolverSockets, receive, send } from "./protocol.js";

/** How long an agent may stay away. Clients have given up by then, and are better off with an error at once. */
const WAIT_MS = 15_000;

const path = process.argv[2]!;
const kept = new Map<number, ResolverSockets>();

/** @returns whether an agent has connected in time */
function waitForAgent(listener: number): boolean {
  const untilMs = performance.now() + WAIT_MS;
  // A signal ends a wait early.
  for (let leftMs = WAIT_MS; leftMs > 0; leftMs = untilMs - performance.now()) {
    if (pollInput(listener, Math.ceil(leftMs))) return true;
  }
  return false;
}

/** Serves an agent until it is gone. */
function serve(agent: number): void {
  // An agent may die at any point. What it has sent until then still counts.
  attempt(() => {
    for (const [inode, sockets] of kept) send(agent, { inode, sockets });
  });
  for (;;) {
    attempt(() => send(agent, { inode: DONE }));
    const message = attempt(() => receive(agent));
    if (!message) return;
    closeSockets(kept.get(message.inode));
    if (message.sockets) kept.set(message.inode, message.sockets);
    else kept.delete(message.inode);
  }
}

// An agent that died may have started a keeper too. Were its socket replaced, it would hold the ports where nobody can reach it.
if (!tryLock(openSync(dirname(path), "r"))) process.exit(1);
process.umask(0o077);
rmSync(path, { force: true });
const listener = listenUnix(path);
while (waitForAgent(listener)) {
  const agent = acceptUnix(listener);
  serve(agent);
  close(agent);
  if (kept.size === 0) break;
}
// An agent that connects from now on finds no keeper, and binds the ports itself.
for (const sockets of kept.values()) closeSockets(sockets);
close(listener);
