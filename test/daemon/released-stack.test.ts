/** Opens what each release since 0.2.0 has stored of a stack: its state directory, and its backups. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { untilSeen } from "../../scripts/fabric/poll.js";
import { running } from "../cluster/with-cluster.js";
import type { Row } from "./released-archive.js";
import { DASHBOARD_PORT, HOST, ReleasedHost } from "./released-host.js";

/** The keys of `ingress ls` that count requests. */
const TRAFFIC = ["requests", "serverErrors"];

/** Checks the objects, the route and the port of 87e7ad40, and that the database gets its rows back from the backup. */
async function bringBack(t: ExecutionContext, host: ReleasedHost, isRestored = false): Promise<void> {
  const { cluster, archive } = host;
  for (const kind of ["network", "secret"]) t.like(host.shown(kind, "ls"), archive.recorded(`${kind}-ls`), kind);
  t.like(host.shown("service", "inspect", "shop_web"), archive.recorded("shop_web"));
  t.like(host.shown("service", "history", "shop_web"), archive.recorded("shop_web-history"));
  if (isRestored) {
    t.like(host.shown("job", "ls"), [{ paused: true }]);
    cluster.control(["job", "resume", "--restored"]);
  }
  t.like(host.shown("job", "ls"), archive.recorded("job-ls", ["next", "active", "last", "lastSuccess", "problem"]));
  t.like(host.shown("backup-target", "ls"), archive.recorded("backup-target-ls", ["clusterBackup"]));

  await cluster.until(
    "the route answers with a certificate of the private CA",
    () => host.https("https://shop.internal/") === "shop\n",
  );
  await cluster.until("the port answers on 127.0.0.1", () => host.curl("http://127.0.0.1:8080/") === "shop\n");
  t.is(host.curl(`http://${cluster.host(HOST).address}:8080/`), "");
  await cluster.until("the web service runs", () => running(cluster, "shop_web").length === 1);
  t.is(host.inTask("shop_web", "cat", "/run/secrets/password"), archive.text("password.txt"));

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
    const host = await ReleasedHost.start(t, "87e7ad40");
    const { cluster, archive } = host;
    await bringBack(t, host);

    t.like(host.shown("service", "ls"), archive.recorded("service-ls", ["running", "desired", "completed"]));
    const ofCopy = ["mountpoint", "created", "labels", "users", "size", "changed"];
    const ofSchedule = ["last", "next", "problem", "state"];
    t.like(host.shown("volume", "ls"), archive.recorded("volume-ls", [...ofCopy, ...ofSchedule]));
    t.like(host.shown("volume", "ls"), [{ state: "pinned" }]);
    t.like(host.shown("ingress", "ls"), archive.recorded("ingress-ls", TRAFFIC));
    t.like(host.shown("job", "runs", "shop_purge").at(-1), archive.recorded("job-ls")[0]!.last as Row);

    const lines = (text: string) => text.trim().split("\n");
    const events = (text: string) => lines(text).map((line) => JSON.parse(line) as Row);
    const recorded = events(archive.text("events.json"));
    const history = events(cluster.control(["events", "--until", "0s", "--format", "json"]));
    t.like(history.slice(0, recorded.length), recorded);

    const token = JSON.stringify({ token: archive.text("viewer.token").trim() });
    const dashboard = [
      "--cacert",
      join(cluster.stateDir(HOST), "dashboard.pem"),
      `https://localhost:${DASHBOARD_PORT}/api/login`,
    ];
    const answer = host.curl("--json", token, ...dashboard);
    t.regex(answer, /"role":"viewer"/);
  },
);

test.serial("a cluster comes back from the backups that 87e7ad40 made of its state and its volume", async (t) => {
  const host = await ReleasedHost.start(t, "87e7ad40", { isRestored: true });
  await bringBack(t, host, true);
});

/** Checks the objects that both 2b5ef5b7 and 9a3bfbf0 have recorded. */
function hasObjects(t: ExecutionContext, host: ReleasedHost): void {
  const changing = {
    network: [],
    secret: [],
    service: ["running", "desired", "completed", "portProblems"],
    notify: ["status", "reason", "waiting"],
    "backup-target": ["clusterBackup"],
  };
  for (const [kind, keys] of Object.entries(changing))
    t.like(host.shown(kind, "ls"), host.archive.recorded(`${kind}-ls`, keys), kind);
  t.like(host.shown("image", "ls", "--cluster"), host.archive.recorded("image-ls", ["holderIds", "problem"]));
  t.like(host.shown("service", "inspect", "shop_web"), host.archive.recorded("shop_web"));
}

