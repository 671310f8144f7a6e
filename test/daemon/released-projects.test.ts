/** Opens what 0.6.0 has stored of two projects and a stack: its state directory, and its backups. */
import test, { type ExecutionContext } from "ava";
import { untilSeen } from "../../scripts/fabric/poll.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { running } from "../cluster/with-cluster.js";
import type { Row } from "./released-archive.js";
import { HOST, NEIGHBOUR, ReleasedHost } from "./released-host.js";

const COMMIT = "8e0b8e6f";
/** The address that the allow lists of `wiki_web` name. */
const ALLOWED = "10.77.0.19";
/** The host name of the container that Compose had started for `queue`. */
const QUEUE_HOSTNAME = "e63383ec2c4d";

interface Labelled {
  readonly labels: Record<string, string>;
}

function hasObjects(t: ExecutionContext, host: ReleasedHost): void {
  const { archive } = host;
  const changing = {
    network: [],
    secret: [],
    config: [],
    service: ["running", "desired", "completed", "portProblems"],
    "backup-target": ["clusterBackup"],
  };
  for (const [kind, keys] of Object.entries(changing))
    t.like(host.shown(kind, "ls"), archive.recorded(`${kind}-ls`, keys), kind);
  for (const name of ["shop_api", "wiki_queue", "wiki_web", "wiki_worker"])
    t.like(host.shown("service", "inspect", name), archive.recorded(name), name);
  for (const name of ["notes", "wiki"])
    t.like(host.shown("config", "inspect", `${name}.project-paths`), archive.recorded(`${name}-paths`), name);
  t.like(host.shown("stack", "history", "wiki"), archive.recorded("stack-history", ["lostVolumes", "obstacle"]));
  t.like(host.shown("stack", "history", "shop"), archive.recorded("shop-history", ["lostVolumes", "obstacle"]));
}

/** Checks what `why` makes of the stored statuses and records. */
function hasProblems(t: ExecutionContext, { cluster }: ReleasedHost): void {
  const problems = JSON.parse(cluster.outcome(["why", "--format", "json"]).stdout) as readonly Row[];
  const told = (kind: string): string =>
    problems
      .filter((one) => one.kind === kind)
      .map(({ subject, summary, cause }) => `${(subject as Row).name}: ${summary}; ${cause}`)
      .join("\n");
  t.regex(told("tasks-unplaced"), /^late: .*node\.labels\.disk==ssd/m);
  t.regex(told("update-stalled"), /^shop_api: .*paused.*status 3/m);
  t.regex(told("service-missing"), /^shop: .*shop_mail/m);
  t.regex(told("volume-left-behind"), /^shop_old: .*shop_db/m);
}

async function keepsAllowLists(t: ExecutionContext, host: ReleasedHost): Promise<void> {
  const { cluster } = host;
  const stranger = cluster.host(NEIGHBOUR).address;
  cluster.run(NEIGHBOUR, ["ip", "address", "add", `${ALLOWED}/24`, "dev", "eth0"]);
  const curl = 'curl --disable --noproxy "*" --silent --max-time 2 --interface "$1" "$2" || true';
  const get = (from: string, url: string): string => cluster.run(NEIGHBOUR, ["sh", "-c", curl, "-", from, url]);
  const port = (number: number): string => `http://${cluster.host(HOST).address}:${number}/`;
  await cluster.until(
    "8080 admits its client",
    () => get(ALLOWED, port(8080)) === host.archive.text("wiki/site/index.html"),
  );
  t.is(get(stranger, port(8080)), "");
  t.is(get(ALLOWED, port(8081)), "");

  for (const number of ["9000", "9001"]) {
    cluster.spawn(NEIGHBOUR, [
      `${BUILD}/busybox/bin/busybox`,
      "httpd",
      "-f",
      "-p",
      number,
      "-h",
      host.archive.path("wiki"),
    ]);
    await cluster.until(`${number} listens`, () => get(stranger, `http://${ALLOWED}:${number}/users.txt`) === "ann\n");
  }
  const call = (number: number): string =>
    host.inTask("wiki_web", "sh", "-c", `timeout 2 wget -qO- ${ALLOWED}:${number}/users.txt || true`);
  await cluster.until("the task reaches what it may call", () => call(9000) === "ann\n");
  t.is(call(9001), "");
}

