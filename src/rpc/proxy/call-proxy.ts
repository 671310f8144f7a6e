/** Forwards calls to another manager as they came, in bytes, whatever the method. */
import { type Client, type Metadata, type ServerDuplexStream, status, type UntypedHandleCall } from "@grpc/grpc-js";
import { stackOf } from "../../log/stack-trace.js";
import { type CallContext, contextOf, type DefectLog } from "../server-call.js";
import { StatusError } from "../status-error.js";
import { ForwardedCall } from "./forwarded-call.js";
import { type ForwardedCaller, forwardedMetadata } from "./forwarded-metadata.js";
import type { Method } from "./raw-service.js";

/** The manager that a call is forwarded to. */
export interface ProxyTarget {
  /** The client for the manager. Its certificate says which node forwards. */
  readonly client: Client;
}

export interface ProxyOptions {
  /** Returns the target of a call; undefined when no manager can take it. */
  readonly target: (path: string) => ProxyTarget | undefined;
  /** Returns the message that callers get (UNAVAILABLE) while there is no target. */
  readonly noTarget: () => string;
  /**
   * Returns whose call it is: the subject of the caller's certificate, undefined when it showed none, "self" when the call is to count as
   * this node's own.
   * @throws StatusError when the caller is not permitted
   */
  readonly caller: (context: CallContext) => ForwardedCaller | "self" | undefined;
  /** Returns the person for whom this node makes a call that counts as its own. */
  readonly author?: (context: CallContext) => string;
  readonly log: DefectLog;
}

export class CallProxy {
  readonly #options: ProxyOptions;
  readonly #calls = new Set<ForwardedCall>();

  constructor(options: ProxyOptions) {
    this.#options = options;
  }

  /** The number of calls in progress. */
  get active(): number {
    return this.#calls.size;
  }

  /** Creates the handler that forwards one method. @returns a handler for a method that is registered by `rawDefinition` */
  handler(method: Method): UntypedHandleCall {
    // The four kinds of handlers differ in whether there is a callback; without one the response is a stream.
    return ((call: ServerDuplexStream<Buffer, Buffer>, answer?: (...result: unknown[]) => void) =>
      this.#forward(method, call, answer)) as UntypedHandleCall;
  }

  /** Ends all forwarded streams with UNAVAILABLE. Unary calls are left to be answered by the manager that has them. */
  reset(reason = "the leader has changed"): void {
    for (const call of [...this.#calls]) {
      if (call.isStream) call.abandon({ code: status.UNAVAILABLE, details: reason });
    }
  }

  #forward(method: Method, call: ServerDuplexStream<Buffer, Buffer>, answer?: (...result: unknown[]) => void): void {
    const { target, noTarget, caller, author, log } = this.#options;
    const refuse = (code: status, details: string) => {
      if (answer) answer({ code, details });
      else call.emit("error", { code, details });
    };
    let metadata: Metadata;
    let to: ProxyTarget | undefined;
    try {
      const context = contextOf(call);
      const originalCaller = caller(context);
      to = target(method.path);
      if (!to) {
        refuse(status.UNAVAILABLE, noTarget());
        return;
      }
      metadata = forwardedMetadata(context, originalCaller, author?.(context));
    } catch (error) {
      if (error instanceof StatusError) {
        refuse(error.code, error.message);
        return;
      }
      log(`${method.path}: ${stackOf(error)}`, "warning");
      refuse(status.INTERNAL, `internal error: ${(error as Error).message}`);
      return;
    }
    const upstream = to.client.makeBidiStreamRequest<Buffer, Buffer>(method.path, same, same, metadata, {
      deadline: call.getDeadline(),
    });
    const forwarded = new ForwardedCall(method, call, upstream, answer, () => this.#calls.delete(forwarded));
    this.#calls.add(forwarded);
    forwarded.start();
  }
}

const same = (bytes: Buffer): Buffer => bytes;
