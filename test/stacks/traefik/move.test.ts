/** Tests a move from Traefik with `tsctl`, against a real manager. */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import test from "ava";
import { execute, start } from "../../cli/run.js";
import { TestCluster } from "../../manager/test-cluster.js";

const MAIN = fileURLToPath(new URL("../../../src/cli/main.js", import.meta.url));
const HASH = "$apr1$H6uskkkW$IgXLP6ewTrSuBkTrqE8wj/";
const ROUTER = [
  "traefik.http.routers.web.rule=Host(`a.test`)",
  "traefik.http.routers.web.middlewares=auth",
  "traefik.http.services.web.loadbalancer.server.port=80",
];
const WARNING = "route a.test has no counterpart of Traefik's middleware auth";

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

  const { status, stdout } = await tsctl("ingress", "convert", "web");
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
  const { status, stdout, stderr } = await run(stack(ROUTER), "ingress", "convert", "-c", "-");
  t.is(status, 1);
  t.regex(stderr, /^not converted: service web: router web stays closed: the middleware auth was not found\n/);
  const labels = stdout.match(/tswarm\..*/g) ?? [];
  t.regex((await deploy([...ROUTER, ...labels])).stderr, /nothing was changed: .*no policy unconverted-auth/);
  t.regex(
    (await deploy([...ROUTER, ...labels.slice(0, -1)])).stderr,
    new RegExp(`warning: service shop_web: ${WARNING}`),
  );
});
