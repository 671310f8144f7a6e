/** Wraps services so that calls which change something wait for a leader, and until this manager has applied the change. */
import type { Metadata, MethodDefinition, UntypedServiceImplementation } from "@grpc/grpc-js";
import { wasUnsent } from "../../rpc/proxy/forwarded-call.js";
import type { RawService } from "../../rpc/proxy/raw-service.js";

type Answer = (error: object | null, response?: unknown, trailer?: Metadata) => void;
type Handler = (call: unknown, answer?: Answer) => void;

/** The waits that let a forwarded call survive a leader change, and let its client read its own write. */
export interface LeaderRetryHooks {
  /** Returns undefined when there is nothing to wait for; otherwise resolves when there is a leader, or when the time is up. */
  leader(): Promise<void> | undefined;
  /** Resolves when leadership has changed, or when the time is up; after that it returns undefined until leadership has changed. */
  anotherLeader(): Promise<void> | undefined;
  /** Returns undefined when the store already contains what the answer reports; otherwise resolves when it does, or when the time is up. */
  seen(trailer: Metadata): Promise<void> | undefined;
}

/** Wraps the methods with one request and one response; others stay as they are. */
export function withLeaderRetry({ definition, implementation }: RawService, waits: LeaderRetryHooks): RawService {
  const methods = definition as Record<string, MethodDefinition<unknown, unknown>>;
  return {
    definition,
    implementation: Object.fromEntries(
      Object.entries(implementation).map(([name, handler]) => {
        const { requestStream, responseStream } = methods[name]!;
        return [name, requestStream || responseStream ? handler : unaryWith(handler as Handler, waits)];
      }),
    ) as UntypedServiceImplementation,
  };
}

function unaryWith(handler: Handler, { leader, anotherLeader, seen }: LeaderRetryHooks): Handler {
  return (call, answer) => {
    const attempt = () => {
      const waiting = leader();
      if (!waiting) handler(call, onResponse);
      else waiting.finally(() => handler(call, onResponse));
    };
    const onResponse: Answer = (error, response, trailer) => {
      // A leader that has just failed still counts as the leader until the others notice.
      const change = wasUnsent(error) ? anotherLeader() : undefined;
      if (change) {
        change.finally(attempt);
        return;
      }
      const waiting = error === null && trailer ? seen(trailer) : undefined;
      if (!waiting) answer?.(error, response, trailer);
      else waiting.finally(() => answer?.(error, response, trailer));
    };
    attempt();
  };
}
