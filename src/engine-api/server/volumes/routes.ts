/** Routes below `/volumes`, which keep the node's engine from removing needed volumes, and from accepting misplaced labels. */
import { LocalVolumeNeedsService } from "../../../api/generated/tswarm/v1/volume_needs.js";
import { volumeLabelRefusal } from "../../../model/labels/label-faults.js";
import { ANONYMOUS_NAME } from "../../../model/volumes/unpinned-data.js";
import type { Connection } from "../../../operations/connection.js";
import { ClientError } from "../../../operations/failure.js";
import { ApiError, type ApiReply } from "../../route.js";
import { filtersOf } from "../../swarm/filters.js";
import { isOn } from "../../swarm/query.js";
import type { AccessReports } from "../access-reports.js";
import { versionOf } from "../attached/attached-networks.js";
import { lowerCased } from "../attached/create-request.js";
import { bodyOf } from "../backends.js";
import type { EngineProxy } from "../engine-proxy.js";
import { type ServerCall, type ServerRoute, TO_ENGINE } from "../server-call.js";
import { type EngineVolume, pruneRule } from "./prune-rule.js";

interface VolumeList {
  readonly Volumes?: readonly EngineVolume[] | null;
}

interface PruneReport {
  readonly VolumesDeleted: readonly string[] | null;
  readonly SpaceReclaimed: number;
}

/** The time limit of a removal, which deletes every file of the volumes before it answers. */
const REMOVAL_TIMEOUT_MS = 60 * 60 * 1000;
/** The time limit for the sizes in a prune's report, which are left out when the engine takes longer. */
const SIZES_TIMEOUT_MS = 30_000;
/** Later versions of the API need not have the field `Volumes` in `/system/df`. */
const LAST_WITH_VOLUME_SIZES = 52;
const LIST_FILTERS = ["dangling", "name", "driver", "label"];

/** Returns the routes that create, remove, prune and list dangling volumes. @param node the daemon of this node, which asks the leader */
export function volumeRoutes(
  engine: EngineProxy,
  node: () => Connection,
  log: (line: string) => void,
  reports?: AccessReports,
): ServerRoute[] {
  const volumes = new GuardedVolumes(engine, node, log, reports);
  return [
    { method: "GET", path: "/volumes", handle: (call) => volumes.list(call) },
    { method: "POST", path: "/volumes/create", handle: checkNewVolume },
    { method: "DELETE", path: "/volumes/{name}", handle: (call) => volumes.remove(call) },
    { method: "POST", path: "/volumes/prune", handle: (call) => volumes.prune(call) },
    { method: "POST", path: "/containers/prune", handle: (call) => volumes.beforeContainersGo(call) },
  ];
}

/** @throws ApiError for a label that `tsctl volume create` refuses too */
async function checkNewVolume(call: ServerCall): Promise<typeof TO_ENGINE> {
  const { labels } = lowerCased(await call.json());
  // The engine refuses other types.
  const texts = Object.entries(labels ?? {}).filter(([, value]) => typeof value === "string");
  const refusal = volumeLabelRefusal(Object.fromEntries(texts));
  if (refusal !== undefined) throw new ApiError(400, refusal);
  return TO_ENGINE;
}

class GuardedVolumes {
  constructor(
    private readonly engine: EngineProxy,
    private readonly node: () => Connection,
    private readonly log: (line: string) => void,
    private readonly reports: AccessReports | undefined,
  ) {}

  /** Lists volumes. One that the cluster needs does not count as dangling. */
  async list(call: ServerCall): Promise<ApiReply | typeof TO_ENGINE> {
    if (!call.query.get("filters")?.includes("dangling")) return TO_ENGINE;
    const filters = filtersOf(call, LIST_FILTERS);
    const [dangling, ...others] = filters.get("dangling");
    // The engine refuses other values.
    if (others.length > 0 || !/^(?:true|1|false|0)$/.test(dangling ?? "")) return TO_ENGINE;
    const given = Object.fromEntries(LIST_FILTERS.slice(1).map((key) => [key, filters.get(key)]));
    const unused = await this.#list(call, { ...given, dangling: ["true"] });
    const needed = await this.#needed(unused.volumes, "dangling volumes cannot be listed");
    const free = unused.volumes.filter(({ Name }) => !needed.has(Name));
    if (dangling === "true" || dangling === "1") return { status: 200, body: { ...unused.body, Volumes: free } };
    const names = new Set(free.map(({ Name }) => Name));
    const all = await this.#list(call, given);
    return { status: 200, body: { ...all.body, Volumes: all.volumes.filter(({ Name }) => !names.has(Name)) } };
  }

