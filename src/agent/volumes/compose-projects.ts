/** Stops the containers of `docker compose` for a takeover, or starts them again. They never run beside their tasks. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ChangeProjectRequest, TakenContainer } from "../../api/generated/tswarm/v1/compose_projects.js";
import { KeyedQueue } from "../../async/keyed-queue.js";
import { pause } from "../../async/timeout.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import { projectRunOf, taskLabel } from "../../model/labels/task-label.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { PHRASE } from "../../model/status/sentences.js";
import { hasEnded } from "../../model/task-states.js";
import { containerOf } from "../../model/workload.js";
import { aborted, failedPrecondition } from "../../rpc/status-error.js";
import { allowStart, inspectContainer, type ListedContainer, listContainers } from "../engine/compose-containers.js";
import type { EngineClient } from "../engine/engine-client.js";
import { EngineError, ignoreGone } from "../engine/engine-error.js";

const RETRY_MS = 250;
/** How long a start is repeated: the node gives up a published port a little after its service's last task. */
const START_MS = 10_000;
/** After this time, a container starts although one that it depends on is not healthy yet. */
const HEALTH_MS = 60_000;
/** The engine kills a container after its own grace period, so this limit only covers an engine that hangs. */
const STOP_MS = 3_600_000;

/** All methods throw EngineError. */
export class ComposeProjects {
  readonly #turns = new KeyedQueue();

  constructor(
    readonly client: EngineClient,
    private readonly tasks: () => readonly Task[],
  ) {}

  /** @throws StatusError */
  stop({ project, containers }: ChangeProjectRequest): Promise<void> {
    return this.#turns.run(project, async () => {
      const listed = await listContainers(this.client, project);
      const other = listed.find(({ id, isRunning }) => isRunning && !containers.some((one) => one.id === id));
      if (other) throw failedPrecondition(`container ${other.name} has started meanwhile`);
      const rounds = inRounds(containers, listed).toReversed();
      await all(rounds.flat().map(({ id }) => this.#setRestart(id, "no")));
      for (const round of rounds) await all(round.map(({ id }) => this.#post(id, "stop", undefined, STOP_MS)));
    });
  }

  /** A container that fails does not keep the others from starting. @throws StatusError */
  restore({ project, containers }: ChangeProjectRequest): Promise<void> {
    return this.#turns.run(project, async () => {
      const task = this.tasks().find((one) => projectOf(one) === project && !hasEnded(one));
      if (task) throw aborted(`task ${taskLabel(task)} has not ended`);
      const problems: string[] = [];
      for (const round of inRounds(containers, await listContainers(this.client, project))) {
        const restored = round.map((one) =>
          this.#restore(one).catch(({ message }: Error) => void problems.push(`container ${one.name}: ${message}`)),
        );
        await Promise.all(restored);
      }
      if (problems.length > 0) throw failedPrecondition(problems.join("; "));
    });
  }

  /** Says why a task must not start: its service runs under Compose too. It waits for a restore that has not seen the task. */
  async twinOf(task: Task): Promise<string | undefined> {
    const project = projectOf(task);
    const { labels, mounts = [] } = containerOf(task.spec) ?? {};
    if (!project || !(hasComposeMeaning(labels) || projectRunOf(task)) || mounts.every(({ readonly }) => readonly))
      return undefined;
    const listed = await this.#turns.run(project, () => listContainers(this.client, project));
    const twin = listed.find(
      (one) => one.isRunning && !one.isOneOff && `${project}_${one.service}` === task.serviceAnnotations?.name,
    );
    return (
      twin &&
      `container ${twin.name} on this node already runs this service, ${PHRASE.rivalContainer}; on the node, run "docker compose -p ${project} stop"`
    );
  }

  async #restore({ id, restart, wasRunning, isAwaited }: TakenContainer): Promise<void> {
    await this.#setRestart(id, restart);
    if (!wasRunning) return;
    await this.#start(id);
    for (const endMs = performance.now() + HEALTH_MS; isAwaited && performance.now() < endMs; await pause(RETRY_MS)) {
      if ((await inspectContainer(this.client, id))?.State.Health?.Status !== "starting") return;
    }
  }

  async #start(id: string): Promise<void> {
    for (const endMs = performance.now() + START_MS; ; await pause(RETRY_MS)) {
      try {
        await allowStart(this.client, id);
        return await this.#post(id, "start");
      } catch (error) {
        if (!(error instanceof EngineError) || performance.now() > endMs) throw error;
      }
    }
  }

  async #setRestart(id: string, policy: string): Promise<void> {
    const [Name, retries = 0] = policy.split(":");
    await this.#post(id, "update", { RestartPolicy: { Name, MaximumRetryCount: Number(retries) } }).catch(ignoreGone);
  }

  async #post(id: string, action: string, body?: object, timeoutMs?: number): Promise<void> {
    await this.client.json({ method: "POST", path: `/containers/${id}/${action}`, body, timeoutMs });
  }
}

function projectOf(task: Task): string | undefined {
  return (projectRunOf(task) ? task.serviceAnnotations : containerOf(task.spec))?.labels[STACK_LABEL];
}

function inRounds(
  asked: readonly TakenContainer[],
  listed: readonly ListedContainer[],
): (TakenContainer & ListedContainer)[][] {
  const found = asked.flatMap((one) => listed.flatMap((member) => (member.id === one.id ? { ...one, ...member } : [])));
  const sorted = found.sort((a, b) => a.round - b.round);
  return [...Map.groupBy(sorted, ({ round }) => round).values()];
}

/** Waits for all before it fails, because an undo would take a container that is still stopping for one that runs. */
async function all(work: readonly Promise<void>[]): Promise<void> {
  await Promise.allSettled(work);
  await Promise.all(work);
}
