/** Tests a move from Traefik with `tsctl`, against a real manager. */

import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import test from "ava";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { execute, start } from "../../cli/run.js";
import { TestCluster } from "../../manager/test-cluster.js";
import { temporaryDirectory } from "../../temporary-directory.js";

const MAIN = fileURLToPath(new URL("../../../src/cli/main.js", import.meta.url));
const HASH = "$apr1$H6uskkkW$IgXLP6ewTrSuBkTrqE8wj/";
const ROUTER = [
  "traefik.http.routers.web.rule=Host(`a.test`)",
  "traefik.http.routers.web.middlewares=auth",
  "traefik.http.services.web.loadbalancer.server.port=80",
];
const WARNING = `tswarm ignores Traefik's labels, so route a.test is served without the middleware "auth"`;

test("a route without Traefik's password gets a warning, until the printed commands have run", async (t) => {
  const { socket } = await TestCluster.start(t, 0);
  const tsctl = (...args: readonly string[]) => execute(["-s", socket, ...args]);
  const create = (name: string, labels: readonly string[]) =>
    tsctl(
      "service",
      "create",
      "-d",
      "--name",
      name,
      "--replicas",
      "0",
      ...labels.flatMap((one) => ["--label", one]),
      "--",
      "true",
    );
  await create("traefik", [`traefik.http.middlewares.auth.basicauth.users=ann:${HASH}`]);
  t.regex(
    (await create("web", [...ROUTER, "tswarm.http.host=a.test", "tswarm.http.port=80"])).stderr,
    new RegExp(WARNING),
  );
  const why = async (name: string) => (await tsctl("why", name)).stdout.replace(/\s+/g, " ");
  for (const name of ["web", "a.test"]) t.regex(await why(name), new RegExp(WARNING));

  const doubtful = await tsctl("ingress", "convert", "web");
  t.is(doubtful.status, 1);
  t.regex(doubtful.stdout, /policy=auth,unconverted-traefik-settings/);
  t.regex(doubtful.stderr, /Traefik's own settings were not found.*--assume-public/s);
  const { status, stdout } = await tsctl("ingress", "convert", "web", "--assume-public");
  t.is(status, 0);
  // The service has no task to wait for.
  const script = `tsctl() { "${process.execPath}" "${MAIN}" -s "${socket}" "$@"; }\n${stdout.replace("update", "update -d")}`;
  t.notRegex((await promisify(execFile)("sh", ["-ec", script])).stderr, /Traefik/);
  t.notRegex(await why("web"), /Traefik/);
  t.regex((await tsctl("ingress", "ls")).stdout, /DETAILS\na\.test .* basic-auth\n/);
  t.regex((await tsctl("service", "inspect", "--pretty", "web")).stdout, /Policies: +auth\n/);
});

test("what is not converted fails the command, and cannot be deployed", async (t) => {
  const { socket } = await TestCluster.start(t, 0);
  const stack = (labels: readonly string[]) =>
    JSON.stringify({ services: { web: { image: "web", deploy: { replicas: 0, labels } } } });
  const run = (input: string, ...args: readonly string[]) => start(["-s", socket, ...args], {}, { input }).outcome;
  const deploy = (labels: readonly string[]) =>
    run(stack(labels), "stack", "deploy", "-d", "--resolve-image", "never", "-c", "-", "shop");
  const { status, stdout, stderr } = await run(stack(ROUTER), "ingress", "convert", "--assume-public", "-c", "-");
  t.is(status, 1);
  t.regex(stderr, /^not converted: service web: router web stays closed: the middleware auth was not found\n/);
  const labels = stdout.match(/tswarm\..*/g) ?? [];
  t.regex(
    oneLine((await deploy([...ROUTER, ...labels])).stderr),
    /nothing was changed: .*policy unconverted-auth does not exist; that name is a placeholder for Traefik's middleware or router "auth"/,
  );
  t.regex(
    (await deploy([...ROUTER, ...labels.slice(0, -1)])).stderr,
    new RegExp(`warning: service shop_web: ${WARNING}`),
  );
});

test("the routers in a folder of Traefik's files become routes, by commands and by a stack", async (t) => {
  const { socket } = await TestCluster.start(t, 0);
  const tsctl = (...args: readonly string[]) => execute(["-s", socket, ...args]);
  const folder = temporaryDirectory(t);
  mkdirSync(join(folder, "rules/sites"), { recursive: true });
  const write = (name: string, content: object) => writeFileSync(join(folder, name), JSON.stringify(content));
  const rules = ["--traefik-file", join(folder, "rules")];
  t.regex((await tsctl("ingress", "convert", "--assume-public", ...rules)).stderr, /has no file that ends in \.yml/);
  write("rules/lan.yaml", { http: { middlewares: { lan: { ipAllowList: { sourceRange: ["10.0.0.0/8"] } } } } });
  write("rules/sites/nas.yml.example", { http: { routers: { old: {} } } });
  write("rules/sites/nas.yml", {
    http: {
      routers: { nas: { rule: "Host(`nas.test`)", middlewares: ["lan"], service: "nas" } },
      services: { nas: { loadBalancer: { servers: [{ url: "http://192.0.2.1:5000" }] } } },
    },
  });
  write("rules/traefik.yml", { entryPoints: { websecure: { address: ":443", http: { tls: {} } } } });
  write("app.yml", { services: { app: { image: "app", deploy: { replicas: 0 } } } });
  const routes = async () => (await tsctl("ingress", "ls")).stdout;
  const listed = /nas\.test .*route-nas.* upstream http:\/\/192\.0\.2\.1:5000/;

  for (const verb of ["create", "update"]) {
    const { status, stdout, stderr } = await tsctl("ingress", "convert", "--assume-public", ...rules);
    t.is(status, 0, stderr);
    t.regex(stdout, new RegExp(`^tsctl ingress policy set lan allow=10.0.0.0/8\ntsctl service ${verb} `));
    const script = `tsctl() { "${process.execPath}" "${MAIN}" -s "${socket}" "$@"; }\n${stdout}`;
    await promisify(execFile)("sh", ["-ec", script]);
    t.regex(await routes(), listed);
    t.regex((await tsctl("service", "inspect", "--pretty", "route-nas")).stdout, /Policies: +lan\n/);
  }

  await tsctl("service", "rm", "route-nas");
  const files = ["-c", join(folder, "app.yml")];
  const { stdout: input } = await tsctl("ingress", "convert", "--assume-public", ...files, ...rules);
  const deploy = ["stack", "deploy", "-d", "--resolve-image", "never", ...files, "-c", "-", "home"];
  t.like(await start(["-s", socket, ...deploy], {}, { input }).outcome, { status: 0 });
  t.regex(await routes(), listed);
});