test.serial(
  `a state directory of ${COMMIT} runs its projects behind their allow lists, and its volumes are restored`,
  async (t) => {
    const host = await ReleasedHost.start(t, COMMIT, { projects: ["notes", "wiki"] });
    const { cluster, archive } = host;
    const tsctl = (project: string, ...args: readonly string[]): string =>
      host.tsctl("-s", cluster.socket, "-f", `/srv/${project}/compose.yaml`, ...args);
    hasObjects(t, host);
    const [{ id: webTask, annotations }] = archive.recorded("web-task") as [Row];
    t.like(host.shown("task", "inspect", String(webTask)), [{ annotations }]);

    await host.untilPrints("wiki_watch", "ls -d /host/proc/1", /^\/host\/proc\/1\n$/);
    await host.untilPrints("wiki_web", "stat -c '%u:%g %a' /www/private.txt", /^33:33 640\n$/);

    // The archive lacks the engine's data.
    await Promise.all(
      ["notes_dir--conf", "shop_old", "wiki_queue"].map((volume) =>
        cluster.controlMeanwhile(["backup", "restore", "--force", volume]),
      ),
    );
    t.is(await host.fetched("shop_old", "rows"), "row\n");
    await host.untilPrints(
      "wiki_queue",
      "hostname; cat /data/$(hostname)/messages",
      new RegExp(`^${QUEUE_HOSTNAME}\nmessage\n$`),
    );
    const health = () => host.https("https://wiki.internal/cgi-bin/health");
    await untilSeen("the route answers", health, (text) => text === "health\n", cluster.polling);
    await keepsAllowLists(t, host);
    hasProblems(t, host);

    t.deepEqual(running(cluster, "wiki_worker"), []);
    tsctl("wiki", "start", "worker");
    await cluster.until("both workers run again", () => running(cluster, "wiki_worker").length === 2);

    // These paths have stayed in place.
    host.inTask("wiki_queue", "sh", "-c", "echo bob >>/users.txt; echo 2 >/db.json");
    host.inTask("wiki_web", "sh", "-c", "echo new >/state/written");
    t.is(cluster.run(HOST, ["sh", "-c", "cd /srv/wiki; cat users.txt db.json state/written"]), "ann\nbob\n2\nnew\n");
    // The node's record shows `up` the edit of users.txt. That of db.json does not count, and nothing else changes.
    const specs = (): readonly unknown[] =>
      host.shown("service", "inspect", "wiki_queue", "wiki_watch", "wiki_web").map(({ spec }) => spec);
    const expected = specs() as readonly { annotations: Labelled; task: { container: Labelled } }[];
    expected[0]!.task.container.labels["com.tswarm.file-edits"] = "1";
    // This label comes with a service's next update, and causes none.
    expected[0]!.annotations.labels["tswarm.stack.defaults"] = "0.7";
    tsctl("wiki", "up", "--no-wait");
    t.deepEqual(specs(), expected);

    cluster.run(HOST, ["sh", "-c", "cd /srv/notes; echo two >conf/app.conf; mv .env away"]);
    t.throws(() => tsctl("notes", "up", "--no-wait"), { message: /PASSWORD/ });
    cluster.run(HOST, ["mv", "/srv/notes/away", "/srv/notes/.env"]);
    tsctl("notes", "up", "--no-wait");
    const notes = "echo $PASSWORD; cat /conf/app.conf /conf/written.conf";
    await host.untilPrints("notes_app", notes, /^chosen\ntwo\napplication\n$/);
  },
);

test.serial(`a cluster comes back from the backup that ${COMMIT} made of its state`, async (t) => {
  hasObjects(t, await ReleasedHost.start(t, COMMIT, { isRestored: true, hasEngine: false }));
});
