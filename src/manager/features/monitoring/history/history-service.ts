/** Serves tswarm.v1.History. */

import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type {
  HistoryEventsRequest,
  HistoryEventsResponse,
  ListRevisionsRequest,
  ListRevisionsResponse,
  RollBackPlan,
  RollBackRequest,
  RollBackResponse,
} from "../../../../api/generated/tswarm/v1/history.js";
import { asWritten } from "../../../../model/images/service-images.js";
import { changeWithoutCommand } from "../../../../model/secrets/hidden-arguments.js";
import type { ManualRollback } from "../../../../model/updates/manual-rollback.js";
import { outcomeOf } from "../../../../model/updates/rollback-choices.js";
import { type ResponseStream, serverStream } from "../../../../rpc/server-call.js";
import { notFound, unavailable } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { type ControlContext, control, findService } from "../../../control/context.js";
import { type KeptRevision, rollBackToSpec } from "../../../control/roll-back-to.js";
import { plainRollback } from "../../../control/services.js";
import { basisOf, rollbackByHand } from "../../../task-rules/kept-restrictions.js";
import { withoutCredentials } from "../../../task-rules/registry-credentials.js";
import { streamEvents } from "./event-stream.js";
import { replacedInService } from "./replaced-since.js";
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
  const revision = context.store.view((read) => revisionToRestore(read, findService(read, request.serviceId), request));
  await rollBackToSpec(context, request, revision);
  return {};
}

/** @throws StatusError */
export function planRollBack(read: StoreReader, request: RollBackRequest): RollBackPlan {
  const { serviceId, revision, choices } = request;
  const service = findService(read, serviceId);
  const restricted = revision === 0 ? plainRollback(read, service, choices) : revisionToRestore(read, service, request);
  const { spec, replaced } = replacedInService(read, service, restricted.spec, choices);
  return { spec: asWritten(withoutCredentials(spec)), outcome: outcomeOf(restricted.notes, replaced, choices) };
}

/** @throws StatusError */
function revisionToRestore(
  read: StoreReader,
  service: Service,
  { revision: number, choices }: RollBackRequest,
): KeptRevision & ManualRollback {
  const kept = revisionsOf(read, service);
  const found = kept.find((one) => one.revision.number === number);
  if (!found) {
    const numbers = rangesText(kept.map((one) => one.revision.number));
    throw notFound(`service ${service.spec?.annotations?.name} has no revision ${number}; its history has ${numbers}`);
  }
  const { revision, specVersion } = found;
  return { number, specVersion, ...rollbackByHand(read, basisOf(service), revision.spec!, choices) };
}

/** Returns "1, 4 to 9". @param numbers in ascending order */
function rangesText(numbers: readonly number[]): string {
  const firsts = numbers.filter((number) => !numbers.includes(number - 1));
  const lasts = numbers.filter((number) => !numbers.includes(number + 1));
  return firsts.map((first, at) => (first === lasts[at] ? first : `${first} to ${lasts[at]}`)).join(", ");
}
