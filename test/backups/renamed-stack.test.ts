/** Renames a stack on real nodes, and follows the advice of the deployment's warning. */

import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { withCluster } from "../cluster/with-cluster.js";

test("the warning's advice takes the data along, with a target and without one", async (t) => {
  await withCluster(t, "br", { hosts: ["host1", "host2"] }, async (cluster) => {
    const at = (name: string) => join(cluster.directory, name);
    const tsctl = (line: string, ...more: readonly string[]) => cluster.control([...line.split(" "), ...more]);
    const outcome = (line: string) => cluster.outcome(line.split(" "));
    /** The task writes its stack's name into an empty volume. @returns the warnings */
    const deploy = (stack: string, volume = {}, verb = "deploy --strict") => {
      const command = ["sh", "-c", `[ -e /mnt/maker ] || echo ${stack} >/mnt/maker; exec sleep 1000000`];
      const db = { "x-tswarm-process": true, command, volumes: ["data:/mnt"] };
      writeFileSync(at("compose.json"), JSON.stringify({ services: { db }, volumes: { data: volume } }));
      const { status, stderr } = outcome(`stack ${verb} ${stack} -c ${at("compose.json")}`);
      t.is(status, 0, stderr);
      return oneLine(stderr).match(/(?<=warning: ).*/g) ?? [];
    };
    const untilData = (stack: string, maker: string) =>
      until(
        `${stack} has the data of ${maker}`,
        () => outcome(`exec ${stack}_db cat /mnt/maker`).stdout === `${maker}\n`,
      );

    t.deepEqual(deploy("shop"), []);
    await untilData("shop", "shop");
    t.deepEqual(deploy("store", {}, "diff"), [], "a copy beside the running stack is no rename");
    tsctl("stack rm shop");
    t.deepEqual(deploy("store"), [
      'stack store starts with empty volumes; if you have renamed stack shop, deploy with the former names under "volumes:" in the file: "name: shop_data"',
    ]);
    await untilData("store", "store");
    t.regex(deploy("store", { name: "shop_data" }, "deploy").join(), /^[^,]*unmounts volume store_data[^,]*$/);
    await untilData("store", "shop");
    tsctl("stack rm store");
    await until("the empty volume is removed", () => outcome("volume rm store_data").status === 0);

    mkdirSync(at("nas"));
    writeFileSync(at("key"), randomBytes(32).toString("hex"));
    tsctl("secret create key", at("key"));
    tsctl("backup-target create nas --no-nightly --password-secret key --repository", at("nas"));
    const [warning = "", ...others] = deploy("market");
    t.deepEqual(others, []);
    await untilData("market", "market");
    const [create = "", restore = ""] = /"tsctl (.*)"/.exec(warning)![1]!.split(" && tsctl ");
    tsctl(create);
    t.regex(oneLine(outcome(restore.replace(" --replace", "")).stderr), /market_data already exists.*--replace/);
    t.regex(oneLine(outcome(restore).stderr), /replaces volume market_data.*\n.*nothing was changed, .* add --force/);
    tsctl(restore, "--force");
    await untilData("market", "shop");
    t.regex(tsctl("volume ls"), /market_data\.before-restore-/);
    t.deepEqual(deploy("market"), []);

    tsctl(
      "service create --name other --mount source=other,target=/mnt --label",
      "tswarm.backup.dump=echo rows",
      "--",
      "sleep",
      "1000000",
    );
    tsctl("backup create other");
    t.regex(
      outcome("backup restore other --as market_data --replace --force").stderr,
      /is a dump, which cannot replace/,
    );
  });
});
