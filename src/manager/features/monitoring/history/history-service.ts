/** Serves tswarm.v1.History. */

import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import type {
  HistoryEventsRequest,
  HistoryEventsResponse,
  ListRevisionsRequest,
  ListRevisionsResponse,
  RollBackRequest,
  RollBackResponse,
} from "../../../../api/generated/tswarm/v1/history.js";
import { asWritten } from "../../../../model/images/service-images.js";
import { changeWithoutCommand } from "../../../../model/secrets/hidden-arguments.js";
import { type ResponseStream, serverStream } from "../../../../rpc/server-call.js";
import { notFound, unavailable } from "../../../../rpc/status-error.js";
import { type ControlContext, control, findService } from "../../../control/context.js";
import { rollBackToSpec } from "../../../control/roll-back-to.js";
import { streamEvents } from "./event-stream.js";
import { revisionsOf } from "./revision-records.js";

export class HistoryHandlers {
  /** The methods that every manager answers from its own store. */
  readonly reads: UntypedServiceImplementation;
  readonly #streams = new Set<ResponseStream<HistoryEventsResponse>>();

  constructor(context: ControlContext) {
    const events = (request: HistoryEventsRequest, stream: ResponseStream<HistoryEventsResponse>) => {
      this.#streams.add(stream);
      stream.onClose(() => this.#streams.delete(stream));
      streamEvents(context.store, request, stream);
    };
    this.reads = {
      events: serverStream(events, context.log),
      listRevisions: control(context, (request: ListRevisionsRequest) => listRevisions(context, request)),
    };
  }

  /** Ends all streams. */
  stop(): void {
    for (const stream of this.#streams) stream.end(unavailable("the manager is stopping"));
  }
}

/** Shows specifications as the Control API does: with the tags that the client wrote, and without credentials, which no revision has. */
function listRevisions({ store }: ControlContext, { serviceId }: ListRevisionsRequest): ListRevisionsResponse {
  const kept = store.view((read) => revisionsOf(read, findService(read, serviceId)));
  return {
    revisions: kept.map(({ revision }) => ({
      ...revision,
      spec: revision.spec && asWritten(revision.spec),
      changes: revision.changes.map(changeWithoutCommand),
    })),
  };
}

export async function rollBack(context: ControlContext, request: RollBackRequest): Promise<RollBackResponse> {
  const { revision, specVersion } = context.store.view((read) => {
    const service = findService(read, request.serviceId);
    const kept = revisionsOf(read, service);
    const found = kept.find((one) => one.revision.number === request.revision);
    if (found) return found;
    const numbers = rangesText(kept.map((one) => one.revision.number));
    throw notFound(
      `service ${service.spec?.annotations?.name} has no revision ${request.revision}; its history has ${numbers}`,
    );
  });
  await rollBackToSpec(context, request, { number: revision.number, spec: revision.spec!, specVersion });
  return {};
}

/** Returns "1, 4 to 9". @param numbers in ascending order */
function rangesText(numbers: readonly number[]): string {
  const firsts = numbers.filter((number) => !numbers.includes(number - 1));
  const lasts = numbers.filter((number) => !numbers.includes(number + 1));
  return firsts.map((first, at) => (first === lasts[at] ? first : `${first} to ${lasts[at]}`)).join(", ");
}
