/**
 * Opens what the release 87e7ad40 has stored of a stack with a route, a pre-start step, a pinned volume and a scheduled job: its state directory, and its
 * backups of the volume and of the cluster's state. The archive also has what that release's tsctl printed.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, renameSync, rmdirSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { DAEMON } from "../../scripts/fabric/programs.js";
import { running } from "../cluster/with-cluster.js";
import { release } from "../deployments/registry-bed.js";
import { PROJECT } from "../sources.js";
import { temporaryDirectory } from "../temporary-directory.js";

type Row = Readonly<Record<string, unknown>>;

const ARCHIVE = join(PROJECT, "../shared/released/87e7ad40/state.tgz");
const HOST = "h1";
/** The folder of the backup target. */
const TARGET = "/run/backup";
const DASHBOARD_PORT = 9443;
const TOKEN_EXPIRES = Date.parse("2027-03-27T09:04:58Z");

/** The host of the release, with an empty engine that has the stack's image, and with a copy of the target. Its daemon has not started yet. */
class ReleasedHost {
  private constructor(
    readonly cluster: Cluster,
    readonly archive: string,
  ) {}

  static async prepare(t: ExecutionContext, tag: string): Promise<ReleasedHost> {
    t.timeout(600_000);
    const archive = temporaryDirectory(t);
    execFileSync("tar", ["-xzf", ARCHIVE, "-C", archive]);
    // The machine only lends the mount point: the host has mounts of its own.
    if (mkdirSync(TARGET, { recursive: true })) t.teardown(() => rmdirSync(TARGET));
    const cluster = Cluster.prepare({
      tag: `${tag}${process.pid % 10_000}`,
      hosts: [HOST],
      subnet: "10.77.0",
      engines: {},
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
    cluster.run(HOST, ["mount", "--bind", join(archive, "backup"), TARGET]);
    return new ReleasedHost(cluster, archive);
  }

  get stateDir(): string {
    return join(this.cluster.directory, HOST);
  }

  text(file: string): string {
    return readFileSync(join(this.archive, file), "utf8");
  }

  /** Returns what the release printed. @param without keys to leave out, at any depth */
  recorded(name: string, without: readonly string[] = []): readonly Row[] {
    return JSON.parse(this.text(`${name}.json`), (key, value) => (without.includes(key) ? undefined : value)) as Row[];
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
}

/** Starts the daemon, and checks the objects, the route and the port, and that the database gets its rows back from the backup. */
async function bringBack(t: ExecutionContext, host: ReleasedHost, isRestored = false): Promise<void> {
  const { cluster } = host;
  await cluster.startDaemon(HOST);
  await cluster.untilReady();
  for (const kind of ["network", "secret"]) t.like(host.shown(kind, "ls"), host.recorded(`${kind}-ls`), kind);
  t.like(host.shown("service", "inspect", "shop_web"), host.recorded("shop_web"));
  t.like(host.shown("service", "history", "shop_web"), host.recorded("shop_web-history"));
  if (isRestored) {
    t.like(host.shown("job", "ls"), [{ paused: true }]);
    cluster.control(["job", "resume", "--restored"]);
  }
  // Times pass, and the schedules catch up with them.
  t.like(host.shown("job", "ls"), host.recorded("job-ls", ["next", "active", "last", "lastSuccess", "problem"]));
  t.like(host.shown("backup-target", "ls"), host.recorded("backup-target-ls", ["clusterBackup"]));

  const root = join(host.archive, "ingress-ca.pem");
  const route = ["--cacert", root, "--connect-to", `::${cluster.host(HOST).address}:`, "https://shop.internal/"];
  await cluster.until("the route answers with a certificate of the private CA", () => host.curl(...route) === "shop\n");
  await cluster.until("the port answers on 127.0.0.1", () => host.curl("http://127.0.0.1:8080/") === "shop\n");
  t.is(host.curl(`http://${cluster.host(HOST).address}:8080/`), "");
  await cluster.until("the web service runs", () => running(cluster, "shop_web").length === 1);
  t.is(host.inTask("shop_web", "cat", "/run/secrets/password"), host.text("password.txt"));

  // The archive lacks the engine's data.
  await cluster.until("the database misses its volume", () =>
    host.shown("service", "ps", "shop_db").some(({ error }) => String(error).includes("shop_data")),
  );
  t.deepEqual(running(cluster, "shop_db"), []);
  cluster.control(["volume", "restore", "--force", "shop_data"]);
  const rows = join(cluster.control(["volume", "inspect", "--format", "{{.Mountpoint}}", "shop_data"]).trim(), "rows");
  // Each start adds a row.
  await cluster.until("the database adds to the restored rows", () => /^(row\n){2,}$/.test(readFileSync(rows, "utf8")));
}

test.serial(
  "a state directory of 87e7ad40 opens with all its objects, and its volume's backup is restored",
  async (t) => {
    const host = await ReleasedHost.prepare(t, "rs");
    const { cluster } = host;
    renameSync(join(host.archive, HOST, "state"), host.stateDir);
    await bringBack(t, host);

    t.like(host.shown("service", "ls"), host.recorded("service-ls", ["running", "desired", "completed"]));
    const ofCopy = ["mountpoint", "created", "labels", "users", "size", "changed"];
    const ofSchedule = ["last", "next", "problem", "state"];
    t.like(host.shown("volume", "ls"), host.recorded("volume-ls", [...ofCopy, ...ofSchedule]));
    t.like(host.shown("volume", "ls"), [{ state: "pinned" }]);
    // The certificate is renewed once it is old enough.
    const current = ["requests", "serverErrors", "notBefore", "notAfter", "nextAttempt"];
    t.like(host.shown("ingress", "ls"), host.recorded("ingress-ls", current));
    t.like(host.shown("job", "runs", "shop_purge").at(-1), host.recorded("job-ls")[0]!.last as Row);

    const lines = (text: string) => text.trim().split("\n");
    const events = (text: string) => lines(text).map((line) => JSON.parse(line) as Row);
    const recorded = events(host.text("events.json"));
    const history = events(cluster.control(["events", "--until", "0s", "--format", "json"]));
    t.like(history.slice(0, recorded.length), recorded);

    const token = JSON.stringify({ token: host.text("viewer.token").trim() });
    const dashboard = [
      "--cacert",
      join(host.stateDir, "dashboard.pem"),
      `https://localhost:${DASHBOARD_PORT}/api/login`,
    ];
    const answer = host.curl("--json", token, ...dashboard);
    t.is(answer.includes('"role":"viewer"'), Date.now() < TOKEN_EXPIRES, answer);
  },
);

test.serial("a cluster comes back from the backups that 87e7ad40 made of its state and its volume", async (t) => {
  const host = await ReleasedHost.prepare(t, "rb");
  const key = join(host.archive, "recovery.key");
  host.cluster.run(HOST, [DAEMON, "restore", "-d", host.stateDir, "--repository", TARGET, "--key-file", key]);
  await bringBack(t, host, true);
});
