/**
 * Sends requests to echo-server.mjs from a namespace. It does so in this process, because starting a program for each takes seconds in User-Mode
 * Linux.
 */
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { connectTcp, type Namespace, openNamespace, openUdpSocket } from "../../../netns/index.js";
import type { LocalAddress } from "../../../netns/sockets.js";
import { nextSource } from "../../kernel/source-port.js";

/** The timeout of a request, long enough for User-Mode Linux. */
const PATIENCE_MS = 20_000;

interface AskOptions {
  /** The source port of the first request. Each further one uses the next port. */
  readonly firstPort?: number;
  readonly bytes?: number;
  readonly patienceMs?: number | undefined;
}

/** Sends `count` requests, each on its own connection. @returns for each its answer, or "error CODE" */
export async function ask(
  namespaceName: string,
  protocol: string,
  address: string,
  port: number,
  count: number,
  { firstPort, bytes = 5, patienceMs = PATIENCE_MS }: AskOptions = {},
): Promise<readonly string[]> {
  using namespace = openNamespace(namespaceName);
  const answers: string[] = [];
  for (let index = 0; index < count; index++) {
    const signal = AbortSignal.timeout(patienceMs);
    const from = nextSource(address, firstPort === undefined ? undefined : firstPort + index);
    const answer =
      protocol === "tcp"
        ? overTcp(namespace, address, port, from, signal)
        : overUdp(namespace, address, port, from, "x".repeat(bytes), signal);
    answers.push(await answer.catch((error) => `error ${(error as NodeJS.ErrnoException).code}`));
  }
  return answers;
}

async function overTcp(
  namespace: Namespace,
  address: string,
  port: number,
  from: LocalAddress,
  signal: AbortSignal,
): Promise<string> {
  const connection = connectTcp(namespace, { address, port }, from);
  signal.addEventListener("abort", () =>
    connection.destroy(Object.assign(new Error("no answer"), { code: "TIMEOUT" })),
  );
  await once(connection, "connect");
  connection.write("GET / HTTP/1.1\r\nhost: web\r\n\r\n");
  const answer = await text(connection);
  return /\r\n\r\n[\s\S]*?(\w\S* \S+)/.exec(answer)?.[1] ?? answer;
}

async function overUdp(
  namespace: Namespace,
  address: string,
  port: number,
  from: LocalAddress,
  datagram: string,
  signal: AbortSignal,
): Promise<string> {
  const socket = await openUdpSocket(namespace, from);
  try {
    const connected = once(socket, "connect", { signal });
    socket.connect(port, address);
    await connected;
    const answered = once(socket, "message", { signal });
    socket.send(datagram);
    const [message] = await answered;
    return String(message);
  } finally {
    socket.close();
  }
}
