/** Runs the images and restores the backups that only the complete archives have. Those contain busybox, so they are kept beside the repository. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { untilSeen } from "../../scripts/fabric/poll.js";
import { PROJECT } from "../sources.js";
import { HOST, ReleasedHost } from "./released-host.js";
import { ARCHIVES, archiveOf } from "./released-list.js";
import { hasBlog, hasObjects, hasThreeStacks } from "./released-objects.js";

const completeArchive = (commit: string): string => join(PROJECT, "../shared/released", commit, "state.tgz");

/** Returns the type, mode, owner, size, time and name of each member, and a checksum of all their contents. */
function contentsOf(file: string, without: readonly string[] = []): { members: readonly string[]; sha256: string } {
  const tar = (...flags: readonly string[]): Buffer =>
    execFileSync("tar", ["-zf", file, ...without.map((name) => `--exclude=${name}`), ...flags], { maxBuffer: 1 << 26 });
  const listing = tar("--list", "--verbose", "--numeric-owner", "--full-time").toString();
  return {
    // The width of a column depends on the members before it.
    members: listing.replaceAll(/ +/g, " ").split("\n"),
    sha256: createHash("sha256").update(tar("--extract", "--to-stdout")).digest("hex"),
  };
}

test.serial("each archive of the repository is the complete one without the members that the list names", (t) => {
  for (const [commit, { leftOut }] of Object.entries(ARCHIVES)) {
    const own = contentsOf(archiveOf(commit));
    t.deepEqual(own, contentsOf(completeArchive(commit), leftOut), commit);
    t.is(contentsOf(completeArchive(commit)).members.length, own.members.length + leftOut.length, commit);
  }
});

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
    const host = await ReleasedHost.start(t, "2b5ef5b7", { file: completeArchive("2b5ef5b7") });
    const { cluster, archive } = host;
    await host.untilPrints("shop_web", "echo $PASSWORD", new RegExp(`^${archive.text("password.txt").trim()}\n$`));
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
    await host.untilPrints("shop_db", "cat /data/rows", /^(row\n){2,}$/);
  },
);

test.serial(
  "a state directory of 9a3bfbf0 runs its stack, loads its dump, and returns to its first release",
  async (t) => {
    const host = await ReleasedHost.start(t, "9a3bfbf0", { file: completeArchive("9a3bfbf0") });
    const { cluster, archive } = host;
    await host.untilPrints("shop_side", "wget -qO- 127.0.0.1", /^hello\n$/);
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
    await host.untilPrints("shop_db", "cat /data/rows", /^row\n$/);
    t.regex(
      cluster.control(["backup", "fetch", "--target", "archive", "hostdir--srv--shop-db", "rows", "-"]),
      /^row\n/,
    );

    t.is(host.inTask("shop_web", "cat", "/run/secrets/password"), "second");
    cluster.control(["stack", "rollback", "--yes", "--restore-values", "--detach", "shop"]);
    await host.untilPrints("shop_web", "cat /run/secrets/password", /^first$/);
  },
);

test.serial(
  "a state directory of 088627d5 runs its project, which an unchanged up leaves alone, and returns to its first release",
  async (t) => {
    const host = await ReleasedHost.start(t, "088627d5", { file: completeArchive("088627d5") });
    const { cluster, archive } = host;
    await host.untilPrints("blog_sorry", "echo runs", /^runs\n$/);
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
    await host.untilPrints("blog_db", "ls /data", /^rows\nseed\n$/);
    const files = "echo $GREETING; cat /www/link.html /conf/app.conf; ls '/www/my pages'";
    await host.untilPrints("blog_web", files, /^hello\s+second\s+two\s+gr.+e\.txt\n$/);
    const page = () => host.https("https://blog.internal/");
    await untilSeen("the route answers", page, (text) => text.trim() === "second", cluster.polling);

    const specs = () =>
      host.shown("service", "inspect", "blog_db", "blog_pair", "blog_sorry", "blog_web").map(({ spec }) => spec);
    const before = specs();
    t.is(host.tsctl("-s", cluster.socket, "-f", archive.path("blog/compose.yaml"), "up", "--no-wait"), "");
    t.deepEqual(specs(), before);

    cluster.control(["stack", "rollback", "--yes", "--restore-values", "--detach", "blog"]);
    await host.untilPrints("blog_web", files, /^hello\s+first\s+one\s/);
  },
);

function hasLayers(t: ExecutionContext, host: ReleasedHost): void {
  const layers = (stateDir: string) =>
    readdirSync(join(stateDir, "image-blobs"))
      .filter((name) => name.endsWith(".gz"))
      .sort();
  t.deepEqual(layers(host.cluster.stateDir(HOST)), layers(host.archive.path(`${HOST}/state`)));
}

// The tests above show that these objects run, so no engine is started.
for (const [commit, check] of [
  ["9a3bfbf0", hasObjects],
  ["088627d5", hasBlog],
] as const) {
  test.serial(`a cluster comes back from the backup that ${commit} made of its state`, async (t) => {
    const host = await ReleasedHost.start(t, commit, {
      file: completeArchive(commit),
      isRestored: true,
      hasEngine: false,
    });
    check(t, host);
    hasLayers(t, host);
  });
}

test.serial("a cluster comes back from the last backup that 6121a6a1a made of its state", async (t) => {
  const file = completeArchive("6121a6a1a");
  hasThreeStacks(t, await ReleasedHost.start(t, "6121a6a1a", { file, isRestored: true, hasEngine: false }));
});
