/** Tests a pipeline's way to a real manager: several addresses, and a certificate that expires. */
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { findProblems } from "../../src/diagnosis/find-problems.js";
import { takeSnapshot } from "../../src/diagnosis/take-snapshot.js";
import type { LeaderContext } from "../../src/manager/feature.js";
import { ownConnection } from "../../src/manager/features/monitoring/notifications/own-connection.js";
import { ManualClock } from "../manager/manual-clock.js";
import { TestCluster } from "../manager/test-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { execute, start as startTsctl } from "./run.js";

async function start(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, 0, { clock: new ManualClock(Date.now() - 60_000) });
  const folder = temporaryDirectory(t);
  // There is no Docker, so a build ends when it begins.
  const own = { TSWARM_CONFIG: folder, PATH: folder, DOCKER_HOST: `unix://${folder}/absent.sock` };
  const tsctl = (line: string, env = {}) => execute(line.split(" "), { ...own, ...env });
  const admin = async (line: string) => {
    const { status, stdout, stderr } = await tsctl(`-s ${cluster.socket} ${line}`);
    if (line !== "why") t.is(status, 0, stderr);
    return stdout;
  };
  const file = join(folder, "compose.yaml");
  writeFileSync(file, "services: { web: { image: web:$TAG, deploy: { replicas: 0 } } }");
  writeFileSync(join(folder, ".env"), "TAG=1");
  const deploy = `stack deploy --resolve-image never -c ${file} shop`;
  await admin(`${deploy} --detach`);
  const issue = (name: string, expiry: string) =>
    admin(`cluster client-certificate --stack shop --expiry ${expiry} -o ${folder}/${name}${expiry}.pem ${name}`);
  await issue("ci", "13d");
  const pipeline = (hosts: string, line: string) =>
    tsctl(line, { TSWARM_HOST: hosts, TSWARM_CERTIFICATE: `${folder}/ci13d.pem`, TAG: "2" });
  return { cluster, folder, tsctl, admin, issue, pipeline, deploy: `${deploy} --images-only` };
}

/** Returns another address of the manager. @param isDown is asked at each request, and ends the connection */
async function door(t: ExecutionContext, cluster: TestCluster, isDown: () => boolean): Promise<string> {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    const manager = connect(cluster.manager.remotePort!, "127.0.0.1");
    sockets.push(socket, manager);
    for (const one of [socket, manager]) one.on("error", () => undefined);
    socket.on("data", (part) => (isDown() ? socket.destroy() : manager.write(part)));
    manager.pipe(socket);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => {
    server.close();
    for (const one of sockets) one.destroy();
  });
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("a manager that is down is passed over, from a variable and from a context", async (t) => {
  const { cluster, folder, tsctl, pipeline } = await start(t);
  const down = await door(t, cluster, () => true);
  const up = await door(t, cluster, () => false);
  const { stdout, stderr } = await pipeline(`${down},${up}`, "service ls");
  t.regex(stdout, /shop_web/);
  t.true(
    stderr.startsWith(`tsctl: continuing with the manager ${up}, because tsctl cannot use the host ${down}: `),
    stderr,
  );
  t.is((await pipeline(`tcp://${up},tcp://${down}`, "service ls")).stderr, "");
  const none = await pipeline(`${down},${down}`, "service ls");
  t.is(none.status, 1);
  t.true(none.stderr.startsWith(`tsctl: no manager answers\n  ${down}: `), none.stderr);

  await tsctl(`context create shop -s ${down},${up} --certificate ${folder}/ci13d.pem`);
  t.like(JSON.parse(readFileSync(join(folder, "contexts.json"), "utf8")).contexts.shop, { socket: down });
  t.regex((await tsctl("--context shop service ls")).stdout, /shop_web/);
});

test("a deployment whose manager fails while it waits goes on with the next", async (t) => {
  t.timeout(120_000);
  const { cluster, folder, admin, deploy } = await start(t);
  // No node runs the task, so the deployment waits until the service is scaled down.
  await admin("service scale --detach shop_web=1");
  let isDown = false;
  let hasDropped = false;
  const first = await door(t, cluster, () => {
    hasDropped ||= isDown;
    return isDown;
  });
  const second = await door(t, cluster, () => false);
  const env = { TSWARM_HOST: `${first},${second}`, TSWARM_CERTIFICATE: `${folder}/ci13d.pem`, TAG: "2" };
  const running = startTsctl(`${deploy} --verify 0s --timeout 100s`.split(" "), env);
  await running.untilOutput(async () => undefined, /shop_web updated/);
  isDown = true;
  await cluster.until("a request is lost", () => hasDropped);
  await admin("service scale --detach shop_web=0");
  const { status, stderr } = await running.outcome;
  t.is(status, 0, stderr);
});

test("a certificate that has made a change is a warning two weeks before it expires, until it is renewed", async (t) => {
  const { cluster, admin, issue, pipeline, deploy } = await start(t);
  await issue("unused", "1d");
  t.notRegex(await admin("why"), /client certificate/);
  t.is((await pipeline(`127.0.0.1:${cluster.manager.remotePort}`, `${deploy} --detach`)).status, 0);
  const page = await admin("why");
  t.regex(page, /the client certificate ci expires at /);
  t.regex(page.replace(/ \\\n +/g, " "), /--revoke ci && tsctl cluster client-certificate --stack shop -o \S+ ci/);
  t.notRegex(page, /unused/);
  const leader = ownConnection({
    store: cluster.manager.store,
    handlerOf: () => undefined,
  } as unknown as LeaderContext);
  const problems = findProblems(await takeSnapshot(leader), Date.now());
  t.true(problems.some(({ key }) => key === "client-certificate/ci"));

  await admin("cluster client-certificate --revoke ci");
  await issue("ci", "15d");
  t.notRegex(await admin("why"), /client certificate/);
});

test("a certificate in a build context is a warning when it is written, and a build with it is refused", async (t) => {
  const { cluster, folder, tsctl, pipeline, deploy } = await start(t);
  writeFileSync(join(folder, "compose.yaml"), "services: { web: { build: . } }");
  const warning = /warning: \S+\.pem holds a key and is in the build context/;
  t.regex((await tsctl(`-s ${cluster.socket} cluster client-certificate -o ${folder}/new.pem new`)).stderr, warning);
  await cluster.join(1);
  // tsctl asks Docker for its builder before it reads the context.
  writeFileSync(join(folder, "docker"), "#!/bin/sh\n", { mode: 0o755 });
  const { status, stderr } = await pipeline(`127.0.0.1:${cluster.manager.remotePort}`, `${deploy} --build`);
  t.is(status, 1);
  t.regex(
    stderr,
    /nothing was built: the build context of web contains the key of a client .* in ci13d\.pem.* new\.pem/,
  );
});
