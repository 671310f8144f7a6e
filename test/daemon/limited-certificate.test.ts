/** Tests a pipeline's certificate with tsctl, through a manager that does not lead. */

import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { until } from "../../scripts/fabric/poll.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { type DaemonHost, DaemonHosts } from "./daemon-host.js";

const CONTROL = new URL("../../src/cli/main.js", import.meta.url).pathname;
const RULE = "this certificate may only push images, and change the images of stack shop";

const shop = (tag: string, more = "") => `services:
  web:
    image: web:${tag}
    secrets: [key]
    configs: [page]
    volumes: ["data:/data"]
    ${more}
  job: { image: "web:${tag}", deploy: { mode: replicated-job, labels: { tswarm.schedule: "@daily" } } }
  proxy: { image: "proxy:1", volumes: ["/var/run/docker.sock:/var/run/docker.sock"] }
secrets: { key: { file: key } }
configs: { page: { content: hello } }
volumes: { data: {} }
`;
const BANK = `services: { db: { image: "db:1", environment: { PASSWORD: hunter2 }, configs: [vault] } }
configs: { vault: { content: hunter2 } }
`;

test("a limited certificate changes the images of its stack, and sees and changes nothing else", async (t) => {
  t.timeout(300_000);
  const { hosts, directory } = new DaemonHosts(t, "limit", 2);
  const [leader, follower] = hosts as readonly [DaemonHost, DaemonHost];
  const tsctl = (line: string) => {
    const [program, ...rest] = inNamespaceCommand(leader.host.namespace, [
      process.execPath,
      CONTROL,
      ...line.split(" "),
    ]);
    const options = { env: { PATH: process.env.PATH, HOME: directory }, cwd: directory, timeout: 60_000 };
    return new Promise<string>((resolve) => {
      execFile(program!, rest, options, (error, out, err) => resolve(`${out}${err}exit ${error?.code ?? 0}`));
    });
  };
  const admin = (line: string) => tsctl(`-s ${leader.control} ${line}`);
  const pipeline = (line: string, file = "ci.pem") =>
    tsctl(`-s ${follower.host.address}:2377 --certificate ${file} ${line}`);
  const deploy = (as: typeof admin, text: string, stack = "shop") => {
    writeFileSync(join(directory, `${stack}.yaml`), text);
    return as(`stack deploy --detach --resolve-image never -c ${stack}.yaml ${stack}`);
  };
  const update = (flags: string, file?: string) =>
    pipeline(`service update --detach --no-resolve-image ${flags}`, file);
  const image = () => admin("service inspect --format {{.Spec.TaskTemplate.ContainerSpec.Image}} shop_web");

  await Promise.all(hosts.map((one) => one.start("--engine-socket", "off")));
  const begun = await leader.node.init({ advertiseAddr: leader.host.address });
  await follower.node.join({ remoteAddrs: [begun.managerAddr], joinToken: begun.managerJoinToken });
  t.regex(await deploy(admin, BANK, "bank"), /exit 0$/);
  for (const key of ["old", "new"]) {
    writeFileSync(join(directory, "key"), key);
    await until("all managers have reported their features", async () =>
      /exit 0$/.test(await deploy(admin, shop("1"))),
    );
  }
  t.regex(
    await admin("cluster client-certificate --stack shop ci"),
    /warning: service shop_proxy has access to its host by bind mounts/,
  );
  t.regex(
    await admin("cluster client-certificate --service bank_db --service bank_bd dba"),
    /warning: service bank_bd does not exist/,
  );
  t.regex(
    await admin("cluster client-certificate"),
    /^ci +change images of stack shop .*\ndba +change images of services bank_db, bank_bd /m,
  );
  await until("the follower knows the certificates", async () =>
    /bank_db/.test(await pipeline("service ls", "dba.pem")),
  );

  t.regex(await deploy(pipeline, shop("2")), /exit 0$/);
  t.is(await image(), "web:2\nexit 0");
  t.regex(await pipeline("stack history shop"), /^3 .* certificate ci .* detached\s+exit 0$/m);
  t.is(await pipeline("stack history bank"), `tsctl: ${RULE}\nexit 1`);
  t.is(await pipeline("stack rollback --yes shop"), `tsctl: ${RULE}\nexit 1`);
  // A rollback goes to a version that has converged, which without an engine only one without replicas does.
  t.regex(await admin("service scale --verify 0s shop_web=0"), /exit 0$/);
  await until("the follower has it", async () => /update completed/.test(await pipeline("service inspect shop_web")));
  t.regex(await update("--image web:3 shop_web"), /exit 0$/);
  t.regex(await pipeline("service rollback --detach shop_web"), /exit 0$/);
  t.is(await image(), "web:2\nexit 0");
  t.regex(await admin("service history shop_web"), /certificate ci/);
  t.regex(await update("--image db:2 bank_db", "dba.pem"), /exit 0$/);

  t.regex(
    oneLine(await deploy(pipeline, shop("4", "user: root"))),
    /nothing was changed: cannot change the setting "user" of service shop_web; this certificate may only/,
  );
  t.regex(
    oneLine(await deploy(pipeline, shop("4").replace("hello", "bye"))),
    /nothing was changed: the config \S+ would be created/,
  );
  t.regex(
    oneLine(await deploy(pipeline, shop("4").replace("image: web:4", "image: db:2"))),
    /nothing was changed: service shop_web cannot use db:2, because that image belongs to service bank_db; this certificate may only/,
  );
  t.regex(oneLine(await update("--image proxy:2 shop_proxy")), /has access to its host by bind mounts.*\nexit 1$/);
  t.regex(await update("--image web:4 shop_web", "dba.pem"), /exit 1$/);
  t.is(await image(), "web:2\nexit 0");
  const withoutSecrets = shop("5", "env_file: absent").replace("file: key", "file: absent");
  t.regex(await deploy((line) => pipeline(line.replace("--detach", "$& --images-only")), withoutSecrets), /exit 0$/);
  t.is(await image(), "web:5\nexit 0");
  // A rollback would undo the administrator's change.
  t.regex(await admin("service update --detach --user nobody shop_web"), /exit 0$/);
  await until("the follower has it", async () => /nobody/.test(await pipeline("service inspect shop_web")));
  t.regex(await pipeline("service rollback --detach shop_web"), /cannot change the setting "user" of service shop_web/);
  t.regex(await admin("service scale --detach shop_web=1"), /exit 0$/);
  await until("the follower has the task", async () => /shop_web\.1/.test(await pipeline("service ps shop_web")));

  const refused = [
    "service rm shop_web",
    "exec shop_web.1 sh",
    "unlock-key",
    "events --since 1h --until 0s",
    "network create more",
  ];
  for (const [at, said] of (await Promise.all(refused.map((line) => pipeline(line)))).entries())
    t.regex(said, /exit 1$/, refused[at]);
  t.is(await pipeline("service rm shop_web"), `tsctl: ${RULE}\nexit 1`);
  const id = (await admin("service inspect --format {{.ID}} bank_db")).split("\n")[0];
  const reads = [
    "join-token -q manager",
    "cluster inspect --format json",
    "service ls --format json",
    "task ls --format json",
    "config ls --format json",
    `service inspect ${id}`,
    `service history ${id}`,
  ];
  for (const [at, said] of (await Promise.all(reads.map((line) => pipeline(line)))).entries())
    t.notRegex(said, /SWMTKN|hunter2|bank_vault|db:/, reads[at]);

  // tsctl's arguments are split at spaces here, so the check has tabs.
  const check = "--health-interval 100ms --health-retries 1 --health-cmd echo\twrong\thunter3\t$KEY;false";
  await admin(`service create -d --name ill --restart-condition none --env KEY=hunter2 ${check} -- /bin/sleep 1000`);
  const failure = /task ill\.1 .* failed: .*status 1: \(hidden\)/;
  await until("the check's output is logged", () => failure.test(leader.log));
  const listed = await admin("service ps --no-trunc ill");
  t.regex(listed, /\(hidden\)/);
  t.notRegex(listed, /hunter/);
  for (const { log } of hosts) t.notRegex(log, /hunter/);

  await admin("cluster client-certificate --revoke ci");
  await until("it is refused", async () => /was revoked/.test(await pipeline("service ls")));
});
