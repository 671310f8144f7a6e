/** The host on which a release ran its stack, with copies of its backup targets. */
import { execFileSync, spawnSync } from "node:child_process";
import { closeSync, existsSync, mkdirSync, openSync, renameSync, rmdirSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { untilSeen } from "../../scripts/fabric/poll.js";
import { BUILD, DAEMON } from "../../scripts/fabric/programs.js";
import { running } from "../cluster/with-cluster.js";
import { release } from "../deployments/registry-bed.js";
import { ReleasedArchive, type Row } from "./released-archive.js";
import { archiveOf } from "./released-list.js";

export const HOST = "h1";
/** Another machine in the same network, without a daemon. */
export const NEIGHBOUR = "neighbour";
export const DASHBOARD_PORT = 9443;

/** The folders of backup targets, in an archive and in /run. */
const TARGETS = ["backup", "archive"];

/**
 * The machine only lends the mount points: the host has mounts of its own. Removing one would detach it from the hosts
 * of other test files too. So each test holds a shared lock, and the last one removes them.
 */
function lendMountPoints(t: ExecutionContext): void {
  if (mkdirSync("/srv", { recursive: true })) t.teardown(() => rmdirSync("/srv"));
  const lock = openSync("/run", "r");
  execFileSync("flock", ["--shared", "0"], { stdio: [lock, "ignore", "inherit"] });
  const paths = TARGETS.map((name) => `/run/${name}`);
  for (const path of paths) mkdirSync(path, { recursive: true });
  t.teardown(() => {
    const isLast = spawnSync("flock", ["--exclusive", "--nonblock", "0"], { stdio: [lock] }).status === 0;
    if (isLast) spawnSync("rmdir", paths);
    closeSync(lock);
  });
}

interface Start {
  /** Whether the state comes from the release's backup of it, and not from its state directory. */
  readonly isRestored?: boolean;
  /** The time up to which the newest backup of the state is taken. */
  readonly restoredAt?: string;
  /** The engine is empty but for the image `bb:1`, and those of `images`. */
  readonly hasEngine?: boolean;
  readonly images?: readonly Buffer[];
  /** The names of empty anonymous volumes that the engine gets. */
  readonly anonymousVolumes?: readonly string[];
  /** The archive, if it is not the repository's. */
  readonly file?: string;
  /** The folders of the archive that were in /srv. */
  readonly projects?: readonly string[];
}

export class ReleasedHost {
  private constructor(
    readonly cluster: Cluster,
    readonly archive: ReleasedArchive,
  ) {}

  /** Resolves when the node is ready. */
  static async start(
    t: ExecutionContext,
    commit: string,
    {
      isRestored,
      restoredAt,
      hasEngine = true,
      images = [],
      anonymousVolumes = [],
      file = archiveOf(commit),
      projects = [],
    }: Start = {},
  ): Promise<ReleasedHost> {
    t.timeout(600_000);
    const archive = ReleasedArchive.unpack(t, file);
    const targets = TARGETS.filter((name) => existsSync(archive.path(name)));
    lendMountPoints(t);
    const cluster = Cluster.prepare({
      tag: `${isRestored ? "b" : "s"}${commit[0]}${process.pid % 10_000}`,
      hosts: [HOST],
      clients: [NEIGHBOUR],
      subnet: "10.77.0",
      engines: hasEngine ? {} : undefined,
      timeoutMs: 120_000,
      daemonArguments: ["--dashboard-addr", `127.0.0.1:${DASHBOARD_PORT}`],
    });
    t.teardown(async () => {
      if (!t.passed) t.log(cluster.logs());
      await cluster.remove();
    });
    await cluster.engines.start(cluster.hosts);
    await cluster.engines.separate(cluster.hosts);
    await cluster.engines.load(makeImage({ tags: ["bb:1"], ...release("shop") }));
    for (const image of images) await cluster.engines.load(image);
    for (const name of anonymousVolumes) {
      const docker = ["docker", "--host", `unix://${cluster.engines.of(HOST).socket}`];
      cluster.run(HOST, [...docker, "volume", "create", "--label", "com.docker.volume.anonymous", name]);
    }
    for (const name of targets) cluster.run(HOST, ["mount", "--bind", archive.path(name), `/run/${name}`]);
    // The stack of 2b5ef5b7 has a bind mount there.
    cluster.run(HOST, ["mount", "-t", "tmpfs", "-o", "mode=755", "srv", "/srv"]);
    for (const name of projects) cluster.run(HOST, ["cp", "--archive", archive.path(name), "/srv"]);
    const stateDir = join(cluster.directory, HOST);
    const backup = ["--repository", "/run/backup", "--key-file", archive.path("recovery.key")];
    if (restoredAt) backup.push("--at", restoredAt);
    if (isRestored) cluster.run(HOST, [DAEMON, "restore", "-d", stateDir, ...backup]);
    else renameSync(archive.path(`${HOST}/state`), stateDir);
    await cluster.startDaemon(HOST);
    await cluster.untilReady();
    return new ReleasedHost(cluster, archive);
  }

  /** Runs tsctl as a program, which has the daemon's clock. */
  tsctl(...args: readonly string[]): string {
    return this.cluster.run(HOST, ["node", join(BUILD, "src/cli/main.js"), ...args]);
  }

  /** Sends a request to the proxy, and trusts only the release's private CA. */
  https(url: string, ...flags: readonly string[]): string {
    const root = this.archive.path("ingress-ca.pem");
    return this.curl("--cacert", root, "--connect-to", `::${this.cluster.host(HOST).address}:`, ...flags, url);
  }

  shown(...args: readonly string[]): readonly Row[] {
    return JSON.parse(this.cluster.control([...args, "--format", "json"])) as Row[];
  }

  /** Runs curl on the host. @returns the body of the answer, also after a failure */
  curl(...args: readonly string[]): string {
    const curl = 'curl --disable --noproxy "*" --silent --max-time 5 "$@" || true';
    return this.cluster.run(HOST, ["sh", "-c", curl, "-", ...args]);
  }

  inTask(service: string, ...command: readonly string[]): string {
    return this.cluster.control(["exec", running(this.cluster, service)[0]!.id, "--", ...command]);
  }

  async untilPrints(service: string, script: string, wanted: RegExp): Promise<void> {
    const run = () => this.cluster.outcome(["exec", service, "--", "sh", "-c", script]);
    const options = { ...this.cluster.polling, intervalMs: 1000 };
    await untilSeen(`${script} prints ${wanted} in ${service}`, run, ({ stdout }) => wanted.test(stdout), options);
  }

  /** Returns a file of a volume's newest backup. The stored node is ready before its agent has connected again. */
  async fetched(volume: string, path: string): Promise<string> {
    const fetch = () => this.cluster.outcome(["backup", "fetch", volume, path, "-"]);
    const options = { ...this.cluster.polling, intervalMs: 1000 };
    return (await untilSeen(`${path} of ${volume} is fetched`, fetch, ({ status }) => status === 0, options)).stdout;
  }
}
