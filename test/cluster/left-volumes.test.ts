/** Tests on real nodes that commands and `tsctl why` name the files that are left behind, and that surplus replicas hold nothing up. */
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";
import { withCluster } from "./with-cluster.js";

const WRITER = ["sh", "-c", "echo row >>/mnt/rows; exec sleep 1000000"];

test("files that are left behind are named, whatever the program", async (t) => {
  await withCluster(t, "lv", { hosts: ["host1", "host2", "host3"] }, async (cluster) => {
    /** @returns the standard error, with each message on one line */
    const tsctl = (line: string, more: readonly string[] = [], expected = 0): string => {
      const { status, stderr } = cluster.outcome([...line.split(" "), ...more]);
      t.is(status, expected, `${line}: ${stderr}`);
      return oneLine(stderr);
    };
    const problems = (target?: string): { kind: string; subject: { name: string }; cause: string }[] => {
      const answer = JSON.parse(cluster.outcome(["why", "--format", "json", ...(target ? [target] : [])]).stdout);
      return target ? answer.problems : answer;
    };
    const left = (target?: string) =>
      problems(target).flatMap(({ kind, subject }) => (kind === "volume-left-behind" ? subject.name : []));
    const file = join(cluster.directory, "compose.json");
    const deploy = (stack: string, service: string, volume: string, flags = "--prune", expected = 0, more = {}) => {
      const own = { "x-tswarm-process": true, command: WRITER, volumes: [`${volume}:/mnt`], ...more };
      writeFileSync(file, JSON.stringify({ services: { [service]: own }, volumes: { [volume]: {} } }));
      return tsctl(`stack deploy ${flags} -c ${file} ${stack}`, [], expected);
    };

    const mounts = "--mount source=rows,target=/mnt --mount source=unwritten,target=/srv";
    // Added replicas would stay with a volume that has files, so the tasks write only once they are spread.
    tsctl(`service create --name app ${mounts} -- sleep 1000000`);
    tsctl("service scale app=3");
    tsctl("service update app --", WRITER);
    t.deepEqual(left(), []);
    const warnings = tsctl("service scale app=1").match(/warning: .*/g) ?? [];
    t.regex(warnings.join("\n"), /^warning: volume rows has files on nodes host\d, host\d, where no task .*$/);
    t.deepEqual([left(), left("app")], [["rows"], ["rows"]]);
    t.log(cluster.outcome(["why"]).stdout);
    const listed = cluster.control(["volume", "ls", "--format", "{{.Name}} {{.Node}} {{.Size}} {{.Mountpoint}}"]);
    t.is(listed.match(/^rows host\d \S+B \/\S+$/gm)?.length, 3);
    const { cause } = problems("app")[0]!;
    t.notRegex(cause, /volume rm/, "each copy has rows of its own");
    const holder = /only the copy on node (host\d)/.exec(cause)![1];
    for (const host of ["host1", "host2", "host3"]) if (host !== holder) tsctl(`volume rm --force --node ${host} rows`);
    t.deepEqual(left(), []);

    const address = `unix://${localSockets(cluster.socketOf("host1")).docker}`;
    const docker = new DockerCliUser(t, {
      PATH: process.env.PATH,
      DOCKER_CONFIG: cluster.directory,
      DOCKER_HOST: address,
    });
    t.notRegex(tsctl("service update app --mount-rm /srv"), /warning/);
    t.regex(tsctl("service update app --mount-add source=other,target=/mnt"), /this change unmounts volume rows/);
    t.deepEqual(left(), ["rows"]);
    t.regex(await docker.warnings("service rollback --detach app"), /this change unmounts volume other/);
    await cluster.until("the rollback has left the other volume", () => left().join() === "other");
    t.regex(tsctl("service rm app"), /^volume rows stays on node host\d with its files\n$/);
    t.deepEqual(left(), []);

    deploy("shop", "old", "data");
    t.regex(
      deploy("shop", "new", "rows", "--prune --strict", 1),
      /shop_new does not get the data of shop_old; the data stays in volume shop_data/,
    );
    deploy("shop", "new", "rows");
    t.deepEqual(left("shop"), ["shop_data"]);
    t.regex(tsctl("stack rollback --yes shop"), /volume shop_rows/);
    t.deepEqual(left(), ["shop_rows"]);
    tsctl("volume rm shop_rows");
    const failing = { command: ["sh", "-c", "echo row >/mnt/rows; exit 1"] };
    t.regex(
      deploy("shop", "old", "tried", "--rollback-on-failure", 1, failing),
      /had mounted volume shop_tried .* files are kept on node/s,
    );
    tsctl("stack rm shop");
    t.deepEqual(left(), []);
    t.regex(deploy("shop", "new", "rows", "--strict", 1), /no service mounts volume shop_data of this stack any more/);

    const inFolder = (name: string, verb: string) =>
      tsctl(`${verb} -f ${join(cluster.directory, name, "compose.yaml")}`);
    const app = { "x-tswarm-process": true, command: WRITER, volumes: ["data:/mnt"] };
    const project = { services: { app }, volumes: { data: {} } };
    mkdirSync(join(cluster.directory, "blog"));
    writeFileSync(join(cluster.directory, "blog/compose.yaml"), JSON.stringify(project));
    for (const verb of ["up", "down", "up"]) t.notRegex(inFolder("blog", verb), /warning/);
    t.deepEqual(left(), []);
    inFolder("blog", "down");
    renameSync(join(cluster.directory, "blog"), join(cluster.directory, "news"));
    t.regex(inFolder("news", "up"), /if you have renamed project blog, its data is still in blog_data/);
    t.deepEqual(left(), ["blog_data"]);
    tsctl("down -p news");
    writeFileSync(join(cluster.directory, "news/compose.yaml"), JSON.stringify({ name: "blog", ...project }));
    inFolder("news", "up");
    t.is(cluster.control(["exec", "blog_app", "cat", "/mnt/rows"]), "row\n".repeat(3));

    // The hosts share a file system, so each of them has the very directory that is pinned.
    const share = join(cluster.directory, "share");
    mkdirSync(share);
    writeFileSync(join(share, "seed"), "");
    const pinning = `--label tswarm.volume.pin=/mnt --mount type=bind,source=${share},target=/mnt`;
    tsctl(`service create --detach --name shared ${pinning} --`, WRITER);
    const named = () => /hostdir--\S+share/.exec(cluster.control(["volume", "ls", "-q"]))?.[0];
    await cluster.until("the directory is listed", () => named() !== undefined);
    tsctl(`volume pin ${named()} --node host2`);
    await cluster.until("it runs", () => cluster.outcome(["exec", "shared", "true"]).status === 0);
    t.is(cluster.control(["volume", "ls"]).match(/hostdir--\S+share/g)?.length, 3);
    t.deepEqual(left("shared"), []);

    const single = (version: string) => ({
      environment: { version },
      deploy: { labels: { "tswarm.at-most-one": "true" } },
    });
    const surplus = /service one_db runs only 1 of 2 replicas/;
    deploy("one", "db", "data", "--strict", 0, single("1"));
    t.regex(tsctl("service scale one_db=2", [], 1), surplus);
    t.regex(deploy("one", "db", "data", "--strict", 0, single("2")), surplus);
    t.regex(tsctl("stack rollback --yes one"), /runs release/);
    tsctl("service scale --detach one_db=2");
    t.regex(tsctl("service update one_db --env-add version=3"), surplus);
    t.regex(tsctl("service rollback one_db"), surplus);
    await cluster.until("the replica is reported", () => problems("one_db").length > 0);
    t.like(problems("one_db"), [{ kind: "tasks-held", severity: "warning" }, undefined]);
  });
});
