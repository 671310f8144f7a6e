/** Tests what users of a real manager are told about labels that are unknown or misplaced. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { startApi } from "../engine-api/swarm/api-user.js";
import { storeUnchecked } from "../manager/allow-lists/bed.js";
import { app, startShop } from "../manager/deployments/shop.js";
import { nodeId, TestCluster } from "../manager/test-cluster.js";
import { withOneLine } from "../one-line.js";
import { execute, type Outcome } from "./run.js";

/** With a digest, neither a registry nor a node is asked about the image. */
const IMAGE = `db@sha256:${"0".repeat(64)}`;
const MISSPELLED = "label tswarm.pre_start is unknown; did you mean tswarm.pre-start?";
const MISPLACED =
  "label tswarm.backup.schedule has no effect on a container; set it on the service (--label, or deploy.labels in Compose)";

function userOf({ socket }: TestCluster): (line: string) => Promise<Outcome> {
  return (line) => execute(["-s", socket, ...line.split(" ")]);
}

function fileWith(t: ExecutionContext, text: string): string {
  const folder = mkdtempSync(join(tmpdir(), "labels-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "compose.yaml"), text);
  return join(folder, "compose.yaml");
}

async function causes(tsctl: (line: string) => Promise<Outcome>): Promise<readonly string[]> {
  const problems = JSON.parse((await tsctl("why --format json")).stdout) as readonly { cause: string }[];
  return problems.map(({ cause }) => cause).filter((cause) => cause.startsWith("label "));
}

test("a misspelled label is warned of once, and is a problem until it is corrected", async (t) => {
  const tsctl = userOf(await TestCluster.start(t, 0));
  const created = await tsctl("service create -d --name db --replicas 0 -l tswarm.pre_start=migrate -- true");
  t.like(withOneLine(created), { status: 0, stderr: `tsctl: warning: ${MISSPELLED}\n` });
  t.like(await tsctl("service update -d --env-add A=1 db"), { status: 0, stderr: "" });
  t.deepEqual(await causes(tsctl), [MISSPELLED]);
  t.regex(
    (await tsctl("why db")).stdout,
    /one of its labels is ignored\n +Cause: .*\n +Did you mean tswarm.pre-start\?\n/,
  );
  t.like(await tsctl("service update -d --label-rm tswarm.pre_start db"), { status: 0, stderr: "" });
  t.deepEqual(await causes(tsctl), []);
  t.is((await tsctl("service rollback -d db")).status, 0);
});

test("a label that fails to restrict access is refused in one line", async (t) => {
  const tsctl = userOf(await TestCluster.start(t, 1));
  const stderr = "tsctl: label tswarm.publish_on is unknown; did you mean tswarm.publish-on?\n";
  t.like(withOneLine(await tsctl("service create -d --name db -l tswarm.publish_on=lo:80 -- true")), {
    status: 1,
    stderr,
  });
  await tsctl("service create -d --name db --replicas 0 -- true");
  t.like(withOneLine(await tsctl("service plan --label-add tswarm.publish_on=lo:80 db")), { status: 1, stderr });
  for (const line of [
    "network create -l tswarm.publish-on=lo:80 back",
    `node update --label-add tswarm.publish-on=lo:80 ${nodeId(1)}`,
  ]) {
    const refused = await tsctl(line);
    t.is(refused.status, 1, line);
    t.regex(oneLine(refused.stderr), /^tsctl: .*label tswarm.publish-on has no effect on a .*\n$/);
  }
});

test("a label of a service is refused on a network, a node, a secret and a config", async (t) => {
  const tsctl = userOf(await TestCluster.start(t, 1));
  for (const line of [
    "network create -l tswarm.rebalance=auto back",
    `node update --label-add tswarm.rebalance=auto ${nodeId(1)}`,
    `secret create -l tswarm.rebalance=auto key ${fileWith(t, "secret")}`,
    `config create -l tswarm.rebalance=auto site ${fileWith(t, "config")}`,
  ]) {
    const { status, stderr } = await tsctl(line);
    t.is(status, 1, line);
    t.regex(oneLine(stderr), new RegExp(`^tsctl: .*label tswarm.rebalance has no effect on a ${line.split(" ")[0]}; `));
  }
  t.deepEqual(await causes(tsctl), []);
});

test("a misplaced label is refused for every client, before the first change", async (t) => {
  const tsctl = userOf(await TestCluster.start(t, 0));
  const file = fileWith(t, `services: { db: { image: "${IMAGE}", labels: { tswarm.backup.schedule: "@daily" } } }`);
  for (const line of [
    `stack deploy -d -c ${file} shop`,
    `up -d -f ${file} -p shop`,
    `service create -d --container-label tswarm.backup.schedule=@daily --image ${IMAGE}`,
  ]) {
    const { status, stderr } = await tsctl(line);
    t.is(status, 1, line);
    t.true(oneLine(stderr).endsWith(`${MISPLACED}\n`), stderr);
  }
  t.is((await tsctl("service ls -q")).stdout + (await tsctl("network ls -q --filter name=shop")).stdout, "");
  const { user } = await startApi(t);
  const ContainerSpec = { Image: IMAGE, Labels: { "tswarm.backup.schedule": "@daily" } };
  t.like(await user.ask("POST /services/create", { body: { Name: "db", TaskTemplate: { ContainerSpec } } }), {
    status: 400,
    body: `rpc error: code = InvalidArgument desc = ${MISPLACED}`,
  });
});

test("a service that has a misplaced label can be scaled, corrected, returned to it and removed", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const tsctl = userOf(cluster);
  const id = (await tsctl("service create -d --name db --replicas 0 -- true")).stdout.trim();
  const labels = { "com.tswarm.pull": "always" };
  await storeUnchecked(cluster, id, labels);
  t.is((await causes(tsctl)).length, 1);
  for (const line of ["scale -d db=1", "scale -d db=0", "update -d --label-rm com.tswarm.pull db"])
    t.is((await tsctl(`service ${line}`)).status, 0, line);
  // An undo writes the previous labels as an update.
  await cluster.updateService(id, (spec) => ({ ...spec, annotations: { ...spec.annotations!, labels } }));
  t.is((await tsctl("service rm db")).status, 0);
});

test("unknown labels of networks, nodes and secrets are warned of", async (t) => {
  const tsctl = userOf(await TestCluster.start(t, 1));
  for (const line of [
    "network create -l tswarm.colour=red back",
    `node update --label-add tswarm.colour=red ${nodeId(1)}`,
    `secret create -l tswarm.colour=red key ${fileWith(t, "secret")}`,
  ]) {
    const { status, stderr } = await tsctl(line);
    t.is(status, 0, line);
    t.regex(oneLine(stderr), /^tsctl: warning: label tswarm.colour is unknown; /);
  }
  t.is((await causes(tsctl)).length, 2);
  t.regex((await tsctl(`why ${nodeId(1)}`)).stdout, /one of its labels is ignored/i);
});

test("the values of the cluster's labels are checked when they change", async (t) => {
  const running = await TestCluster.start(t, 0);
  const [cluster] = running.manager.store.view((read) => read.all("cluster"));
  const annotations = { ...cluster!.spec!.annotations!, labels: { "tswarm.placement.strategy": "pack" } };
  const request = {
    clusterId: cluster!.id,
    rotation: undefined,
    clusterVersion: cluster!.meta?.version,
    spec: { ...cluster!.spec!, annotations },
  };
  await t.throwsAsync(running.call(ControlService.updateCluster, request), {
    message: /"pack" is not spread or binpack$/,
  });
});

test("--strict fails on any warning, before the first change", async (t) => {
  const tsctl = userOf(await TestCluster.start(t, 0));
  const compose = (keys: string): string =>
    fileWith(t, `services:\n  db: { image: "${IMAGE}", deploy: { replicas: 0 }, ${keys} }`);
  const wrong = compose("labels: { tswarm.pull: always }");
  const cause = "label tswarm.pull is unknown; did you mean com.tswarm.pull?";
  const warning = `tsctl: warning: service db: ${cause}\n`;
  const deploy = (flags: string): Promise<Outcome> => tsctl(`stack deploy -dq --resolve-image never ${flags} shop`);
  const failure = (outcome: string): string => `${warning}tsctl: ${outcome}: --strict fails on the warning above\n`;

  t.like(withOneLine(await execute(["stack", "config", "-c", wrong])), { status: 0, stderr: warning });
  const offline = await execute(["stack", "config", "--strict", "-c", wrong]);
  t.like(withOneLine(offline), { status: 1, stdout: "", stderr: failure("nothing was printed") });
  t.like(withOneLine(await deploy(`--strict -c ${wrong}`)), {
    status: 1,
    stdout: "",
    stderr: failure("nothing was changed"),
  });
  t.is((await deploy(`--strict -c ${compose("container_name: db")}`)).status, 1);
  t.is((await tsctl("service ls -q")).stdout, "");

  t.like(withOneLine(await deploy(`-c ${wrong}`)), { status: 0, stderr: warning });
  t.deepEqual(await causes(tsctl), [cause]);
  t.is((await deploy(`--strict -c ${wrong}`)).status, 1, "a pipeline does not pass at its second try");
  t.like(await deploy(`--strict -c ${compose("ports: ['127.0.0.1:5432:5432']")}`), { status: 0, stderr: "" });
  t.deepEqual(await causes(tsctl), []);
  const opening = await deploy(`--strict -c ${compose("ports: ['5432:5432']")}`);
  t.regex(
    oneLine(opening.stderr),
    /opens on all addresses\ntsctl: nothing was changed: /,
    "a warning that needs the cluster",
  );
});

test("a Compose file is warned of for the labels of its volumes, networks and configs", async (t) => {
  const file = fileWith(
    t,
    `services: { db: { image: db, volumes: ["data:/data"], networks: [back] } }
volumes: { data: { labels: { tswarm.volume_scope: per-node } } }
networks: { back: { labels: { tswarm.http.host: a.test } } }
configs: { site: { content: text, labels: { tswarm.colour: red } } }`,
  );
  const { stderr } = await execute(["stack", "config", "--strict", "-c", file]);
  t.regex(
    oneLine(stderr),
    /service db: .*scope\?\n.*network stack_back: .*\n.*config stack_site: .*\n.* the 3 warnings above\n$/,
  );
});

test("the Engine API returns the warnings", async (t) => {
  const { user } = await startApi(t);
  const ContainerSpec = { Image: IMAGE };
  const Labels = { "tswarm.pre_start": "migrate" };
  const body = { Name: "db", Labels, Mode: { Replicated: { Replicas: 0 } }, TaskTemplate: { ContainerSpec } };
  t.like(await user.ask("POST /services/create", { body }), {
    status: 201,
    body: { Warnings: [MISSPELLED] },
  });
  const network = await user.ask("POST /networks/create", { body: { Name: "back", Driver: "overlay", Labels } });
  t.regex((network.body as { Warning: string }).Warning, /^label tswarm.pre_start is unknown/);
});

const PASTED = "\u200btswarm.allow-from";
const PASTED_TEXT =
  'label "\\u200btswarm.allow-from" has spaces, quotes or special characters in its name; write tswarm.allow-from';
const MASKED = "10.1.0.0,255.255.0.0";
const MASK_TEXT = "10.1.0.0 is followed by the netmask 255.255.0.0, but netmasks are not supported; write 10.1.0.0/16";

test("a pasted restriction is refused for every client, before the first change", async (t) => {
  const tsctl = userOf(await TestCluster.start(t, 0));
  for (const keys of [
    `deploy:\n      labels:\n        \u00a0\u00a0tswarm.allow-from: none`,
    "deploy:\n      labels:\n        - “tswarm.allow-from=none”",
    "labels:\n      “tswarm.publish-on”: lo:80",
    "labels:\n      - \u200btswarm.allow-to=none",
    "deploy:\n      labels:\n        tswarm.deny-from: 192.0.2.7",
    "deploy:\n      labels:\n        tswarm.allow-to: 10.1.0.0 255.255.0.0",
  ]) {
    const file = fileWith(t, `services:\n  db:\n    image: ${IMAGE}\n    ${keys}\n`);
    for (const line of [`stack deploy -d -c ${file} shop`, `up -d -f ${file} -p shop`]) {
      const { status, stderr } = await tsctl(line);
      t.is(status, 1, stderr);
      t.regex(oneLine(stderr), /^tsctl: nothing was changed: service shop_db: label .*\n$/m, `${line}: ${keys}`);
    }
  }
  t.is((await tsctl("service ls -q")).stdout + (await tsctl("network ls -q --filter name=shop")).stdout, "");
  for (const [line, text] of [
    [`service create -d -l ${PASTED}=none -- true`, PASTED_TEXT],
    [
      "service create -d -l \u00a0tswarm.allow-to=none -- true",
      '--label: the key "\\u00a0tswarm.allow-to" contains an invisible space character; write KEY=VALUE without spaces in the key',
    ],
    [`service create -d --allow-to ${MASKED} -- true`, `--allow-to: ${MASK_TEXT}`],
    [`ingress enable --email a@shop.test --trusted-proxy ${MASKED}`, `--trusted-proxy: ${MASK_TEXT}`],
    [`ingress policy set office allow=${MASKED}`, `policy office: allow: ${MASK_TEXT}`],
  ] as const) {
    const { status, stderr } = await tsctl(line);
    t.not(status, 0, line);
    t.is(oneLine(stderr).split("\n")[0], `tsctl: ${text}`);
  }
  const { user } = await startApi(t);
  const body = { Name: "db", Labels: { [PASTED]: "none" }, TaskTemplate: { ContainerSpec: { Image: IMAGE } } };
  t.like(await user.ask("POST /services/create", { body }), {
    status: 400,
    body: `rpc error: code = InvalidArgument desc = ${PASTED_TEXT}`,
  });
});

test("a service that has a pasted restriction is named, and can be scaled, rolled back and removed", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const tsctl = userOf(cluster);
  const succeeds = async (line: string): Promise<void> => {
    const { status, stderr } = await tsctl(line);
    t.is(status, 0, `${line}: ${stderr}`);
  };
  const id = (await tsctl("service create -d --name db --replicas 0 -- true")).stdout.trim();
  const labels = { [PASTED]: "none", "tswarm.allow-to": MASKED };
  await storeUnchecked(cluster, id, labels);
  const named = [PASTED_TEXT, `label tswarm.allow-to: ${MASK_TEXT}`];
  t.deepEqual((await causes(tsctl)).toSorted(), named);
  await succeeds("service scale -d db=1");
  await succeeds("service scale -d db=0");
  const correction = `service update -d --label-rm ${PASTED} --allow-to-rm 255.255.0.0 db`;
  await succeeds(correction);
  t.deepEqual(await causes(tsctl), []);
  await succeeds("service rollback --allow-opening -d db");
  t.deepEqual(cluster.service(id)!.spec!.annotations!.labels, labels);

  await succeeds(correction);
  // The manager accepts these labels now, as Docker's always does, so this refusal is tsctl's own.
  const again = await tsctl(`service update -d --label-add ${PASTED}=none db`);
  t.like(withOneLine(again), { status: 1, stderr: `tsctl: ${PASTED_TEXT}\n` });
  const withLabels = (wanted: Record<string, string>): Promise<unknown> =>
    cluster.updateService(id, (spec) => ({ ...spec, annotations: { ...spec.annotations!, labels: wanted } }));
  await t.throwsAsync(withLabels({ [PASTED]: "192.0.2.7" }), { message: /special characters/ });
  await withLabels(labels);
  t.deepEqual((await causes(tsctl)).toSorted(), named, "an undo writes the previous labels as an update");
  await succeeds("service rm db");
});

test("a stack that has a pasted restriction can be deployed again, and its correction rolled back", async (t) => {
  const { cluster, deploy, run, outcome } = await startShop(t);
  const web = () => cluster.manager.store.view((read) => read.all("service"))[0]!;
  const labels = () => web().spec!.annotations!.labels;
  const withLabel = (image: string): string => deploy({ web: app(image, {}, { [PASTED]: "none" }) });
  await run(deploy({ web: app("web:1") }));
  await storeUnchecked(cluster, web().id, { ...labels(), [PASTED]: "none" });
  await run(withLabel("web:2"));
  await run(deploy({ web: app("web:3") }));
  t.false(PASTED in labels());
  // The manager accepts the previous labels, as Docker's accepts any, so this refusal is tsctl's own.
  const stderr = `tsctl: nothing was changed: service shop_web: ${PASTED_TEXT}\n`;
  t.like(withOneLine(await outcome(withLabel("web:4"))), { status: 1, stderr });
  await run("stack rollback --yes --verify 0s shop");
  t.is(labels()[PASTED], "none");
});
