/** Pipes a caller's gRPC call to the stream that a node has opened for it, with backpressure in both directions. */
import { type ServerDuplexStream, status } from "@grpc/grpc-js";
import type { CallAnswer, CallInput } from "../../api/generated/tswarm/v1/access.js";
import { noteStreamed } from "../../rpc/heap-headroom.js";
import { resourceExhausted, StatusError, unavailable } from "../../rpc/status-error.js";
import type { IncomingCall } from "./incoming-call.js";

export type NodeStream = ServerDuplexStream<CallAnswer, CallInput>;

/** The largest response message, which is gRPC's default receive limit. It bounds the memory of messages that wait to be forwarded. */
const MAX_MESSAGE_BYTES = 4 * 1024 * 1024;

export class PipedCall {
  readonly #caller: IncomingCall;
  readonly #node: NodeStream;
  readonly #nodeName: string;
  #isOver = false;

  constructor(caller: IncomingCall, node: NodeStream, nodeName: string) {
    this.#caller = caller;
    this.#node = node;
    this.#nodeName = nodeName;
  }

  /**
   * Starts forwarding in both directions.
   * @param first the message that the caller has sent already
   */
  start(first: Buffer): void {
    const caller = this.#caller;
    const node = this.#node;
    const send = (part: CallInput["part"]) => this.#isOver || node.write({ part });
    node.on("drain", () => caller.resume());
    caller.onDrain(() => node.resume());
    caller.onGone(() => this.end(new StatusError(status.CANCELLED, "request cancelled by the client")));
    const lost = () => this.end(unavailable(`node ${this.#nodeName} disconnected during the request`));
    node.on("cancelled", lost);
    node.on("error", lost);
    node.on("end", lost);
    node.on("data", ({ part }: CallAnswer) => this.#received(part));
    send({ $case: "message", value: first });
    caller.passOn({
      take: (message) => {
        noteStreamed(message.length);
        return send({ $case: "message", value: message });
      },
      end: () => void send({ $case: "end", value: {} }),
    });
    node.resume();
  }

  /** Ends both sides of the call. */
  end(error?: StatusError): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#caller.end(error);
    if (error) this.#node.emit("error", { code: error.code, details: error.message });
    else this.#node.end();
  }

  #received(part: CallAnswer["part"]): void {
    if (this.#isOver) return;
    if (part?.$case === "message") {
      noteStreamed(part.value.length);
      if (part.value.length > MAX_MESSAGE_BYTES) {
        this.end(
          resourceExhausted(
            `the request failed, because node ${this.#nodeName} sent a message larger than the limit of ${MAX_MESSAGE_BYTES} bytes`,
          ),
        );
      } else if (!this.#caller.send(part.value)) this.#node.pause();
    } else if (part?.$case === "status") {
      const { code, text, refusal } = part.value;
      this.end(code === status.OK ? undefined : new StatusError(code, text, refusal as StatusError["refusal"]));
    }
  }
}