async function untilPrints({ cluster }: ReleasedHost, service: string, script: string, wanted: RegExp): Promise<void> {
  const run = () => cluster.outcome(["exec", service, "--", "sh", "-c", script]);
  const options = { ...cluster.polling, intervalMs: 1000 };
  await untilSeen(`${script} prints ${wanted} in ${service}`, run, ({ stdout }) => wanted.test(stdout), options);
}

/** The archives lack the volumes' data. */
async function restoreDatabase(host: ReleasedHost, volume: string): Promise<void> {
  const errors = () =>
    host
      .shown("service", "ps", "shop_db")
      .map(({ error }) => error)
      .join("\n");
  await untilSeen(
    "the database misses its data",
    errors,
    (text) => /shop_data|shop-db/.test(text),
    host.cluster.polling,
  );
  host.cluster.control(["backup", "restore", "--force", volume]);
}

test.serial(
  "a state directory of 2b5ef5b7 runs its image behind a password, and its bind mount is restored",
  async (t) => {
    const host = await ReleasedHost.start(t, "2b5ef5b7");
    const { cluster, archive } = host;
    await untilPrints(host, "shop_web", "echo $PASSWORD", new RegExp(`^${archive.text("password.txt").trim()}\n$`));
    hasObjects(t, host);
    t.like(host.shown("job", "ls"), archive.recorded("job-ls"));
    t.like(host.shown("ingress", "policy", "ls"), archive.recorded("policy-ls"));

    const asAnn = (name = "shop") => host.https(`https://${name}.internal/`, "--include", "--user", "ann:wonderland");
    const answer = await untilSeen("the route answers", asAnn, (text) => text.endsWith("hello\n"), cluster.polling);
    t.regex(answer, /^x-shop: open/im);
    t.regex(answer, /^strict-transport-security: max-age=31536000/im);
    t.regex(asAnn("old"), /^location: https:\/\/shop\.internal/im);
    t.regex(host.https("https://shop.internal/", "--include"), /^HTTP\S+ 401/);
    const limited = ["-s", cluster.remoteAddress(HOST), "--certificate", archive.path("ci.pem")];
    t.regex(host.tsctl(...limited, "service", "ls"), /shop_web/);

    await restoreDatabase(host, "hostdir--srv--shop-db");
    // Each start adds a row.
    await untilPrints(host, "shop_db", "cat /data/rows", /^(row\n){2,}$/);
  },
);

test.serial(
  "a state directory of 9a3bfbf0 runs its stack, loads its dump, and returns to its first release",
  async (t) => {
    const host = await ReleasedHost.start(t, "9a3bfbf0");
    const { cluster, archive } = host;
    await untilPrints(host, "shop_side", "wget -qO- 127.0.0.1", /^hello\n$/);
    hasObjects(t, host);
    for (const name of ["shop_db", "shop_pair", "shop_side"])
      t.like(host.shown("service", "inspect", name), archive.recorded(name));
    t.like(host.shown("stack", "history", "shop"), archive.recorded("stack-history"));
    t.like(
      JSON.parse(host.tsctl("-s", cluster.socket, "silence", "ls", "--format", "json")),
      archive.recorded("silence-ls"),
    );

    // The hook writes the slot's number, and only slot 2 passes the primary check.
    const slot = () => host.https("https://shop.internal/slot");
    await untilSeen("the primary answers", slot, (text) => text === "2\n", cluster.polling);
    t.regex(host.https("https://shop.internal/administrator", "--include"), /^HTTP\S+ 403/);

    await restoreDatabase(host, "shop_data");
    await untilPrints(host, "shop_db", "cat /data/rows", /^row\n$/);
    t.regex(
      cluster.control(["backup", "fetch", "--target", "archive", "hostdir--srv--shop-db", "rows", "-"]),
      /^row\n/,
    );

    t.is(host.inTask("shop_web", "cat", "/run/secrets/password"), "second");
    cluster.control(["stack", "rollback", "--yes", "--detach", "shop"]);
    await untilPrints(host, "shop_web", "cat /run/secrets/password", /^first$/);
  },
);

