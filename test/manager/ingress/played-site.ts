/**
 * Plays a routed service in virtual time. Its programs, its visitors and the rotation are simulated. The verdicts and
 * intervals of checks, the leader's counts of requests, the diagnosis and the plan of notifications are real.
 */
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { BackupOverview } from "../../../src/api/generated/tswarm/v1/backups.js";
import { IngressStatus } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { CheckOutcome } from "../../../src/api/generated/tswarm/v1/route_checks.js";
import { timestampOf } from "../../../src/api/time.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import type { WordedProblem } from "../../../src/diagnosis/problem.js";
import { ProxyFeed } from "../../../src/manager/features/ingress/proxy-feed.js";
import { observe } from "../../../src/manager/features/monitoring/notifications/conditions.js";
import { type AlertState, planAlerts } from "../../../src/manager/features/monitoring/notifications/plan.js";
import { inheritedResult } from "../../../src/model/ingress/check-history.js";
import { CHECK_TIMEOUT_MS, fails, isMajority, passes } from "../../../src/model/ingress/check-results.js";
import {
  type CheckAnswer,
  type CheckState,
  checkIntervalMs,
  judgeAnswer,
} from "../../../src/model/ingress/check-verdict.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { NO_PINS } from "../../../src/operations/volumes/pins.js";
import { task } from "../../diagnosis/sample-cluster.js";
import { CHECK, checked, H1, routed } from "../../diagnosis/sample-ingress.js";
import { PlayedProxy, type Request } from "./played-proxy.js";
import { EDGE, enabled, proxyWorld, putSettings } from "./proxy-world.js";

/** What a check gets from each front page, and what a visitor does. */
const PAGES = {
  well: [{ status: 200 }, [200, "/"]],
  error: [{ status: 500 }, [500, "/"]],
  unavailable: [{ status: 503 }, [503, "/"]],
  rejecting: [{ status: 400 }, [400, "/"]],
  "broken login": [{ status: 500, isRedirected: true }, [302, "/"], [500, "/login"]],
  looping: [{ failure: CheckOutcome.CHECK_REDIRECT_LOOP }, [302, "/"]],
  hung: [{ failure: CheckOutcome.CHECK_TIMED_OUT }, ["5000ms", "/"]],
} satisfies Record<string, [Partial<CheckAnswer>, ...Request[]]>;
export type Page = keyof typeof PAGES;
export const BROKEN_PAGES = Object.keys(PAGES).filter((page) => page !== "well") as readonly Page[];

export const SOUND = { judgeAnswer, findProblems, observe };
export const STEP_S = 5;
const HISTORY = 5;

interface Replica {
  readonly id: string;
  readonly runsAtMs: number;
  page: Page;
  check: CheckState;
  dueMs: number;
  /** The answer of the check that is under way. */
  answer: CheckAnswer | undefined;
}

type World = Awaited<ReturnType<typeof proxyWorld>>;

export class PlayedSite {
  readonly replicas: Replica[] = [];
  /** The seconds between two visitors, and between a monitor's requests for /health; 0 for none. */
  visitorsEvery = 0;
  monitorEvery = 0;
  problems: readonly WordedProblem[] = [];
  sent: AlertState = { alerts: [], changes: new Map() };
  readonly #proxy = new PlayedProxy();
  readonly #feed: ProxyFeed;
  #seconds = 0;
  #visits = 0;
  #hasNews = true;

  private constructor(
    private readonly world: World,
    private readonly code: typeof SOUND,
  ) {
    this.#feed = new ProxyFeed(world.store);
    this.#feed.start({ served: () => new Map(), challenges: () => [], onChange: () => {} });
    this.#feed.linked("n1", { blocked: false, send: () => {} });
    this.#proxy.counter.follow(this.#feed.table().routes);
  }

  /** Starts a replica for each page, and lets them run for a minute. */
  static async start(pages: readonly Page[], code = SOUND): Promise<PlayedSite> {
    const world = await proxyWorld();
    await world.store.update((tx) => {
      putSettings(tx, enabled({ constraints: [EDGE] }));
      tx.create("service", routed("web", { certificate: "none" }, pages.length));
    });
    const site = new PlayedSite(world, code);
    for (const [at, page] of pages.entries()) await site.replace(at, page);
    await site.play(60);
    return site;
  }

  stop(): void {
    this.#feed.stop();
  }

