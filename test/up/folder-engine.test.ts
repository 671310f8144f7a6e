/** Tests a project's folder through `tsctl up`, as its containers see it. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { expectStatus } from "../cli/run.js";
import { sharedCluster } from "../cluster/shared-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";

const withCluster = sharedCluster("uf", { hosts: ["host1"], engines: {}, timeoutMs: 300_000 });

const FILE = `
x-idle: &idle { image: "127.0.0.1:1/folder:1", command: sleep 1000000, stop_signal: SIGKILL }
services:
  web: { <<: *idle, volumes: ["./site:/site:ro", "./app.conf:/app.conf", "/cache"] }
  db: { <<: *idle, volumes: ["./site/up:/up", "./data:/data", "$LOGS:/logs"] }
`;

test.serial("a project's files reach its containers, and what they write outlasts deployments", async (t) => {
  await withCluster(t, async (cluster) => {
    await cluster.engines.load(makeImage({ tags: ["127.0.0.1:1/folder:1"] }));
    const top = temporaryDirectory(t);
    const write = (files: Record<string, string>) => {
      for (const [name, text] of Object.entries(files)) {
        mkdirSync(dirname(join(top, name)), { recursive: true });
        writeFileSync(join(top, name), text);
      }
    };
    const tsctl = (status: number, ...args: string[]) =>
      expectStatus(t, cluster.socket, args, status, { LOGS: join(top, "new/logs") });
    const up = (status: number, checkout: string, ...flags: string[]) =>
      tsctl(status, "up", "-p", "shop", "-f", join(top, checkout, "compose.yaml"), ...flags);
    const inside = (service: string, script: string) => tsctl(0, "exec", `shop_${service}`, "sh", "-c", script);
    for (const one of "ab")
      write({ [`${one}/compose.yaml`]: FILE, [`${one}/site/index`]: "1", [`${one}/app.conf`]: "c" });
    write({ "a/site/up/seed": "s", "a/data/rows": "r" });

    const first = await up(0, "a", "--copy-once", "site/up", "--follow", "app.conf");
    t.regex(first, /\.\/data +stays where it is/);
    t.notRegex(first, /secret/);
    await inside("db", "printf w | tee -a /up/seed /data/rows /logs/log");
    t.is(await inside("web", "printf k > /cache/k; cat /site/index /site/up/seed /app.conf"), "1swc");
    t.is(["a/data/rows", "new/logs/log"].map((name) => readFileSync(join(top, name))).join(), "rw,w");
    t.regex(await up(0, "b"), /nothing to change/);

    write({ "b/site/index": "2", "b/app.conf": "d" });
    t.regex(await up(0, "b", "--dry-run"), /shop_web: its tasks are replaced\n {2}the files of \.\/site\n/);
    t.notRegex(await up(0, "b"), /shop_db updated/);
    t.is(await inside("web", "cat /site/index /site/up/seed /app.conf /cache/k; echo own > /app.conf"), "2swdk");

    write({ "b/app.conf": "e" });
    t.regex(await up(1, "b"), /\.\/app\.conf\s+was\s+changed\s+both/);
    t.regex(await up(0, "b", "--follow", "app.conf"), /former content is in \.tswarm-replaced\/\S+ of volume shop_dir/);
    t.is(await inside("web", "cat /app.conf"), "e");
  });
});

const application = (command: string): string => `
services:
  app:
    image: "127.0.0.1:1/folder:1"
    command: sh -c "cp /app.conf /tmp/read; ${command}"
    stop_signal: SIGKILL
    restart: always
    volumes: ["./db.json:/db.json", "./app.conf:/app.conf"]
`;

test.serial("no deployment and no rollback writes to a file in place, unless --follow names it", async (t) => {
  await withCluster(t, async (cluster) => {
    await cluster.engines.load(makeImage({ tags: ["127.0.0.1:1/folder:1"] }));
    const top = temporaryDirectory(t);
    const write = (name: string, text: string) => writeFileSync(join(top, name), text);
    const tsctl = (status: number, ...args: string[]) => expectStatus(t, cluster.socket, args, status);
    const up = (status: number, checkout: string, ...flags: string[]) =>
      tsctl(status, "up", "-p", "users", "-f", join(top, checkout, "compose.yaml"), ...flags);
    const inside = (script: string) => tsctl(0, "exec", "users_app", "sh", "-c", script);
    for (const checkout of ["node", "laptop"]) {
      mkdirSync(join(top, checkout));
      write(`${checkout}/compose.yaml`, application("exec sleep 1000000"));
      write(`${checkout}/db.json`, "ann");
      write(`${checkout}/app.conf`, "one");
    }
    await up(0, "node");
    await inside("printf ,bob >>/db.json");
    t.regex(await up(0, "laptop", "--strict"), /nothing to change/);

    write("node/compose.yaml", application("exit 1"));
    await up(1, "node", "--rollback-on-failure");
    write("node/compose.yaml", application("exec sleep 1000000"));
    write("node/app.conf", "two");
    t.regex(await up(0, "node"), /\.\/app\.conf +has changed/);
    t.is(await inside("cat /db.json /tmp/read"), "ann,bobtwo");
    t.regex(await tsctl(0, "stack", "rollback", "--yes", "users"), /edited on its node stay as they are/);
    await tsctl(0, "service", "rollback", "users_app");
    t.is(await inside("cat /db.json /tmp/read"), "ann,bobtwo");
    t.deepEqual(readdirSync(join(top, "node")), ["app.conf", "compose.yaml", "db.json"]);

    // More than fits into one message.
    write("laptop/app.conf", "3".repeat(5_000_000));
    t.regex(await up(1, "laptop", "--strict"), /your\s+\.\/db\.json\s+differs/);
    await up(0, "laptop", "--keep", "db.json", "--follow", "app.conf", "--dry-run");
    t.is(readFileSync(join(top, "node/app.conf"), "utf8"), "two");
    const replaced = await up(0, "laptop", "--strict", "--keep", "db.json", "--follow", "app.conf");
    t.is(readFileSync(join(/former content is in (\S+)/.exec(replaced)![1]!, "app.conf"), "utf8"), "two");
    t.is(await inside("printf ,cy >>/db.json; cat /db.json; wc -c </tmp/read"), "ann,bob,cy5000000\n");
    for (const checkout of ["node", "laptop"]) t.regex(await up(0, checkout, "--strict"), /nothing to change/);
  });
});
