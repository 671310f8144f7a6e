/** Followed files on two real hosts, through a move, a conflict and a rollback, and with userns-remap. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { chosenEngine } from "../../scripts/fabric/engine-choice.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { PROJECT_FILES_LABEL, partTarget } from "../../src/model/stacks/project-files.js";
import { packFiles } from "../../src/model/stacks/project-files-archive.js";
import { filesOf } from "./node-files.js";

const IMAGE = makeImage({
  tags: ["web:1"],
  config: { Cmd: ["sleep", "1000000"], StopSignal: "SIGKILL", User: "nobody" },
});
const ENTRIES = [
  { target: "/app", readOnly: "a" },
  { target: "/data", follow: "a" },
];

let cluster: Cluster;
test.before(async (t) => {
  t.timeout(300_000);
  cluster = await Cluster.start({ tag: `pf${process.pid % 10_000}`, hosts: ["host1", "host2"], engines: {} });
  await cluster.engines.load(IMAGE);
  for (const name of ["v1", "v2"]) {
    const path = join(cluster.directory, name);
    writeFileSync(path, packFiles(filesOf({ a: name, b: name, run: "#!/bin/sh\necho ran" }))[0]!.data);
    await tsctl(`secret create ${name} ${path}`);
  }
});
test.after.always(() => cluster?.remove());

function tsctl(words: string, ...rest: readonly string[]): Promise<string> {
  return cluster.controlMeanwhile([...words.split(" "), ...rest]);
}

function create(name: string): Promise<string> {
  return tsctl(
    `service create --name ${name} --pull never --image web:1 --constraint node.hostname==host1 --update-monitor 1s`,
    ...["--container-label", `${PROJECT_FILES_LABEL}=${JSON.stringify(ENTRIES)}`],
    ...["--secret", `source=v1,target=${partTarget("a", "1")}`],
    ...["--mount", `src=${name},dst=/data,volume-subpath=part,volume-nocopy=true`],
  );
}

test.serial("files still follow after a move, and a rollback brings the old ones back", async (t) => {
  t.timeout(300_000);
  await create("web");
  await tsctl("exec web.1 sh -c", "printf own >/data/b");
  await tsctl("service update web --constraint-rm node.hostname==host1");
  await tsctl("volume move web --to host2");
  const secret = `source=v2,target=${partTarget("a", "1")}`;
  const { stderr } = cluster.outcome(["service", "update", "web", "--secret-rm", "v1", "--secret-add", secret]);
  t.regex(stderr.replace(/\s+/g, " "), /did not get the project's version of \/data\/b,/);
  t.is(await tsctl("run web cat /app/a /data/a /data/b"), "v2v2own");
  await tsctl("service rollback web");
  t.is(await tsctl("exec web.1 cat /app/a /data/a /data/b"), "v1v1own");
});

(chosenEngine().store === "classic" ? test.serial : test.serial.skip)(
  "with userns-remap the files are the user's",
  async (t) => {
    t.timeout(300_000);
    const ids = join(cluster.directory, "ids");
    writeFileSync(ids, "daemon:200000:65536\n");
    cluster.run("host1", [
      "sh",
      "-ec",
      `for one in uid gid; do mount --bind ${ids} /etc/sub$one; done; chmod o+x ${cluster.directory}`,
    ]);
    const engine = cluster.engines.of("host1");
    writeFileSync(engine.configFile, readFileSync(engine.configFile, "utf8").replace("{", '{"userns-remap":"daemon",'));
    await engine.restart();
    await engine.load(IMAGE);
    await cluster.until("host1 runs containers", () =>
      /host1 .*docker \d/.test(cluster.outcome(["node", "ls"]).stdout),
    );
    await create("mapped");
    const output = await tsctl("exec mapped.1 sh -ec", "/app/run; /data/run; touch /data/new; cat /proc/self/uid_map");
    t.regex(output, /^ran\nran\n +0 +200000 /);
  },
);