  async remove(call: ServerCall): Promise<ApiReply> {
    const name = call.params.name!;
    if (!isOn(call, "force")) {
      // A volume that does not exist is reported as that, whoever names it.
      bodyOf(await this.engine.request({ method: "GET", url: this.#urlOf(call, name), signal: call.signal }));
      const reason = (await this.#needed([{ Name: name }], `remove ${name}: not removed without --force`, true)).get(
        name,
      );
      if (reason !== undefined) {
        throw new ApiError(409, `remove ${name}: volume is in use - ${reason}; --force removes it with its data`);
      }
    }
    bodyOf(await this.engine.request({ method: "DELETE", url: call.url, timeoutMs: REMOVAL_TIMEOUT_MS }));
    await this.#forget(call, [name]);
    return { status: 204 };
  }

  /** Prunes volumes. Those in use count as needed too, because their tasks may end before the engine gets to them. */
  async prune(call: ServerCall): Promise<ApiReply> {
    const { volumes, version } = await this.#list(call, {});
    const needed = await this.#needed(volumes, "no volume was pruned");
    const report =
      needed.size === 0
        ? bodyOf<PruneReport>(
            await this.engine.request({ method: "POST", url: call.url, timeoutMs: REMOVAL_TIMEOUT_MS }),
          )
        : await this.#pruneAmong(
            call,
            version,
            new Set(volumes.map(({ Name }) => Name).filter((name) => !needed.has(name))),
          );
    await this.#forget(call, report.VolumesDeleted ?? [], true);
    return { status: 200, body: report };
  }

  /**
   * Only a task's ended container says whose its anonymous volumes are, and `docker system prune --volumes` removes the
   * containers first. The node records such volumes when it is asked for them, also if the leader does not answer.
   */
  async beforeContainersGo(call: ServerCall): Promise<typeof TO_ENGINE> {
    try {
      const { volumes } = await this.#list(call, {});
      await this.#needed(
        volumes.filter(({ Name }) => ANONYMOUS_NAME.test(Name)),
        "containers are pruned all the same",
      );
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
    }
    return TO_ENGINE;
  }

  /** Removes one by one what the engine would prune of some volumes: its own prune has no filter by names. */
  async #pruneAmong(call: ServerCall, version: number, names: ReadonlySet<string>): Promise<PruneReport> {
    const isPruned = pruneRule(call, version);
    const { volumes } = await this.#list(call, { dangling: ["true"] });
    const doomed = volumes.filter((volume) => names.has(volume.Name) && isPruned(volume));
    const sizes = doomed.length === 0 ? undefined : await this.#sizes(call, version);
    // Measuring takes long, and a service may have come to name a volume meanwhile.
    const needed = await this.#needed(doomed, "no volume was pruned");
    const deleted: string[] = [];
    for (const { Name: name } of doomed) {
      if (needed.has(name) || call.signal.aborted) continue;
      const request = { method: "DELETE", url: this.#urlOf(call, name), timeoutMs: REMOVAL_TIMEOUT_MS };
      // As in the engine's prune, a volume that cannot be removed is passed over.
      if ((await this.engine.request(request)).status < 400) deleted.push(name);
    }
    return { VolumesDeleted: deleted, SpaceReclaimed: deleted.reduce((sum, name) => sum + (sizes?.get(name) ?? 0), 0) };
  }

  async #sizes(call: ServerCall, version: number): Promise<ReadonlyMap<string, number>> {
    const url = `/v1.${Math.min(version, LAST_WITH_VOLUME_SIZES)}/system/df?type=volume`;
    const request = { method: "GET", url, signal: call.signal, timeoutMs: SIZES_TIMEOUT_MS };
    const usage = (await this.engine.request(request).catch(() => undefined))?.body as VolumeList | undefined;
    return new Map(usage?.Volumes?.map(({ Name, UsageData }) => [Name, Math.max(0, UsageData?.Size ?? 0)]));
  }

  /** Lists the engine's volumes. @returns also the minor version of the API in which the engine reads the client's request */
  async #list(call: ServerCall, filters: Readonly<Record<string, readonly string[]>>) {
    const given = Object.entries(filters).filter(([, values]) => values.length > 0);
    const query = new URLSearchParams({ filters: JSON.stringify(Object.fromEntries(given)) });
    const url = `${versionOf(call)}/volumes?${query}`;
    const answer = await this.engine.request({ method: "GET", url, signal: call.signal });
    const body = bodyOf<VolumeList>(answer);
    const newest = Number(String(answer.headers["api-version"]).split(".")[1] ?? call.version);
    return { body, volumes: body.Volumes ?? [], version: Math.min(call.version, newest) };
  }

  /**
   * Returns why the cluster needs volumes, by their names.
   * @param refusal begins the error message
   * @throws ApiError when the cluster does not answer: any of the volumes may be needed then
   */
  async #needed(
    volumes: readonly { readonly Name: string }[],
    refusal: string,
    isByName = false,
  ): Promise<ReadonlyMap<string, string>> {
    const names = volumes.map(({ Name }) => Name);
    if (names.length === 0) return new Map();
    try {
      return new Map(
        Object.entries((await this.node().call(LocalVolumeNeedsService.listNeeded, { names, isByName })).reasons),
      );
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      throw new ApiError(
        503,
        `${refusal}, because tswarm cannot find out which volumes the services still need: ${error.message}`,
      );
    }
  }

  /** Tells the cluster of removals. When that fails the pins stay, and tasks report their volumes as missing instead of starting empty. */
  async #forget(call: ServerCall, names: readonly string[], isPruned?: true): Promise<void> {
    if (names.length === 0) return;
    await this.reports?.volumesDeleted(call, names);
    try {
      await this.node().call(LocalVolumeNeedsService.forgetCopies, { names, ...(isPruned && { isPruned }) });
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      this.log(
        `Engine API: volumes were removed, but the cluster could not be told: ${error.message}; tasks that use those volumes will report them as missing instead of starting with empty volumes; to check the volumes, run "tsctl volume ls"`,
      );
    }
  }

  #urlOf(call: ServerCall, name: string): string {
    return `${versionOf(call)}/volumes/${encodeURIComponent(name)}`;
  }
}
