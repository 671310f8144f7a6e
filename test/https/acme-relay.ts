/** An HTTPS relay in front of pebble, in the test's process. It tells the steps of an order apart, and lets a test act at each of them. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type IncomingMessage, request, type ServerResponse } from "node:http";
import { createServer } from "node:https";
import type { Socket } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import { connectTcp, listenTcp, openNamespace } from "../../netns/index.js";
import { selfSignedCertificate } from "../../src/security/pki/self-signed.js";
import { type AcmeDirectory, CA, type HttpsBed } from "./bed.js";

/** The steps by the first segment of pebble's paths. */
const STEPS = {
  dir: "directory",
  "nonce-plz": "nonce",
  "sign-me-up": "account",
  "order-plz": "new order",
  authZ: "authorization",
  chalZ: "challenge",
  "finalize-order": "finalization",
  "my-order": "poll",
  certZ: "download",
} as const;
export type Step = (typeof STEPS)[keyof typeof STEPS];

const NAME = "relay.example.test";
const PORT = 443;

export interface Passage {
  readonly step: Step | undefined;
  /** "request" before pebble has seen it; "response" when pebble has done what was asked, and the caller does not know it yet. */
  readonly moment: "request" | "response";
  /** The name of the calling host. */
  readonly caller: string;
  readonly response: ServerResponse;
}

export class AcmeRelay implements AcmeDirectory {
  readonly directory = `https://${NAME}/dir`;
  readonly rootsFile: string;
  /** Sees each passage. By returning true it takes the response over, and the relay does nothing more. */
  intercept: (passage: Passage) => boolean = () => false;
  readonly #bed: HttpsBed;
  readonly #sockets = new Set<Socket>();
  #close: () => void = () => undefined;

  private constructor(bed: HttpsBed) {
    this.#bed = bed;
    this.rootsFile = join(bed.cluster.directory, "relay.pem");
  }

  static async start(bed: HttpsBed): Promise<AcmeRelay> {
    const relay = new AcmeRelay(bed);
    const subject = { organization: "test", organizationalUnit: "relay", commonName: NAME, dnsNames: [NAME] };
    const { certificatePem, keyPem } = selfSignedCertificate(subject, Date.now());
    writeFileSync(relay.rootsFile, certificatePem);
    await bed.point(NAME, [CA]);
    const server = createServer({ cert: certificatePem, key: keyPem }, (call, response) => {
      relay.#carry(call, response).catch(() => response.destroy());
    });
    const { namespace: name, address } = bed.cluster.host(CA);
    using namespace = openNamespace(name);
    const listener = await listenTcp(namespace, { address, port: PORT }, (socket) => {
      relay.#sockets.add(socket.once("close", () => relay.#sockets.delete(socket)));
      server.emit("connection", socket);
    });
    relay.#close = () => void listener.close();
    return relay;
  }

  stop(): void {
    this.#close();
    for (const socket of this.#sockets) socket.destroy();
  }

  /** pebble builds its URLs from the Host header, so all later calls come here too. */
  async #carry(call: IncomingMessage, response: ServerResponse): Promise<void> {
    const { cluster, pebble } = this.#bed;
    const step = STEPS[call.url!.split("/")[1] as keyof typeof STEPS];
    const caller = cluster.hosts.find(({ address }) => address === call.socket.remoteAddress)!.name;
    const body = await buffer(call);
    if (this.intercept({ step, moment: "request", caller, response })) return;
    const { hostname, port } = new URL(pebble.directory);
    using namespace = openNamespace(cluster.host(CA).namespace);
    const plain = connectTcp(namespace, { address: hostname, port: Number(port) });
    const socket = connectTls({ socket: plain, host: hostname, ca: pebble.rootsPem });
    try {
      const { method, url: path, headers } = call;
      const onward = request({ createConnection: () => socket, method, path, headers }).end(body);
      const [answer] = (await once(onward, "response")) as [IncomingMessage];
      const content = await buffer(answer);
      if (answer.statusCode! < 400 && this.intercept({ step, moment: "response", caller, response })) return;
      response.writeHead(answer.statusCode!, answer.headers).end(content);
    } finally {
      socket.destroy();
    }
  }
}
