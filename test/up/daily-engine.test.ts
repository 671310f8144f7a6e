/** Compose's daily flags, and input that is rare but valid, with real containers. */

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { execute } from "../cli/run.js";
import { sharedCluster } from "../cluster/shared-cluster.js";

const withCluster = sharedCluster("de", { hosts: ["host1"], engines: {}, timeoutMs: 400_000 });

const SCRIPT = "trap 'exit 0' TERM; trap 'touch /hup' HUP; while :; do sleep 1000 & wait; done";
const program = (more: object) => ({ image: "daily:1", command: ["sh", "-c", SCRIPT], ...more });
/** A command that ends once a file exists. */
const awaiting = (file: string) => [
  "sh",
  "-c",
  `for i in $(seq 600); do [ -e ${file} ] && exit; sleep 0.1; done; exit 1`,
];

test.serial("scale, no-recreate, exec, kill, port and ps do what they do under Compose", async (t) => {
  await withCluster(t, async (cluster) => {
    await cluster.engines.load(makeImage({ tags: ["daily:1"] }));
    const folder = join(cluster.directory, "shop");
    const file = join(folder, "compose.yaml");
    mkdirSync(join(folder, "keys"), { recursive: true });
    writeFileSync(Buffer.from(join(folder, "keys/caf\xe9"), "latin1"), "key");
    const write = (version: string, more: object = {}) => {
      writeFileSync(join(folder, "token"), version);
      const web = program({
        ports: ["8080:80", "127.0.0.1:5353:53/udp"],
        environment: { V: version },
        secrets: ["token"],
      });
      const db = program({
        secrets: ["keys"],
        security_opt: ["systempaths=unconfined"],
        healthcheck: { test: "true", interval: "1s", timeout: "1d" },
      });
      const secrets = { keys: { file: "keys" }, token: { file: "token" } };
      writeFileSync(file, JSON.stringify({ services: { web, db, ...more }, secrets }));
    };
    const run = async (words: readonly string[], expected = 0) => {
      const { status, stdout, stderr } = await execute(["-s", cluster.socket, ...words], { COMPOSE_FILE: file });
      t.is(status, expected, `${words.join(" ")}: ${stderr}`);
      return expected === 0 ? stdout : stderr;
    };
    const tsctl = (line: string, expected = 0) => run(line.split(" "), expected);
    const up = (flags: string, expected = 0) => tsctl(`up --resolve-image never --verify 0s ${flags}`, expected);

    write("1");
    await up("--quiet-pull --scale web=2");
    t.is(await tsctl("ps --format {{.Name}}:{{.Health}}"), "shop_db.1:healthy\nshop_web.1:\nshop_web.2:\n");
    t.regex(await tsctl("ps"), /^NAME.* PORTS +HEALTH\n/);
    t.is(await run(["exec", "db", "sh", "-c", "cat /run/secrets/keys/caf$(printf '\\351')"]), "key");
    await tsctl("exec db grep -q /proc/sys /proc/mounts", 1);
    await tsctl("exec --index 1 web grep -q /proc/sys /proc/mounts");

    t.is(await tsctl("port web 80"), "0.0.0.0:8080\n");
    t.is(await tsctl("port --protocol udp --index 2 web 53"), "127.0.0.1:5353\n");
    t.regex(oneLine(await tsctl("port web 81", 1)), /does not publish port 81\/tcp; it publishes .*8080->80/);

    await run(["exec", "-d", "--index", "2", "web", "sh", "-c", "until [ -e /hup ]; do sleep 0.1; done; touch /seen"]);
    t.regex(await tsctl("exec -d db nonsense", 1), /nonsense/);
    await tsctl("exec --index 3 web true", 1);
    const before = await tsctl("ps -q");
    t.deepEqual((await tsctl("kill -s HUP web")).trim().split("\n").sort(), ["shop_web.1", "shop_web.2"]);
    await run(["exec", "web.2", ...awaiting("/seen")]);
    await tsctl("exec web.1 test -e /seen", 1);

    write("2", { sharer: program({ secrets: ["token"] }) });
    t.regex(await up("--no-recreate", 1), /service web would be replaced/);
    write("2", { cache: program({}) });
    await up("--no-recreate --remove-orphans --scale web=3");
    const after = (await tsctl("ps -q")).trim().split("\n");
    t.deepEqual(
      [
        after.length,
        before
          .trim()
          .split("\n")
          .filter((id) => !after.includes(id)),
      ],
      [5, []],
    );
    await tsctl("stop web");
    await up("--no-recreate web");
    t.is(await run(["exec", "web.3", "sh", "-c", "echo $V $(cat /run/secrets/token)"]), "1 1\n");
    await up("--scale web=1");
    t.is(await run(["exec", "web", "sh", "-c", "echo $V $(cat /run/secrets/token)"]), "2 2\n");
    t.regex(await up("--scale wbe=1", 2), /no service "wbe" to scale.*being deployed are web, db, cache/s);
    await tsctl("down");
  });
});
