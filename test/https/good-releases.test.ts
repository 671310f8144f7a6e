/** Deploys Debian's servers 100 times. All of them work, although hardly any answers a GET of / at once with 200. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { BUILD } from "../../src/host/installation.js";
import { passes } from "../../src/model/ingress/check-results.js";
import { selfSignedCertificate } from "../../src/security/pki/self-signed.js";
import { receive } from "../monitoring/receiver.js";
import { alarmsOf } from "./false-alarms.js";
import { PYTHON_FILES } from "./programs/python-files.js";
import { nginxConfig } from "./projects/nginx-and-php.js";
import { useHttpsBed } from "./use-bed.js";

const PYTHON = "/usr/bin/python3 -B";
const GUNICORN = `${PYTHON} -m gunicorn --bind :8000 --threads 4`;
const ETCD =
  `${BUILD}/etcd-server/usr/bin/etcd --data-dir $$TASK --logger zap ` +
  "--listen-client-urls http://0.0.0.0:8000 --advertise-client-urls http://127.0.0.1:8000";
const NGINX = `${BUILD}/nginx/usr/sbin/nginx -e stderr -p . -g "pid $$TASK;" -c`;
const ORDERS = ["start-first", "stop-first"];
const RELEASES = 12;

interface Site {
  readonly name: string;
  /** For a shell in the cluster's folder. */
  readonly command: string;
  readonly protocol?: string;
}

const SITES: readonly Site[] = [
  { name: "api", command: ETCD },
  { name: "login", command: `${NGINX} login.conf` },
  { name: "grpc-c", command: `${PYTHON} grpc_server.py`, protocol: "h2c" },
  { name: "grpc-go", command: ETCD, protocol: "h2c" },
  { name: "websockets", command: `${PYTHON} websocket_server.py` },
  { name: "slow", command: `${GUNICORN} pages:slow` },
  { name: "tls", command: `${NGINX} tls.conf`, protocol: "https" },
  // It logs a traceback when a client leaves before the end of a page.
  { name: "large", command: `${PYTHON} -m http.server 8000` },
];

const bed = useHttpsBed(test, "gr", { hosts: ["host1", "host2"], timeoutMs: 240_000 });

function write(name: string, content: string): string {
  const file = join(bed().cluster.directory, name);
  writeFileSync(file, content);
  return file;
}

/** @returns the command's output */
async function deploy(t: ExecutionContext, site: Site, version: number, order: string): Promise<string> {
  const { name, command, protocol = "http" } = site;
  const host = `${name}.example.test`;
  const web = {
    "x-tswarm-process": true,
    command: ["sh", "-c", `cd ${bed().cluster.directory} && exec ${command}`],
    environment: { VERSION: String(version), TASK: "{{.Task.ID}}" },
    deploy: {
      update_config: { order },
      labels: { "tswarm.http.host": host, "tswarm.http.port": "8000", "tswarm.http.protocol": protocol },
    },
  };
  if (version === 1) await bed().point(host);
  const file = write(`${name}.yaml`, JSON.stringify({ services: { web } }));
  const words = ["stack", "deploy", "--rollback-on-failure", "-c", file, name];
  const { status, stdout, stderr } = await bed().cluster.outcomeMeanwhile(words);
  t.is(status, 0, `${name}, version ${version}: ${stderr}`);
  return stderr + stdout;
}

test("100 good deployments cause no failure, warning, problem or message", async (t) => {
  const { cluster } = bed();
  const { certificatePem, keyPem } = selfSignedCertificate({ commonName: "task", dnsNames: ["task"] }, Date.now());
  write("tls.pem", certificatePem + keyPem);
  write("tls.conf", nginxConfig("listen 8000 ssl; ssl_certificate tls.pem; ssl_certificate_key tls.pem; return 401;"));
  write("login.conf", nginxConfig("listen 8000; return 302 https://accounts.example.test/;"));
  for (const [name, text] of Object.entries(PYTHON_FILES)) write(name, text);
  write("index.html", "x".repeat(500_000));
  await bed().tsctl("update", "--dispatcher-heartbeat", "60s");
  await bed().enable();
  const { messages, twoHeartbeats } = await receive(cluster);

  const outputs: string[] = [];
  const quick = SITES.map(async (site) => {
    for (let version = 1; version <= RELEASES; version++)
      outputs.push(await deploy(t, site, version, ORDERS[version % 2]!));
  });
  const migrating = ORDERS.map(async (order) => {
    const site = { name: `migrating-${order}`, command: `${GUNICORN} pages:migrating` };
    await deploy(t, site, 1, order);
    outputs.push(await deploy(t, site, 2, order));
  });
  await Promise.all([...quick, ...migrating]);
  await twoHeartbeats();

  const alarms = await alarmsOf(cluster, outputs);
  const logs = await Promise.all(SITES.map(({ name }) => cluster.outcomeMeanwhile(["service", "logs", `${name}_web`])));
  const results = await Promise.all(SITES.map(({ name }) => bed().checkResults(`${name}_web`)));
  t.deepEqual(
    {
      ...alarms,
      messages: messages().map(({ title, message }) => `${title}: ${message}`),
      logged: logs.flatMap(
        ({ stdout, stderr }) =>
          /.*(traceback|broken pipe|reset by peer|\[(error|crit)\]).*/i.exec(stdout + stderr)?.[0] ?? [],
      ),
      passedWith: results
        .flat()
        .filter(passes)
        .map(({ status }) => status),
    },
    { warnings: [], problems: [], messages: [], logged: [], passedWith: [404, 302, 200, 200, 426, 200, 401, 200] },
  );
});
