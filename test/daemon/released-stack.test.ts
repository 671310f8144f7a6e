/**
 * Opens what the releases from 0.2.0 to 0.5.0 have stored of a stack: the state directory, and the backups. What needs
 * their stored images is in released-images.test.ts.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { running } from "../cluster/with-cluster.js";
import type { Row } from "./released-archive.js";
import { DASHBOARD_PORT, HOST, ReleasedHost } from "./released-host.js";
import { hasBlog, hasObjects } from "./released-objects.js";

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

// These archives lack the layers of their images, so no engine is started.
for (const [commit, check, volume, file] of [
  ["2b5ef5b7", hasObjects, "hostdir--srv--shop-db", "rows"],
  ["9a3bfbf0", hasObjects, "shop_data", "dump"],
  ["088627d5", hasBlog, "blog_dir--data", "rows"],
] as const) {
  test.serial(`a state directory of ${commit} opens with its objects, and its volume's backup is read`, async (t) => {
    const host = await ReleasedHost.start(t, commit, { hasEngine: false });
    check(t, host);
    t.is(await host.fetched(volume, file), "row\n");
  });
}

test.serial("a cluster comes back from the backup that 2b5ef5b7 made of its state", async (t) => {
  hasObjects(t, await ReleasedHost.start(t, "2b5ef5b7", { isRestored: true, hasEngine: false }));
});
