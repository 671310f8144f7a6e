/** Generates continuous traffic from one host's network to another's, in a worker thread so that nothing else blocks it. */
import { once } from "node:events";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { ipToBytes } from "../../native-bindings/address-text.js";
import { close, encodeSocketAddress, MSG_DONTWAIT, pollInput, recv, sendto } from "../../native-bindings/libc.js";
import { openNamespace } from "../../netns/namespace.js";
import { BUILD } from "../../src/host/installation.js";
import { openUdp } from "./wire.js";

/** The source or destination of the traffic: a namespace and an address in it. */
export interface LoadEnd {
  readonly network: { readonly name: string };
  readonly innerAddress: string;
}

interface LoadData {
  readonly from: { readonly namespace: string; readonly address: string };
  readonly to: { readonly namespace: string; readonly address: string };
  readonly stop: Int32Array;
  readonly pauseMs: number;
}

export interface LoadResult {
  readonly sent: number;
  readonly lost: number;
}

const SOURCE_PORT = 100;
const PORT = 101;
/** The number of datagrams in flight, small enough to fit into the receiver's buffer. */
const WINDOW = 32;
const LATE_MS = 3000;

export class Load {
  readonly #stop = new Int32Array(new SharedArrayBuffer(4));
  readonly #worker: Worker;

  /** @param pauseMs the pause between two windows, which leaves CPU time for other work */
  constructor(from: LoadEnd, to: LoadEnd, pauseMs = 0) {
    const end = ({ network, innerAddress }: LoadEnd) => ({ namespace: network.name, address: innerAddress });
    const data: LoadData = { from: end(from), to: end(to), stop: this.#stop, pauseMs };
    this.#worker = new Worker(`${BUILD}/test/ipsec/load.js`, { workerData: data });
  }

  /** Resolves when the first datagram has arrived. */
  async begun(): Promise<void> {
    await once(this.#worker, "message");
  }

  async end(): Promise<LoadResult> {
    Atomics.store(this.#stop, 0, 1);
    const [result] = (await once(this.#worker, "message")) as [LoadResult];
    return result;
  }
}

if (!isMainThread && parentPort) {
  const { from, to, stop, pauseMs } = workerData as LoadData;
  using source = openNamespace(from.namespace);
  using target = openNamespace(to.namespace);
  const sender = openUdp(source, from.address, SOURCE_PORT);
  const receiver = openUdp(target, to.address, PORT);
  const address = encodeSocketAddress(ipToBytes(to.address), PORT);
  const payload = Buffer.alloc(200, "x");
  const buffer = Buffer.alloc(256);
  let sent = 0;
  let lost = 0;
  while (Atomics.load(stop, 0) === 0) {
    for (let count = 0; count < WINDOW; count++) sendto(sender, payload, payload.length, 0, address);
    let arrived = 0;
    while (arrived < WINDOW && pollInput(receiver, LATE_MS)) {
      while (recv(receiver, buffer, MSG_DONTWAIT) !== undefined) arrived++;
    }
    if (sent === 0) parentPort.postMessage("begun");
    sent += WINDOW;
    lost += WINDOW - arrived;
    if (pauseMs > 0) Atomics.wait(stop, 0, 0, pauseMs);
  }
  close(sender);
  close(receiver);
  parentPort.postMessage({ sent, lost } satisfies LoadResult);
}
