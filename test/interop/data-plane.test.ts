/** Our data plane, and the features that only tswarm has, beside one of Docker's nodes and on a host that changes sides. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { MixedPair, PAIR, PAIR_HOSTS, PUBLISHED_PORT } from "./mixed-pair.js";
import { withHosts } from "./with-hosts.js";

test.serial(
  "published ports reach Docker's tasks, and a node that returns to Docker leaves the others' networks whole",
  (t) =>
    withHosts(t, "dp", PAIR_HOSTS, async (cluster, swarm) => {
      const pair = await MixedPair.start(cluster, swarm, "t", { shop: [] });
      const client = cluster.host("client").address;
      const clientsSeen = async () => {
        const answers = await pair.answers(pair.published("t"), 2 * PAIR.length, "/cgi-bin/client");
        return answers.map((answer) => answer.replace(/ 10\.64\.0\.\d+$/, " ingress"));
      };
      await pair.untilBothAnswer(pair.published("t"));
      t.deepEqual(await clientsSeen(), ["d ingress", "t ingress"]);
      for (const command of [["check"], ["members"], ["inspect", "shop", "--exit-code"]]) {
        const { status, stdout, stderr } = await cluster.outcomeMeanwhile(["net", ...command], "t");
        t.is(status, 0, stdout + stderr);
        t.is(stderr, command[0] === "check" ? "tsctl: warning: Docker's nodes are not checked: d\n" : "");
      }

      await pair.move("host");
      for (const host of PAIR) await pair.untilBothAnswer(pair.published(host));
      await pair.until("tasks see the client", async () => (await clientsSeen()).every((one) => one.endsWith(client)));

      // The host keeps its node id and its ingress address, which Docker now gossips.
      await pair.move("back");
      await pair.untilBothAnswer(pair.published("t"));
      await cluster.stopDaemon("t");
      await cluster.startDaemon("t");
      await pair.docker(
        "service",
        "create",
        "--detach",
        "--no-resolve-image",
        "--name",
        "late",
        "--constraint",
        "node.hostname==t",
        "--publish",
        "8081:80",
        "--env",
        "NODE=late",
        "web:1",
      );
      await pair.until(
        "a new task answers",
        async () => (await pair.get({ ...pair.published("t"), port: 8081 })) === "late",
      );
      await pair.untilBothAnswer(pair.published("t"));
      t.deepEqual(await clientsSeen(), ["d ingress", "t ingress"]);
    }),
);

test.serial("routes, ports on one address, schedules and backups work beside Docker's worker, or say why not", (t) =>
  withHosts(t, "df", PAIR_HOSTS, async (cluster, swarm) => {
    // A proxy needs a run folder in memory.
    await cluster.engines.separate(cluster.hosts);
    const pair = await MixedPair.start(cluster, swarm, "t", {});
    /** @param line arguments without spaces in them @returns all that was printed */
    const tsctl = async (line: string, more: readonly string[] = [], wanted = 0) => {
      const { status, stdout, stderr } = await cluster.outcomeMeanwhile([...line.split(" "), ...more], "t");
      t.is(status, wanted, `${line}: ${stdout}${stderr}`);
      return (stdout + stderr).trim();
    };
    const create = "service create --no-resolve-image --image web:1 --env NODE={{.Node.Hostname}}";
    const nodesOf = (service: string) =>
      tsctl(`service ps ${service} --filter desired-state=running --format {{.Node}}`);
    await pair.untilBothAnswer(pair.published("t"));

    t.log("a route");
    const enable = "ingress enable --email admin@example.test --acme-directory https://127.0.0.1:1/";
    t.regex(await tsctl(enable, [], 1), /d: the node runs Docker/);
    await tsctl(`${enable} --constraint node.hostname==t`);
    await tsctl(`${create} --name shop --replicas 2 --http-host shop.test --http-port 80 --http-certificate none`);
    t.is(await nodesOf("shop"), "t\nt");
    const route = { ...pair.published("t"), port: 80, host: "shop.test" };
    await pair.until("the route answers", async () => (await pair.get(route)) === "t");

    t.log("a scheduled job");
    const onDocker = `${create} --constraint node.hostname==d`;
    await tsctl(`${onDocker} --name tick --mode replicated-job --schedule`, ["*/5 * * * * *", "--", "echo", "ticked"]);
    await pair.until("a run has succeeded", async () => /succeeded/i.test(await tsctl("job runs tick")));
    await tsctl("job pause tick");
    t.regex(await tsctl("service logs tick"), /@d +\| ticked/);

    t.log("a label of backups");
    const share = join(cluster.directory, "share");
    const key = join(cluster.directory, "key");
    mkdirSync(share);
    writeFileSync(key, "0123456789abcdef".repeat(4));
    await tsctl("secret create key", [key]);
    await tsctl("backup-target create main --password-secret key --repository", [share]);
    const nightly = "--mount source=data,target=/data --label tswarm.backup.schedule=@daily";
    t.regex(
      await tsctl(`${onDocker} --name db ${nightly}`),
      /volume data may be created on a node that cannot .* Node d runs Docker/s,
    );
    await pair.until("the list says so", async () => /not backed up.*d runs Docker/s.test(await tsctl("volume ls")));
    t.regex(await tsctl("volume backup data", [], 1), /node d runs Docker/);
    t.regex(await tsctl("service plan --publish-add 127.0.0.1:5432:80 db"), /a new task would wait: .*Docker/s);

    t.log("a port that was open everywhere");
    const { address } = cluster.host("t");
    // Without IPVS Docker opens no port at all, so what counts is which ones it has learnt by gossip.
    const portsOnDocker = () =>
      swarm.docker("d", ["network", "inspect", "--verbose", "--format", "{{.Services.web.Ports}}", "ingress"]);
    t.is(await portsOnDocker(), `[Target: 80, Publish: ${PUBLISHED_PORT}]`);
    await tsctl(`service update --update-monitor 1s --publish-add ${address}:${PUBLISHED_PORT}:80 web`);
    await pair.until(
      "Docker has stopped its task",
      async () => (await swarm.docker("d", ["ps", "--quiet", "--filter", "name=web"])) === "",
    );
    t.is(await nodesOf("web"), "t");
    await pair.until("only our task answers", async () => (await pair.answers(pair.published("t"), 4)).join() === "t");
    await pair.until("Docker knows the service without its port", async () => (await portsOnDocker()) === "[]");

    t.regex(await tsctl("node promote d", [], 1), /node d runs Docker, and cannot be a manager/);
    t.regex(await tsctl("service history web"), /publish/);
  }),
);
