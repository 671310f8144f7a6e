/** A cluster of a real leader and fake hosts, in virtual time. */
import { NodeRole, TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { LocalManagerService, ManagerStatusResponse } from "../../src/api/generated/tswarm/v1/manager.js";
import { VolumeNeedsService } from "../../src/api/generated/tswarm/v1/volume_needs.js";
import { openConnection } from "../../src/client/open-connection.js";
import type { Log } from "../../src/log/log.js";
import { NODE_SERVICES } from "../../src/manager/access/node-calls.js";
import type { Features, LeaderContext } from "../../src/manager/feature.js";
import { routeTable } from "../../src/manager/features/ingress/route-table.js";
import { FEATURES } from "../../src/manager/features.js";
import { publishingOf, restrictionOf } from "../../src/model/ports/publish-label.js";
import { type Connection, RpcError } from "../../src/operations/connection.js";
import { unimplemented } from "../../src/rpc/status-error.js";
import type { StoreEvent } from "../../src/store/change.js";
import { CommittedState } from "../../src/store/committed-state.js";
import type { Store } from "../../src/store/store.js";
import { admit } from "../manager/admitted-nodes.js";
import { SeededRandom } from "../simulation/random.js";
import { type Client, passwordLine } from "./application.js";
import { runDocker } from "./docker-client.js";
import { Host } from "./host.js";
import { hostCalls } from "./host-calls.js";
import { inspectorOf } from "./inspector.js";
import { type Caller, Leader } from "./leader.js";
import { storyPrograms } from "./programs.js";
import type { Command, Inspector, Observer, Site } from "./site.js";
import { HOSTS } from "./story.js";
import { loadTsctl, WIRES } from "./tsctl-client.js";

export interface SiteOptions {
  readonly features?: Features;
}

/** Where a command is typed. */
interface Shell {
  readonly isRemote?: boolean;
  /** Runs before each call of the command, which waits for it. */
  readonly beforeCall?: (path: string) => Promise<void> | void;
}

interface Peer extends Caller, Pick<Shell, "beforeCall"> {
  readonly isSelfDeploying?: boolean;
  /** Whether it is on another machine than the manager. */
  readonly isRemote?: boolean;
  isKilled?: boolean;
}

const tsctl = await loadTsctl();
const NODE_METHODS = new Map(NODE_SERVICES.flatMap(Object.values).map((method) => [method.path, method]));
/** A leader that runs Docker does not know these. */
const DEPLOYMENT_CALLS = /^\/tswarm\.v1\.(Deployments|Releases)\//;
/** How long a change of leader waits for its writes. */
const WRITES_MS = 5000;

/** Tells whether a call may change something. A client that is killed between two others leaves the same behind. */
export function isStep(path: string): boolean {
  return !/\/(?:List|Get)\w*$/.test(path);
}

export class SimulatedSite implements Site {
  readonly stack = "shop";
  readonly port = 8080;
  readonly mountsOf = (): readonly string[] => [];
  readonly disturbances = new Map<string, number>();
  readonly connection: Connection;
  readonly hosts: readonly Host[];
  readonly inspector: Inspector;
  readonly state: CommittedState;
  /** Without this, a new leader waits for the hosts' rows in vain, and takes them for nodes that answer by earlier rules. */
  publishesRows = true;
  readonly #random: SeededRandom;
  readonly #nodes: LeaderContext["caller"];
  #leader: Leader | undefined;
  #terms = 0;
  #committed: () => void = () => {};
  #observer: Observer | undefined;
  #passwords: readonly (readonly [string, string])[] = [];

  constructor(
    seed: number,
    readonly directory: string,
    private readonly log: Log,
    private readonly options: SiteOptions,
  ) {
    WIRES.clear();
    this.state = new CommittedState(log);
    this.#random = new SeededRandom(seed, "site");
    const observer: Pick<Observer, "started" | "ended"> = {
      started: (process) => {
        this.#tryPort();
        this.#observer?.started(process);
      },
      ended: (process, wasStopped) => {
        this.#tryPort();
        this.#observer?.ended(process, wasStopped);
      },
    };
    const programs = storyPrograms(() => this.hosts.flatMap(({ running }) => running));
    this.hosts = HOSTS.map((name) => new Host(name, this.state, this.#random, observer, programs));
    this.inspector = inspectorOf(this.hosts, this.state, this.stack);
    this.#nodes = hostCalls(this.hosts, (mostMs) => this.#pause(mostMs));
    this.connection = this.connect({});
    this.state.hub.watch([{ kind: "task" }, { kind: "service" }, { kind: "secret" }], 0, (events) =>
      this.#changed(events),
    );
  }

  async elect(): Promise<void> {
    const nodeId = this.hosts[0]!.id;
    const leader = new Leader({
      state: this.state,
      term: ++this.#terms,
      nodeId,
      features: this.options.features ?? FEATURES,
      random: this.#random,
      nodes: this.#nodes,
      log: this.log,
      committed: () => this.#committed(),
    });
    await leader.work.start();
    const link = leader.work.registrar.open(nodeId, () => {});
    const checks = FEATURES.all.flatMap((one) => leader.work.partOf(one)?.routeChecks ?? [])[0]!;
    const followChecks = (): void => {
      for (const host of this.hosts) host.followChecks(checks);
    };
    // It takes the place of the links, which would send the requests to the nodes.
    checks.follow(followChecks);
    followChecks();
    for (const host of this.hosts) {
      await admit(leader.store, host.id, NodeRole.WORKER);
      await host.connect(link);
      if (this.publishesRows) leader.publishNoRows(host.id);
    }
    this.#leader = leader;
  }

  /** That of the present leader. */
  get store(): Store {
    return this.#leader!.store;
  }

  now(): number {
    return Date.now();
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => setTimeout(resolve, ms));
  }

  observe(observer: Observer, passwords: readonly string[]): void {
    this.#observer = observer;
    this.#passwords = passwords.map((password) => [password, passwordLine(password)]);
  }

  async look(): ReturnType<Site["look"]> {
    return { services: this.state.all("service"), tasks: this.state.all("task") };
  }

  run(client: Client, words: readonly string[], shell: Shell = {}): Command {
    const caller: Peer = { ...shell, isSelfDeploying: client === "self-deploying" };
    let output = "";
    const print = (text: string): void => {
      output += text;
    };
    const interrupts = new Set<() => void>();
    let kill = (): void => {};
    const status = new Promise<number | undefined>((resolve, reject) => {
      kill = () => {
        caller.isKilled = true;
        resolve(undefined);
      };
      const ended =
        client === "docker"
          ? runDocker(this.connect(caller), words, print)
          : tsctl(this.#listen(caller), words, print, interrupts);
      ended.then(resolve, reject);
    });
    const interrupt = (): void => {
      for (const handler of interrupts) handler();
    };
    return { status, output: () => output, kill, interrupt };
  }

  async pruneVolumes(): Promise<void> {
    for (const host of this.hosts) {
      const connection = this.connect({ nodeId: host.id });
      const all = [...host.volumes.keys()];
      try {
        const { reasons } = await connection.call(VolumeNeedsService.listNeeded, { names: all });
        const names = all.filter((name) => !(name in reasons) && !host.isMounted(name));
        for (const name of names) {
          host.volumes.delete(name);
          this.#observer!.volumeRemoved(name, host.name);
        }
        await connection.call(VolumeNeedsService.forgetCopies, { names });
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
      }
    }
  }

  async changeLeader(afterWrites: number): Promise<void> {
    await new Promise<void>((resolve) => {
      let left = afterWrites;
      const depose = (): void => {
        clearTimeout(timer);
        this.#committed = () => {};
        this.#leader!.stop();
        this.#leader = undefined;
        resolve();
      };
      const timer = setTimeout(depose, left === 0 ? 0 : WRITES_MS);
      this.#committed = () => --left === 0 && depose();
    });
    await this.#pause(3000);
    await this.elect();
  }

  #pause(mostMs: number): Promise<void> {
    return this.sleep(this.#random.between(1, mostMs));
  }

  connect(caller: Peer): Connection {
    return openConnection({ kind: "unix", path: this.#listen(caller) }, { timeoutMs: 30_000 });
  }

  /** @returns an address that exists only for this process */
  #listen(caller: Peer): string {
    const socket = caller.isRemote ? `manager.test:${WIRES.size}` : `${this.directory}/${WIRES.size}.sock`;
    WIRES.set(socket, (path, ...requests) => this.#answer(caller, path, requests));
    return socket;
  }

  async *#answer(caller: Peer, path: string, requests: readonly Buffer[]): AsyncGenerator<Buffer> {
    const request = requests[0]!;
    await caller.beforeCall?.(path);
    if (caller.isKilled) await new Promise(() => {});
    if (caller.isSelfDeploying && DEPLOYMENT_CALLS.test(path)) throw unimplemented("unknown service");
    await this.#pause(8);
    while (!this.#leader) await this.#pause(500);
    const method = NODE_METHODS.get(path);
    const [own] = this.hosts;
    if (own!.storage && path === LocalManagerService.status.path) {
      yield LocalManagerService.status.responseSerialize(ManagerStatusResponse.fromPartial({ nodeId: own!.id }));
    } else if (own!.storage && method?.requestStream) {
      const { nodeId } = method.requestDeserialize(request);
      yield await this.hosts.find(({ id }) => id === nodeId)!.storage!.answer(path, requests)!;
    } else if (method)
      yield method.responseSerialize(await this.#nodes.ask(method, method.requestDeserialize(request), 0));
    else yield* this.#leader.answer(path, request, caller);
  }

  #changed(events: readonly StoreEvent[]): void {
    for (const { kind, action, object } of events) {
      if (kind !== "task" || object.status!.state < TaskState.ASSIGNED) continue;
      const task = action === "remove" ? { ...object, desiredState: TaskState.REMOVE } : object;
      setTimeout(() => this.hosts.find(({ id }) => id === task.nodeId)?.assign(task), 5);
    }
    if (events.every(({ kind }) => kind === "task")) return;
    this.#tryPath();
    this.#tryPort();
  }

  /** Decides as the proxy does, by the longest path in the table that it is sent. */
  #tryPath(): void {
    const { routes, passwordFiles } = routeTable(this.state);
    const share = routes.findLast(({ path }) => "/admin".startsWith(path))?.shares[0];
    const { closedBecause, denies, basicAuth } = share?.rules ?? {};
    const isClosed = Boolean(closedBecause || denies);
    const users = passwordFiles.find(({ secretId }) => secretId === basicAuth?.secretId)?.text;
    this.#observer?.tried("path", !share ? "absent" : isClosed || basicAuth ? "refused" : "admitted");
    for (const [password, line] of this.#passwords)
      this.#observer?.tried(`password ${password}`, !users ? "absent" : users.includes(line) ? "admitted" : "refused");
  }

  #tryPort(): void {
    const restrictions = this.hosts
      .flatMap(({ running }) => running)
      .flatMap(
        (task) =>
          task.endpoint?.ports
            .filter(({ publishedPort }) => publishedPort === this.port)
            .map((port) => restrictionOf(publishingOf(task)).addressesOf(port)) ?? [],
      );
    if (restrictions.length > 0)
      this.#observer?.tried("port", restrictions.includes(undefined) ? "admitted" : "refused");
    else if (!this.state.all("service").some(({ spec }) => spec?.endpoint?.ports.length))
      this.#observer?.tried("port", "absent");
  }
}
