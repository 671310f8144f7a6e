/** Carries out the move that a host's record describes, from wherever it stands. */
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability, type NodeSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { listNodes, listServices, listTasks } from "../../operations/objects.js";
import { FatalError } from "../fatal-error.js";
import { areHoldsWanted, placeHolds, releaseHolds } from "../holds.js";
import { type Leftover, leftovers } from "../leftovers.js";
import { hostOrder } from "../order.js";
import { removePreviousSpecs } from "../previous-specs.js";
import { spreadTasks } from "../spread.js";
import { sideOf, takeSurvey } from "../survey.js";
import { daemonInfo, observeHost, type ThisHost } from "../this-host.js";
import { dockerManages } from "./docker-side.js";
import { renewDockerSnapshot } from "./docker-snapshot.js";
import { withFinalRole } from "./first-record.js";
import type { MigrationFolder, MigrationRecord } from "./move-folder.js";
import type { MoveStrategy } from "./move-strategy.js";
import { type Action, type ClusterFacts, enter, type HostFacts, isReachableManager, nextStep } from "./next-step.js";
import { Progress, type ProgressOptions, StepTimeoutError } from "./progress.js";
import { missingServices } from "./returning-services.js";
import type { MigrationStep } from "./steps.js";
import { runningTaskContainers, stopTaskContainers } from "./task-containers.js";
import { tswarmManages } from "./tswarm-side.js";

export interface HostMigratorOptions extends ProgressOptions {
  readonly record: MigrationRecord;
  readonly folder: MigrationFolder;
  readonly strategy: MoveStrategy;
  readonly daemon: Connection;
  readonly engine: ThisHost["engine"];
}

export interface MigrationOutcome {
  /** The services that have fewer tasks than before the move, each with the reason. */
  readonly missing: readonly string[];
  readonly warnings: readonly string[];
  /** What tswarm has added to services, when this host was the last to return to Docker. */
  readonly leftovers: readonly Leftover[];
}

/** How long a new leader may take to pin the volumes that it finds in use. */
const PIN_TIMEOUT_MS = 20_000;

export class HostMigrator {
  readonly #progress: Progress;
  readonly #warnings: string[] = [];
  #leftovers: readonly Leftover[] = [];

  constructor(private readonly options: HostMigratorOptions) {
    const { reporter, folder } = options;
    const begin = (step: MigrationStep) => {
      folder.saveRecord({ ...folder.record()!, step });
      reporter.begin(step);
    };
    this.#progress = new Progress({ ...options, reporter: { ...reporter, begin } });
  }

