/**
 * Limits the logs of containers, which the drivers json-file and local keep on the node's disk. The engine adds its own `log-opts` to a container
 * that has its default driver, except for those that the container sets. So the limit may only be given when the engine has none.
 */
import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { NODE_LABEL, TASK_LABEL } from "../../../model/labels/spec-labels.js";
import { Semaphore } from "../../concurrency.js";
import type { EngineContainers } from "../../engine/engine-containers.js";
import { EngineError, isStatus, NO_ANSWER } from "../../engine/engine-error.js";
import type { ContainerDetails, LogConfig } from "../../engine/engine-types.js";
import type { EngineWatch } from "../../engine/engine-watch.js";

type LogOptions = Readonly<Record<string, string>>;

interface ProbeDetails extends ContainerDetails {
  readonly HostConfig: { readonly LogConfig: LogConfig };
}

/** Two files of 4 MiB. The size is in bytes, because engines differ in what "4m" means. */
const LIMIT = { "max-size": String(4 << 20), "max-file": "2" } as const;
/** The task id of the container that shows the engine's defaults. If an agent dies before it has removed it, the next one does, as for any unknown task. */
const PROBE = "log-options";

/** Returns the log settings that the service asks for, or else the cluster. An empty type stands for the engine's default driver. */
function wantedLogConfig(task: Task): LogConfig {
  const { name = "", options = {} } = task.logDriver ?? task.spec?.logDriver ?? {};
  return { Type: name, Config: options };
}

/** Returns the options to add to those of a container. This function is pure. @param engine the engine's default driver and options */
export function missingLimit(wanted: LogConfig, engine: LogConfig): LogOptions {
  const driver = wanted.Type || engine.Type;
  const options = { ...(driver === engine.Type && engine.Config), ...wanted.Config };
  if (!keepsFiles(driver) || options["max-size"] !== undefined) return {};
  if (options["max-file"] === undefined) return LIMIT;
  // The driver local has a size of its own, so its number of files is a limit. For json-file it is none.
  return driver === "local" ? {} : { "max-size": LIMIT["max-size"] };
}

function keepsFiles(driver: string): boolean {
  return driver === "json-file" || driver === "local";
}

export class LogLimits {
  readonly #containers: EngineContainers;
  readonly #watch: Pick<EngineWatch, "backMs">;
  readonly #nodeId: string;
  readonly #probing = new Semaphore(1);
  /** The defaults of the engine that came up at that time. They change only when it restarts. */
  #known: { readonly backMs: number; readonly defaults: LogConfig } | undefined;

  constructor(containers: EngineContainers, watch: Pick<EngineWatch, "backMs">, nodeId: string) {
    this.#containers = containers;
    this.#watch = watch;
    this.#nodeId = nodeId;
  }

  /** Returns the task as its container is to be created. @param image an image that the engine has @throws EngineError */
  async limited(task: Task, image: string): Promise<Task> {
    const wanted = wantedLogConfig(task);
    if (wanted.Config?.["max-size"] !== undefined || (wanted.Type !== "" && !keepsFiles(wanted.Type))) return task;
    const limit = missingLimit(wanted, await this.#probing.run(() => this.#defaults(image)));
    return { ...task, logDriver: { name: wanted.Type, options: { ...wanted.Config, ...limit } } };
  }

  /** The Engine API shows the engine's options only in a container, so one is created for that and never started. */
  async #defaults(image: string): Promise<LogConfig> {
    const { backMs } = this.#watch;
    if (this.#known?.backMs === backMs) return this.#known.defaults;
    const { id } = await this.#containers.create(PROBE, `tswarm-${PROBE}.${this.#nodeId}`, {
      Image: image,
      Entrypoint: ["/none"],
      Labels: { [NODE_LABEL]: this.#nodeId, [TASK_LABEL]: PROBE },
      HostConfig: { NetworkMode: "none" },
    });
    try {
      const { LogConfig: defaults } = ((await this.#containers.inspect(id)) as ProbeDetails).HostConfig;
      this.#known = { backMs, defaults };
      return defaults;
    } catch (error) {
      if (!isStatus(error, 404)) throw error;
      throw new EngineError(
        "cannot read the Docker Engine's default log options; tswarm reads them from a temporary container, and another program removed that container; check for a cleanup job such as docker container prune",
        NO_ANSWER,
      );
    } finally {
      await this.#containers.remove(id);
    }
  }
}
