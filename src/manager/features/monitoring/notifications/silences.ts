/** Silences: the leader stores them, and removes each when its time is over. */
import {
  type AddSilenceRequest,
  Silence,
  SilenceScope,
  SilencesService,
} from "../../../../api/generated/tswarm/v1/silences.js";
import { durationMs, timestampMs, timestampOf, utcText } from "../../../../api/time.js";
import { oneLine } from "../../../../log/one-line.js";
import { authorText } from "../../../../model/history/author.js";
import { SILENCED_OBJECTS, scopeText } from "../../../../model/notifications/silence-scope.js";
import { invalidArgument, notFound, resourceExhausted } from "../../../../rpc/status-error.js";
import { newObjectId } from "../../../../store/object-id.js";
import type { Store } from "../../../../store/store.js";
import { unaryService } from "../../../calls/unary-service.js";
import { checkManagers } from "../../../docker-guards/docker-managers.js";
import type { Feature, FeatureContext } from "../../../feature.js";
import { ControlLoop, type Reconciler } from "../../../loop/control-loop.js";
import { addExtension, Records } from "../../../resource-records.js";

const SILENCES = new Records<Silence>("tswarm.silence", "tswarm.v1.Silence", Silence, ({ id }) => id);
const MAX_SILENCES = 100;
const MAX_DAYS = 30;
const MAX_REASON_LENGTH = 200;
const MAX_NAME_LENGTH = 500;
const ID_LENGTH = 12;

export const SILENCING: Feature = {
  leader: ({ store, log }) => new ControlLoop(store, store.clock, [expiry(store)], log),
  rpcs: [
    {
      definition: SilencesService,
      callers: "users",
      reads: ["listSilences"],
      purpose: "silencing problems",
      onLeader: (_, context) => silencesService(context),
    },
  ],
  events({ action, object, author }) {
    if (object.kind !== SILENCES.kind) return undefined;
    const silence = SILENCES.of(object);
    const name = scopeText(silence);
    const message =
      action === "remove"
        ? `the silence of ${name} ${author ? "was ended" : "is over"}`
        : `${name} silenced until ${utcText(timestampMs(silence.until))}: ${silence.reason}`;
    return { type: "silence", id: silence.id, action, attributes: { name }, message };
  },
};

function silencesService(context: FeatureContext) {
  const { store, random, nodeId } = context;
  return unaryService(SilencesService, context, {
    listSilences: () => ({ silences: store.view((read) => [...SILENCES.all(read)]) }),
    addSilence: (request, cause) =>
      store.update((tx) => {
        const { scope, reason, spanMs } = checked(request);
        checkManagers(tx, nodeId, "a silence");
        const others = SILENCES.all(tx);
        const same = others.find(
          (one) => JSON.stringify(SilenceScope.fromPartial(one.scope!)) === JSON.stringify(scope),
        );
        if (!same && others.length >= MAX_SILENCES) {
          throw resourceExhausted(
            `a cluster can have at most ${MAX_SILENCES} silences; remove a silence with "tsctl silence rm"`,
          );
        }
        const id = same?.id ?? newObjectId(random).slice(0, ID_LENGTH);
        const until = timestampOf(store.clock.now() + spanMs);
        const silence = { id, scope, reason, until, author: authorText(cause?.author) };
        addExtension(tx, SILENCES.kind);
        SILENCES.put(tx, silence);
        return silence;
      }, cause),
    removeSilence: ({ id }, cause) =>
      store.update((tx) => {
        const silence = SILENCES.get(tx, id);
        if (!silence) throw notFound(`no such silence: ${oneLine(id, MAX_NAME_LENGTH)}`);
        SILENCES.remove(tx, id);
        return silence;
      }, cause),
  });
}

/** @throws StatusError (INVALID_ARGUMENT) */
function checked({ reason, duration, ...request }: AddSilenceRequest) {
  const scope = SilenceScope.fromPartial(request.scope ?? {});
  const { objectKind, objectName, nodeId, problem } = scope;
  const isObject = SILENCED_OBJECTS.some((kind) => kind === objectKind) && objectName !== "";
  if (objectKind === "" ? problem === "" : !isObject || (objectKind === "node") !== (nodeId !== "")) {
    throw invalidArgument("a silence must name the problem, node, stack or service whose notifications it stops");
  }
  if ([objectName, nodeId, problem].some((name) => oneLine(name, MAX_NAME_LENGTH) !== name)) {
    throw invalidArgument(`a name in a silence must be one line of at most ${MAX_NAME_LENGTH} characters`);
  }
  if (reason.trim() === "" || oneLine(reason, MAX_REASON_LENGTH) !== reason) {
    throw invalidArgument(`the reason for the silence must be one line of 1 to ${MAX_REASON_LENGTH} characters`);
  }
  const spanMs = durationMs(duration, 0);
  if (spanMs < 1000 || spanMs > MAX_DAYS * 86_400_000) {
    throw invalidArgument(`a silence must last between 1 second and ${MAX_DAYS} days`);
  }
  return { scope, reason, spanMs };
}

function expiry(store: Store): Reconciler {
  return {
    name: "silences",
    selectors: [SILENCES.selector],
    begin() {},
    noticed: () => true,
    async reconcile() {
      const ends = store.view((read) => SILENCES.all(read)).map(({ until }) => timestampMs(until));
      if (ends.length === 0) return undefined;
      const nowMs = store.clock.now();
      if (Math.min(...ends) > nowMs) return Math.min(...ends);
      await store.update((tx) => {
        for (const { id, until } of SILENCES.all(tx)) if (timestampMs(until) <= nowMs) SILENCES.remove(tx, id);
      });
      return nowMs;
    },
  };
}