  /** Stops a replica's task. The next one runs after a while. */
  async replace(at: number, page: Page, afterSeconds = 1): Promise<void> {
    const { store, clock } = this.world;
    const old = this.replicas[at];
    if (old)
      await this.#change(old, (one) => ({ ...this.#in(TaskState.SHUTDOWN, one), desiredState: TaskState.SHUTDOWN }));
    await store.update((tx) => {
      const next = this.#in(TaskState.STARTING, task(tx.all("service")[0]!, { slot: at + 1 }));
      const result = inheritedResult(CHECK, next, tx.all("task"));
      tx.create("task", checked(next, result));
      for (const { id } of tx
        .all("task")
        .filter(({ slot }) => slot === next.slot)
        .slice(0, -HISTORY))
        tx.remove("task", id);
      const dueMs = clock.now() + afterSeconds * 1000;
      this.replicas[at] = {
        id: next.id,
        runsAtMs: dueMs,
        page,
        check: { result, failures: 0 },
        dueMs,
        answer: undefined,
      };
    });
  }

  /** @returns the messages of that time */
  async play(seconds: number): Promise<readonly string[]> {
    const messages: string[] = [];
    for (let left = seconds; left > 0; left--) {
      this.world.clock.advance(1000);
      this.#seconds++;
      for (const replica of this.replicas) await this.#check(replica);
      this.#visit();
      if (this.#seconds % STEP_S === 0) messages.push(...this.#diagnose());
    }
    return messages;
  }

  async #check(replica: Replica): Promise<void> {
    const nowMs = this.world.clock.now();
    if (nowMs === replica.runsAtMs) await this.#change(replica, (one) => this.#in(TaskState.RUNNING, one));
    if (nowMs < replica.dueMs) return;
    const { answer, check, page } = replica;
    if (!answer) {
      replica.answer = { status: 0, isRedirected: false, ...PAGES[page][0] };
      replica.dueMs = nowMs + (page === "hung" ? CHECK_TIMEOUT_MS : 0);
      return;
    }
    const next = this.code.judgeAnswer(check, answer);
    Object.assign(replica, {
      check: next,
      answer: undefined,
      dueMs: nowMs + checkIntervalMs(next, nowMs - replica.runsAtMs),
    });
    if (JSON.stringify(next.result) !== JSON.stringify(check.result))
      await this.#change(replica, (one) => checked(one, next.result));
  }

  #running(): readonly Replica[] {
    return this.replicas.filter(({ runsAtMs }) => runsAtMs <= this.world.clock.now());
  }

  #visit(): void {
    const serving = this.#running().filter(({ check }) => check.result.hasPassed);
    const passing = serving.filter(({ check }) => passes(check.result));
    const allStay = isMajority(serving.filter(({ check }) => fails(check.result)).length, serving.length);
    const rotation = passing.length === 0 ? this.#running() : allStay ? serving : passing;
    if (rotation.length === 0) return;
    const requests: Request[] = this.#seconds % this.monitorEvery === 0 ? [[200, "/health"]] : [];
    if (this.#seconds % this.visitorsEvery === 0) {
      const [, ...ofVisit] = PAGES[rotation[this.#visits++ % rotation.length]!.page];
      requests.push(...ofVisit);
    }
    for (const request of requests) this.#proxy.serve(request);
    this.#hasNews ||= requests.length > 0;
  }

  #diagnose(): readonly string[] {
    const { store, clock } = this.world;
    if (this.#hasNews) this.#feed.reported("n1", this.#proxy.report());
    this.#hasNews = false;
    const objects = store.view((read) => ({ services: read.all("service"), tasks: read.all("task") }));
    const backends = [{ ...this.#feed.requests(objects.services[0]!.id), activeTasks: this.#running().length }];
    const ingress = IngressStatus.fromPartial({
      settings: { isEnabled: true },
      routes: this.#feed.table().routes.map((route) => ({ route, backends })),
      proxies: [{ nodeId: H1.id, isCurrent: true }],
    });
    const snapshot = snapshotOf({
      ...objects,
      nodes: [H1],
      ingress,
      pins: NO_PINS,
      backups: BackupOverview.fromPartial({}),
    });
    const nowMs = clock.now();
    this.problems = this.code.findProblems(snapshot, nowMs);
    const plan = planAlerts(this.sent, this.code.observe(snapshot, this.problems, nowMs), nowMs, STEP_S * 1000);
    this.sent = plan;
    return [
      ...plan.begun.map(({ problem }) => `${problem.severity}: ${problem.cause}`),
      ...plan.ended.map(({ now }) => `Resolved: ${now}`),
    ];
  }

  #in(state: TaskState, one: Task): Task {
    return { ...one, status: { ...one.status!, state, timestamp: timestampOf(this.world.clock.now()) } };
  }

  async #change({ id }: Replica, edit: (task: Task) => Task): Promise<void> {
    await this.world.store.update((tx) => tx.update("task", edit(tx.get("task", id)!)));
  }
}
