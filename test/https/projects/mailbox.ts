/** Stands for the mails that an application sends for its errors. It calls an address on the host "client" instead. */
import { createServer } from "node:http";
import { listenTcp, openNamespace } from "../../../netns/index.js";
import { getOrAdd } from "../../../src/async/get-or-add.js";
import { CLIENT, type HttpsBed } from "../bed.js";

const PORT = 8025;

export interface Mailbox {
  urlOf(sender: string): string;
  /** Returns when each mail of a sender has arrived, as `performance.now` counts. */
  timesOf(sender: string): readonly number[];
  close(): unknown;
}

export async function openMailbox({ cluster }: HttpsBed): Promise<Mailbox> {
  const times = new Map<string, number[]>();
  const server = createServer(({ url }, response) => {
    getOrAdd(times, url!.slice(1), () => []).push(performance.now());
    response.writeHead(200, { connection: "close" }).end();
  });
  const { namespace: name, address } = cluster.host(CLIENT);
  using namespace = openNamespace(name);
  const listener = await listenTcp(namespace, { address, port: PORT }, (socket) => server.emit("connection", socket));
  return {
    urlOf: (sender) => `http://${address}:${PORT}/${sender}`,
    timesOf: (sender) => times.get(sender) ?? [],
    close: () => listener.close(),
  };
}
