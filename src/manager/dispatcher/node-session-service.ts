/** The node session service is tswarm's stream for agents: it carries all messages of one session, in both directions. */

import {
  NodeOrder,
  type NodeReport,
  NodeSessionService,
  type SessionBegin,
  type TaskReports,
} from "../../api/generated/tswarm/v1/dispatcher.js";
import { durationOf } from "../../api/time.js";
import type { Log } from "../../log/log.js";
import { partialService } from "../../rpc/partial-service.js";
import { bidirectional, type RequestListener, type ResponseStream } from "../../rpc/server-call.js";
import { failedPrecondition, invalidArgument, resourceExhausted } from "../../rpc/status-error.js";
import { writing } from "../calls/write-error.js";
import type { AgentSession, AgentSink } from "./agent-session.js";
import type { Dispatcher } from "./dispatcher.js";
import { reportsOf } from "./status-collector.js";

export function nodeSessionService(dispatcher: Dispatcher, log: Log) {
  const hold = bidirectional((stream: ResponseStream<Buffer>) => new AgentStream(dispatcher, stream), log);
  return partialService(NodeSessionService, { hold }, log);
}

class AgentStream implements RequestListener<NodeReport>, AgentSink {
  readonly wrapping = "order";
  readonly #dispatcher: Dispatcher;
  readonly #stream: ResponseStream<Buffer>;
  #hasBegun = false;
  #agentSession: AgentSession | undefined;
  /** The period that the agent was told last. Answering each heartbeat would cost more than everything else about it. */
  #sentPeriodMs: number | undefined;
  /** True while reports are being written. */
  #isReporting = false;
  /** The answers that are sent once the agent reads again: at most one of each kind. */
  #pendingHeartbeat: Buffer | undefined;
  #pendingAck: Buffer | undefined;

  constructor(dispatcher: Dispatcher, stream: ResponseStream<Buffer>) {
    this.#dispatcher = dispatcher;
    this.#stream = stream;
    stream.onDrain(() => this.#drained());
  }

  get blocked(): boolean {
    return this.#stream.blocked;
  }

  send(message: Buffer): void {
    this.#stream.send(message);
  }

  received({ report }: NodeReport): void {
    if (report?.$case === "begin") {
      if (this.#hasBegun)
        throw invalidArgument(
          "a session was already started on this stream, and the node tried to start a second session; please report that as a bug in tswarm",
        );
      this.#hasBegun = true;
      this.#begin(report.value).catch((error: unknown) => this.#stream.end(error));
      return;
    }
    const agentSession = this.#agentSession;
    if (!agentSession) throw failedPrecondition("no session was started on this stream");
    if (report?.$case === "heartbeat") this.#beat(agentSession);
    else if (report?.$case === "tasks") this.#report(agentSession, report.value);
    else if (report?.$case === "assignments") agentSession.tellAssignments(this);
    // Any other report comes from a newer agent, and is ignored.
  }

  ended(): void {
    this.#stream.end();
  }

  async #begin({ description, instance }: SessionBegin): Promise<void> {
    const stream = this.#stream;
    const agentSession = await writing(() =>
      this.#dispatcher.begin(stream.context, description, () => stream.open, instance),
    );
    if (!agentSession) return;
    this.#agentSession = agentSession;
    agentSession.session.onEnd((error) => stream.end(error));
    stream.onClose(() => this.#dispatcher.end(agentSession));
    agentSession.tellSession(this);
  }

  #beat(agentSession: AgentSession): void {
    const periodMs = this.#dispatcher.beatRegularly(agentSession);
    if (periodMs === this.#sentPeriodMs) return;
    this.#sentPeriodMs = periodMs;
    const answer = encode({ $case: "heartbeat", value: { period: durationOf(periodMs) } });
    if (this.blocked) this.#pendingHeartbeat = answer;
    else this.send(answer);
  }

  #report(agentSession: AgentSession, { number, updates }: TaskReports): void {
    if (this.#isReporting || this.#pendingAck) throw resourceExhausted("the previous batch is still in progress");
    this.#isReporting = true;
    writing(() => this.#dispatcher.report(agentSession, reportsOf(updates))).then(
      (refused) => {
        this.#isReporting = false;
        const ack = encode({ $case: "taken", value: { number, refused } });
        if (this.blocked) this.#pendingAck = ack;
        else this.send(ack);
      },
      (error: unknown) => this.#stream.end(error),
    );
  }

  #drained(): void {
    for (const pending of [this.#pendingHeartbeat, this.#pendingAck]) if (pending) this.send(pending);
    this.#pendingHeartbeat = undefined;
    this.#pendingAck = undefined;
    if (this.#agentSession) this.#dispatcher.drained(this.#agentSession);
  }
}

function encode(order: NodeOrder["order"]): Buffer {
  return Buffer.from(NodeOrder.encode({ order }).finish());
}
