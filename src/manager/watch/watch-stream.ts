/**
 * A watch stream is one Watch call. Changes that the client does not read at once are not queued for it: the stream remembers its position, and
 * continues from there in the store's history when the client is ready. A client that falls behind the history is disconnected.
 */

import { status } from "@grpc/grpc-js";
import type { Cluster, Secret, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type {
  Object as WatchedObject,
  WatchMessage,
  WatchRequest,
} from "../../api/generated/docker/swarmkit/v1/watch.js";
import type { ResponseStream } from "../../rpc/server-call.js";
import { failedPrecondition, invalidArgument, StatusError } from "../../rpc/status-error.js";
import type { StoreEvent } from "../../store/change.js";
import { HistoryError } from "../../store/errors.js";
import type { Store } from "../../store/store.js";
import type { StoredObject } from "../../store/tables.js";
import { withoutData } from "../control/secrets.js";
import { redactService, redactTask } from "../task-rules/registry-credentials.js";
import { ACTION_BITS, compileWatchEntry, type WatchMatcher } from "./filters.js";

/** Every event is tested against the entries one by one, so their number is limited, far above the few that clients use. */
const MAX_ENTRIES = 1000;

/** What a feature keeps from watchers. */
export interface WatchRules {
  /** The beginning of the kinds of the records that only managers read. */
  readonly hiddenKinds?: string;
  shownCluster?(cluster: Cluster): Cluster;
}

export interface WatchFeatures {
  readonly all: readonly WatchRules[];
}

export class WatchStream {
  readonly #rules: readonly WatchRules[];
  readonly #store: Store;
  readonly #stream: ResponseStream<WatchMessage>;
  readonly #matchers: readonly WatchMatcher[];
  readonly #withOld: boolean;
  /** The client has received everything up to this version. */
  #version: number;
  #isBehind = false;
  readonly #hidesSecrets: boolean;

  /**
   * Validates a watch request, and the version from which it resumes.
   * @throws StatusError INVALID_ARGUMENT, OUT_OF_RANGE (compacted), FAILED_PRECONDITION (a future version)
   */
  constructor(
    store: Store,
    stream: ResponseStream<WatchMessage>,
    request: WatchRequest,
    hidesSecrets: boolean,
    features: WatchFeatures,
  ) {
    this.#rules = features.all;
    const { entries, resumeFrom, includeOldObject } = request;
    if (entries.length === 0) throw invalidArgument("the watch has no entries");
    if (entries.length > MAX_ENTRIES) throw invalidArgument(`the watch has more than ${MAX_ENTRIES} entries`);
    this.#store = store;
    this.#stream = stream;
    this.#matchers = entries.map(compileWatchEntry);
    this.#hidesSecrets = hidesSecrets;
    this.#withOld = includeOldObject;
    this.#version = resumeFrom?.index ?? store.version;
    asStatus(() => store.commitsAfter(this.#version));
  }

  /** Starts the watch; the first message is empty. */
  start(): void {
    this.#stream.send({ events: [], version: undefined });
    const selectors = this.#matchers.map(({ selector }) => selector);
    const end = this.#store.watch(selectors, (events, version) => this.#handleEvents(events, version));
    this.#stream.onClose(end);
    this.#stream.onDrain(() => this.#catchUp());
    this.#catchUp();
  }

  #handleEvents(events: readonly StoreEvent[], version: number): void {
    if (!this.#isBehind) this.#send(events, version);
    else if (this.#store.oldestVersion > this.#version) this.#cutOff();
  }

  #catchUp(): void {
    this.#isBehind = false;
    try {
      for (const { events, version } of this.#store.commitsAfter(this.#version)) {
        if (this.#isBehind || !this.#stream.open) return;
        this.#send(events, version);
      }
      if (!this.#isBehind) this.#version = this.#store.version;
    } catch (error) {
      if (!(error instanceof HistoryError)) throw error;
      this.#cutOff();
    }
  }

  #send(events: readonly StoreEvent[], version: number): void {
    const wanted = events.filter(
      (event) => !isInternal(event, this.#rules) && this.#matchers.some(({ wants }) => wants(event)),
    );
    this.#version = version;
    if (wanted.length === 0) return;
    this.#stream.send({ events: wanted.map((event) => this.#message(event)), version: { index: version } });
    this.#isBehind = this.#stream.blocked;
  }

  #message({ kind, action, object, previous }: StoreEvent): WatchMessage["events"][number] {
    const old = this.#withOld && action === "update" ? previous : undefined;
    return {
      action: ACTION_BITS[action],
      object: this.#wrapped(kind, object),
      oldObject: old && this.#wrapped(kind, old),
    };
  }

  #wrapped(kind: StoreEvent["kind"], object: StoredObject): WatchedObject {
    if (kind === "cluster")
      return wrapped(
        kind,
        this.#rules.reduce((shown, rules) => rules.shownCluster?.(shown) ?? shown, object as Cluster),
      );
    const isHidden = this.#hidesSecrets && kind === "secret";
    return wrapped(kind, isHidden ? withoutData(object as Secret) : object);
  }

  #cutOff(): void {
    const text = `the watcher is too slow: changes after version ${this.#version} are no longer kept; list the objects again, and start a new watch`;
    this.#stream.end(new StatusError(status.RESOURCE_EXHAUSTED, text));
  }
}

/**
 * The history's records come with almost every change, and hold specifications as they are stored. Those of certificates hold keys. Clients read both
 * through services of their own.
 */
function isInternal(event: StoreEvent, rules: readonly WatchRules[]): boolean {
  return (
    event.kind === "resource" && rules.some(({ hiddenKinds: kinds }) => kinds && event.object.kind.startsWith(kinds))
  );
}

function wrapped(kind: StoreEvent["kind"], object: StoredObject): WatchedObject {
  const value =
    kind === "service" ? redactService(object as Service) : kind === "task" ? redactTask(object as Task) : object;
  return { Object: { $case: kind, value } as WatchedObject["Object"] };
}

function asStatus(check: () => void): void {
  try {
    check();
  } catch (error) {
    if (!(error instanceof HistoryError)) throw error;
    if (error.code === "compacted") throw new StatusError(status.OUT_OF_RANGE, error.message);
    throw failedPrecondition(error.message);
  }
}