/** Checks the objects that 088627d5 has recorded. */
function hasBlog(t: ExecutionContext, host: ReleasedHost): void {
  const changing = {
    network: [],
    secret: [],
    config: [],
    service: ["running", "desired", "completed", "portProblems"],
    // One volume had its first backup after that of the state.
    "backup-target": ["clusterBackup", "volumes"],
  };
  for (const [kind, keys] of Object.entries(changing))
    t.like(host.shown(kind, "ls"), host.archive.recorded(`${kind}-ls`, keys), kind);
  for (const name of ["blog_db", "blog_pair", "blog_sorry", "blog_web"])
    t.like(host.shown("service", "inspect", name), host.archive.recorded(name), name);
  t.like(host.shown("ingress", "inspect"), host.archive.recorded("ingress-inspect", ["proxies"]));
  t.like(host.shown("stack", "history", "broken"), host.archive.recorded("broken-history"));
}

test.serial(
  "a state directory of 088627d5 runs its project, which an unchanged up leaves alone, and returns to its first release",
  async (t) => {
    const host = await ReleasedHost.start(t, "088627d5");
    const { cluster, archive } = host;
    await untilPrints(host, "blog_sorry", "echo runs", /^runs\n$/);
    hasBlog(t, host);
    t.like(host.shown("stack", "history", "blog"), archive.recorded("stack-history", ["lostVolumes", "obstacle"]));
    t.like(JSON.parse(cluster.control(["net", "gateway", "--format", "json"])), archive.recorded("net-gateway"));
    t.regex(cluster.outcome(["why", "broken"]).stdout, /its last deployment failed/);

    // The archive lacks the engine's data.
    await Promise.all(
      ["blog_dir--conf", "blog_dir--data"].map((volume) =>
        cluster.controlMeanwhile(["backup", "restore", "--force", volume]),
      ),
    );
    await untilPrints(host, "blog_db", "ls /data", /^rows\nseed\n$/);
    const files = "echo $GREETING; cat /www/link.html /conf/app.conf; ls '/www/my pages'";
    await untilPrints(host, "blog_web", files, /^hello\s+second\s+two\s+gr.+e\.txt\n$/);
    const page = () => host.https("https://blog.internal/");
    await untilSeen("the route answers", page, (text) => text.trim() === "second", cluster.polling);

    const specs = () =>
      host.shown("service", "inspect", "blog_db", "blog_pair", "blog_sorry", "blog_web").map(({ spec }) => spec);
    const before = specs();
    t.is(host.tsctl("-s", cluster.socket, "-f", archive.path("blog/compose.yaml"), "up", "--no-wait"), "");
    t.deepEqual(specs(), before);

    cluster.control(["stack", "rollback", "--yes", "--detach", "blog"]);
    await untilPrints(host, "blog_web", files, /^hello\s+first\s+one\s/);
  },
);

test.serial("a cluster comes back from the backup that 088627d5 made of its state", async (t) => {
  const host = await ReleasedHost.start(t, "088627d5", { isRestored: true, hasEngine: false });
  hasBlog(t, host);
  hasLayers(t, host);
});

function hasLayers(t: ExecutionContext, host: ReleasedHost): void {
  const layers = (stateDir: string) =>
    readdirSync(join(stateDir, "image-blobs"))
      .filter((name) => name.endsWith(".gz"))
      .sort();
  t.deepEqual(layers(host.cluster.stateDir(HOST)), layers(host.archive.path(`${HOST}/state`)));
}

// The tests above show that these objects run, so no engine is started.
for (const commit of ["2b5ef5b7", "9a3bfbf0"]) {
  test.serial(`a cluster comes back from the backup that ${commit} made of its state`, async (t) => {
    const host = await ReleasedHost.start(t, commit, { isRestored: true, hasEngine: false });
    hasObjects(t, host);
    // Backups of 2b5ef5b7 have no images.
    if (commit !== "2b5ef5b7") hasLayers(t, host);
  });
}
