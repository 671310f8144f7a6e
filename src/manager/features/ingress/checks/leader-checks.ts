/** The leader's part of route checks, for one term: it says what the nodes ask their tasks, and records the results. */
import { isDeepStrictEqual } from "node:util";
import type { Endpoint } from "../../../../api/generated/tswarm/v1/link.js";
import type { CheckRequest } from "../../../../api/generated/tswarm/v1/route_checks.js";
import type { Log } from "../../../../log/log.js";
import type { Store } from "../../../../store/store.js";
import { Coalescer } from "../../../link/coalescer.js";
import type { CheckLinks } from "../../../link/link-service.js";
import type { StrictChecks } from "../../../orchestrator/task-hooks.js";
import type { RouteTable } from "../route-table.js";
import { ingressSettings } from "../settings.js";
import { checkRequests } from "./requests.js";
import { ResultRecorder } from "./result-recorder.js";

/** As long as the proxies' feed collects changes, so that both use one table. */
const REFRESH_DELAY_MS = 30;

type Requests = ReadonlyMap<string, readonly CheckRequest[]>;

export class LeaderChecks implements CheckLinks {
  readonly #store: Store;
  readonly #table: () => Pick<RouteTable, "routes">;
  readonly #strict: StrictChecks | undefined;
  readonly #recorder: ResultRecorder;
  readonly #refresh = new Coalescer(REFRESH_DELAY_MS, () => this.#announceChanges());
  #requests: Requests | undefined;
  #endWatch: (() => void) | undefined;
  #onChange: (serviceId: string) => void = () => {};

  constructor(
    store: Store,
    table: () => Pick<RouteTable, "routes">,
    strict: StrictChecks | undefined,
    log: Log = () => {},
  ) {
    this.#store = store;
    this.#table = table;
    this.#strict = strict;
    this.#recorder = new ResultRecorder(store, log);
  }

  start(): void {
    this.#endWatch = this.#store.watch([{ kind: "service" }, ...(this.#strict?.records ?? [])], (events) => {
      // A change of a service can only end its strictness.
      const isStrict = (id: string): boolean => this.#requests?.get(id)?.[0]?.isStrict === true;
      if (events.some(({ kind, object }) => kind !== "service" || isStrict(object.id))) this.#refresh.trigger();
    });
  }

  requestsOf(serviceId: string): readonly CheckRequest[] | undefined {
    this.#requests ??= this.#read();
    return this.#requests.get(serviceId);
  }

  follow(onChange: (serviceId: string) => void): void {
    this.#onChange = onChange;
  }

  published(nodeId: string, row: Endpoint): void {
    this.#recorder.published(nodeId, row);
  }

  routesChanged(): void {
    this.#refresh.trigger();
  }

  stop(): void {
    this.#endWatch?.();
    this.#refresh.stop();
    this.#recorder.stop();
  }

  #read(): Requests {
    return this.#store.view((read) =>
      checkRequests(
        read.all("service"),
        ingressSettings(read).isEnabled ? this.#table().routes : [],
        this.#strict?.servicesIn(read),
      ),
    );
  }

  #announceChanges(): void {
    const before: Requests = this.#requests ?? new Map();
    const now = this.#read();
    this.#requests = now;
    for (const id of new Set([...before.keys(), ...now.keys()]))
      if (!isDeepStrictEqual(before.get(id), now.get(id))) this.#onChange(id);
  }
}