  /** @throws ClientError when a step fails or takes too long; the record stays, so that the move can be continued or reversed */
  async run(): Promise<MigrationOutcome> {
    const { record, folder, strategy } = this.options;
    if (!record.isOnlyHost && (await this.#host()).side !== record.goal) await this.#hold();
    await this.#until(() => this.#advance());
    // The next manager to join may be one that the operator promotes.
    const isDockersManager = record.wasManager && record.goal === "docker" && !record.isOnlyHost;
    if (isDockersManager || folder.record()!.snapshotInterval !== undefined)
      await this.#until(async () => void (await renewDockerSnapshot(await this.#connect(), folder)));
    const missing = await this.#waitForServices();
    if (record.availability === Availability.PAUSE) await this.#until(() => this.#pause());
    if (!record.isOnlyHost) {
      if (missing.length === 0 && record.availability === Availability.ACTIVE) await this.#spread();
      await this.#release();
    }
    this.#progress.end();
    await folder.finish();
    if (record.isOnlyHost && record.goal === "docker") folder.removeSwarm();
    return { missing, leftovers: this.#leftovers, warnings: [...this.#warnings, ...(await strategy.end())] };
  }

  #until(attempt: () => Promise<string | undefined>): Promise<void> {
    return this.#progress.until(attempt, () => this.options.strategy.reconnect());
  }

  /** Does the work of a step with a manager, again where it fails. */
  async #step(step: MigrationStep, work: (connection: Connection) => Promise<void>): Promise<void> {
    this.#progress.at(step);
    await this.#until(async () => void (await work(await this.#connect())));
  }

  async #hold(): Promise<void> {
    const { record, reporter } = this.options;
    // A host on neither side has been drained already.
    if ((await this.#host()).side === undefined) return;
    await this.#step("hold", async (connection) => {
      const survey = await takeSurvey(connection);
      if (!areHoldsWanted(survey, withFinalRole(this.#nodeIn(survey.nodes), record), record.goal)) return;
      for (const name of await placeHolds(connection, survey)) reporter.note(`${name} stays at its volume`);
    });
  }

  /** Takes the next step towards the other side. @returns what it waits for; undefined when the node has arrived */
  async #advance(): Promise<string | undefined> {
    const { record } = this.options;
    const host = await this.#host();
    const next = host.side ? nextStep(record, ...(await this.#facts(host))) : enter(record);
    if (!next) return undefined;
    this.#progress.at(next.step);
    if (next.action) await this.#perform(next.action, host);
    return next.waitsFor;
  }

  async #perform(action: Action, host: ThisHost): Promise<void> {
    const { strategy, record, engine, folder } = this.options;
    switch (action.kind) {
      case "update-node": {
        const connection = await strategy.connect(host);
        if (action.change.desiredRole === NodeRole.MANAGER) await renewDockerSnapshot(connection, folder);
        return updateNode(connection, action.node, action.change);
      }
      case "stop-containers":
        return stopTaskContainers(engine, record.nodeId);
      case "leave":
        return strategy.leave(host, record);
      case "enter":
        return strategy.enter(host, record);
    }
  }

  async #facts(host: ThisHost): Promise<[HostFacts, ClusterFacts]> {
    const { strategy, record, engine, daemon } = this.options;
    const connection = await strategy.connect(host);
    const isLeaving = host.side !== record.goal;
    const [nodes, tasks, containers] = await Promise.all([
      listNodes(connection),
      isLeaving ? listTasks(connection, { nodeIds: [record.nodeId] }) : [],
      isLeaving ? runningTaskContainers(engine, record.nodeId) : [],
    ]);
    if (connection.staleMs > 0 || !nodes.some(({ managerStatus }) => managerStatus?.leader))
      throw new ClientError("the managers have no leader");
    const own =
      host.side === "docker"
        ? { manages: dockerManages(host), isConnected: host.engineInfo.Swarm.LocalNodeState === "active" }
        : { manages: await tswarmManages(daemon, host.daemon!), isConnected: host.daemon!.knowsPeers === true };
    const node = this.#nodeIn(nodes);
    const standIn = nodes.find(({ id }) => id === record.standIn?.id);
    const replaying = await this.#replaying(isLeaving ? standIn : node);
    return [
      { ...own, side: host.side!, containers: containers.length },
      { node, standIn, replaying, tasks },
    ];
  }

  /** Only Docker's followers answer from their own store. */
  async #replaying(node: Node | undefined): Promise<ReadonlySet<string>> {
    const isFollower = node && isReachableManager(node) && !node.managerStatus?.leader && sideOf(node) === "docker";
    return new Set(isFollower && !(await this.options.strategy.hasApplied(node)) ? [node.id] : []);
  }

  async #waitForServices(): Promise<readonly string[]> {
    this.#progress.at("services");
    let missing: readonly string[] | undefined;
    try {
      await this.#until(async () => {
        const connection = await this.#connect();
        const serviceIds = Object.keys(this.options.record.running);
        const [services, tasks] = await Promise.all([listServices(connection), listTasks(connection, { serviceIds })]);
        missing = missingServices({ services, tasks }, this.options.record.running);
        return missing.length > 0 ? missing.join(", ") : undefined;
      });
    } catch (error) {
      // A service that stays away must not keep the move from ending: its cause may be another.
      if (!(error instanceof StepTimeoutError) || !missing) throw error;
    }
    return missing ?? [];
  }

  async #pause(): Promise<undefined> {
    const connection = await this.#connect();
    await updateNode(connection, this.#nodeIn(await listNodes(connection)), { availability: Availability.PAUSE });
  }

  #spread(): Promise<void> {
    const { record, signal, reporter } = this.options;
    return this.#step("spread", async (connection) => {
      this.#warnings.push(...(await spreadTasks(connection, record.nodeId, { signal, onProgress: reporter.note })));
    });
  }

  #release(): Promise<void> {
    const { record, reporter, now } = this.options;
    const endMs = now() + PIN_TIMEOUT_MS;
    this.#progress.at("release");
    return this.#until(async () => {
      const connection = await this.#connect();
      const survey = await takeSurvey(connection);
      this.#leftovers = leftovers(survey);
      if (hostOrder(survey, "docker").length === 0) await removePreviousSpecs(connection);
      if (areHoldsWanted(survey, this.#nodeIn(survey.nodes), record.goal)) return undefined;
      const { released, kept } = await releaseHolds(connection, survey);
      for (const name of released) reporter.note(`${name} no longer needs its constraint`);
      if (kept.length === 0) return undefined;
      if (now() < endMs) return `the volumes of ${kept.join(", ")} to be pinned`;
      this.#warnings.push(
        `the node.id constraint stays on ${kept.join(", ")}, because tswarm has not pinned the volumes to their node yet; until then, the constraint keeps the tasks with their data`,
      );
      return undefined;
    });
  }

  async #connect(): Promise<Connection> {
    return this.options.strategy.connect(await this.#host());
  }

  /** @throws ClientError while tswarmd does not answer, since it may be the node all the same */
  async #host(): Promise<ThisHost> {
    const { daemon, engine, record, folder } = this.options;
    const info = await daemonInfo(daemon);
    if (!info) throw new ClientError("tswarmd does not run");
    const host = await observeHost(engine, info);
    if (host.nodeId === "" || host.nodeId === record.nodeId) return host;
    throw new FatalError(
      `this host is node ${host.nodeId} now, but the unfinished move belongs to node ${record.nodeId}; to discard that move, remove ${folder.path}`,
    );
  }

  #nodeIn(nodes: readonly Node[]): Node {
    const { nodeId } = this.options.record;
    const node = nodes.find(({ id }) => id === nodeId);
    if (!node)
      throw new FatalError(`node ${nodeId} was removed from the cluster; this host can only join as a new node`);
    return node;
  }
}

/** When another client was faster, the call fails and the step is planned again. */
async function updateNode(connection: Connection, node: Node, change: Partial<NodeSpec>): Promise<void> {
  const spec = { ...node.spec!, ...change };
  await connection.call(ControlService.updateNode, { nodeId: node.id, nodeVersion: node.meta?.version, spec });
}
