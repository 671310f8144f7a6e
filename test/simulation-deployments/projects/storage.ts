/** The agent's real volumes, calls and delivery of files on one fake host. Its own folder stands in for the engine's. */
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { type CallHandler, unaryHandler } from "../../../src/agent/calls/call-handler.js";
import { HOST_ROOT } from "../../../src/agent/engine/engine-types.js";
import { type ProjectNode, TaskFiles } from "../../../src/agent/project-files/task-files.js";
import { createDirectories } from "../../../src/agent/project-files/volume-folder.js";
import { NO_PAYLOADS } from "../../../src/agent/runtime/contract.js";
import {
  existingVolumes,
  isVolume,
  pinnedDirectories,
  volumeDraft,
} from "../../../src/agent/volumes/mounted-volume.js";
import type { NodeVolumes } from "../../../src/agent/volumes/node-volumes.js";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { Mount } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import {
  ComposeProjectsService,
  FindProjectResponse,
  type ProjectContainer,
} from "../../../src/api/generated/tswarm/v1/compose_projects.js";
import { VolumeNeedsService } from "../../../src/api/generated/tswarm/v1/volume_needs.js";
import type { PartContext } from "../../../src/daemon/agent/part.js";
import { volumes } from "../../../src/daemon/agent/parts/volumes.js";
import { projectMounts } from "../../../src/model/stacks/project-files.js";
import { directoryOf } from "../../../src/model/volumes/volume-directories.js";
import { containerOf } from "../../../src/model/workload.js";
import { RpcError } from "../../../src/operations/connection.js";
import { variableOf } from "../application.js";
import type { Host, Storage } from "../host.js";
import type { SimulatedSite } from "../simulated-site.js";
import type { Application } from "./application.js";

const FACTS = { user: HOST_ROOT, root: HOST_ROOT, hasSubpaths: true };

export class RealStorage implements Storage {
  /** The containers of docker compose. */
  #composed: readonly ProjectContainer[] = [];
  readonly #volumes: NodeVolumes;
  readonly #handlers: readonly CallHandler[];

  constructor(
    private readonly site: SimulatedSite,
    private readonly host: Host,
    private readonly application: Application,
  ) {
    const settings = { stateDir: join(site.directory, host.name), containers: {} };
    const parts = {
      worker: { tasks: () => host.tasks },
      ports: { hostListeners: "", socketsAt: () => [] },
      ipv6Clients: { update: async () => {} },
    };
    const { offers, handlers = [] } = volumes({
      options: { nodeId: host.id, settings },
      parts,
    } as never as PartContext);
    const { find, tagImages, stop, restore } = ComposeProjectsService;
    this.#volumes = offers!;
    this.#handlers = [
      ...handlers,
      unaryHandler(find, async () => FindProjectResponse.fromPartial({ containers: [...this.#composed] })),
      unaryHandler(tagImages, async () => ({})),
      unaryHandler(stop, async () => this.#setComposed(this.#composed, false)),
      unaryHandler(restore, async () => this.#setComposed(this.#composed, true)),
    ];
  }

  composeUp(containers: readonly ProjectContainer[]): void {
    this.#setComposed(containers, true);
  }

  answer(path: string, requests: readonly Buffer[]): Promise<Buffer> | undefined {
    let response: Buffer;
    return this.#handlers
      .find((one) => one.path === path)
      ?.serve({
        requests: (async function* () {
          yield* requests;
        })(),
        async send(bytes) {
          response = bytes;
        },
        over: new AbortController().signal,
      })
      .then(() => response);
  }

  /** Takes the steps of the runtime's creation of a container. */
  async prepare(task: Task): Promise<void> {
    const { mounts } = containerOf(task.spec)!;
    await this.#volumes.checkExisting(existingVolumes(task));
    await createDirectories(this.#volumes, task, mounts);
    await this.#volumes.useDirectories(pinnedDirectories(task));
    for (const mount of mounts.filter(isVolume)) await this.#volumes.create(volumeDraft(mount));
  }

  async start(task: Task): Promise<void> {
    const spec = containerOf(task.spec)!;
    const node = { volumes: this.#volumes } as ProjectNode;
    const payloads = { ...NO_PAYLOADS, secret: (id: string) => this.site.state.get("secret", id)?.spec?.data };
    await new TaskFiles({ task, spec, name: task.id, label: task.id, payloads: [] }, node, payloads).deliver(FACTS);
    const mounts = spec.mounts.map(async (mount) => ({
      source: await this.#sourceOf(mount, projectMounts(spec).find(({ target }) => target === mount.target)?.subpath),
      target: mount.target,
      isWritable: !mount.readonly,
    }));
    const name = `${variableOf(task.spec, "SERVICE")} ${variableOf(task.spec, "VERSION")}`;
    this.application.start(task.id, name, this.host.name, await Promise.all(mounts));
  }

  end(task: Task): void {
    this.application.stop(task.id);
  }

  /** Takes the steps of `docker volume prune --all` at tswarm's socket. @returns the volumes that it has removed */
  async prune(): Promise<readonly string[]> {
    const connection = this.site.connect({ nodeId: this.host.id });
    const all = (await this.#volumes.list()).volumes.flatMap(({ name }) => (directoryOf(name) ? [] : name));
    const names: string[] = [];
    try {
      const { reasons } = await connection.call(VolumeNeedsService.listNeeded, { names: all });
      names.push(...all.filter((name) => !(name in reasons) && !this.host.isMounted(name)));
      for (const name of names) await this.#volumes.remove(name);
      await connection.call(VolumeNeedsService.forgetCopies, { names });
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
    }
    return names;
  }

  /** Finds what the engine would mount. */
  async #sourceOf(mount: Mount, subpath = mount.volumeOptions?.subpath ?? ""): Promise<string> {
    const top = isVolume(mount) ? (await this.#volumes.list(mount.source)).volumes[0]!.mountpoint : mount.source;
    if (mount.bindOptions?.createmountpoint && !existsSync(top)) mkdirSync(top, { recursive: true });
    if (!existsSync(join(top, subpath))) throw new Error(`the source of ${mount.target} does not exist`);
    return join(top, subpath);
  }

  #setComposed(containers: readonly ProjectContainer[], isRunning: boolean): object {
    for (const { id, name, mounts } of containers) {
      this.application.stop(id);
      if (isRunning) this.application.start(id, name, this.host.name, mounts);
    }
    this.#composed = containers.map((one) => ({ ...one, isRunning }));
    return {};
  }
}
