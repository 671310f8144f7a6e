/** Tests HTTPS upstreams against Apache, which answers 421 unless SNI and Host lead to sites with one certificate. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import test, { type ExecutionContext } from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { selfSignedCertificate } from "../../src/security/pki/self-signed.js";
import { send } from "../agent/ingress/haproxy/clients.js";
import { RunningHaproxy } from "../agent/ingress/haproxy/running-haproxy.js";
import { Task } from "../agent/ingress/haproxy/tasks.js";
import { plain, withRules } from "../agent/ingress/haproxy/wanted.js";
import { PROJECT } from "../sources.js";
import { temporaryDirectory } from "../temporary-directory.js";

const APACHE = `${PROJECT}/build/apache2-bin/usr`;
const SITES = ["first.test", "nas.test", "shop.test", "blog.test", "task.test"];

/** Each site has a certificate of its own, and answers with its name. @returns where Apache listens, and the file with the certificates */
async function startApache(t: ExecutionContext) {
  const directory = temporaryDirectory(t);
  chmodSync(directory, 0o755);
  const placeholder = await Task.start(t, "apache");
  placeholder.stop();
  const { address, port } = placeholder;
  const certificates: string[] = [];
  const sites = SITES.map((name) => {
    const { certificatePem, keyPem } = selfSignedCertificate({ commonName: name, dnsNames: [name] }, Date.now());
    certificates.push(certificatePem);
    mkdirSync(`${directory}/${name}`);
    writeFileSync(`${directory}/${name}/site`, name);
    writeFileSync(`${directory}/${name}.pem`, certificatePem + keyPem);
    const lines = [`ServerName ${name}`, `DocumentRoot ${name}`, "SSLEngine on", `SSLCertificateFile ${name}.pem`];
    return ["<VirtualHost *>", ...lines, "</VirtualHost>"].join("\n");
  });
  const config = [
    ...["mpm_event", "authz_core", "ssl"].map(
      (name) => `LoadModule ${name}_module ${APACHE}/lib/apache2/modules/mod_${name}.so`,
    ),
    `Listen ${address}:${port}`,
    "ServerName first.test",
    "User nobody",
    "Group nogroup",
    "PidFile pid",
    "DefaultRuntimeDir .",
    "ErrorLog errors",
    "SSLStrictSNIVHostCheck on",
    ...sites,
  ];
  writeFileSync(`${directory}/config`, config.join("\n"));
  writeFileSync(`${directory}/roots.pem`, certificates.join(""));
  const args = ["-d", directory, "-f", "config", "-D", "FOREGROUND"];
  // Apache signals its whole process group when it stops.
  const apache = spawn(`${APACHE}/sbin/apache2`, args, { stdio: ["ignore", "ignore", "inherit"], detached: true });
  const exited = once(apache, "exit");
  t.teardown(async () => void (apache.kill() && (await exited)));
  await once(apache, "spawn");
  return { address, port, roots: `${directory}/roots.pem` };
}

test("Apache serves the upstream's name, or the client's host if the upstream has none", async (t) => {
  const { address, port, roots } = await startApache(t);
  process.env.SSL_CERT_FILE = roots;
  const named = { upstream: { url: `https://nas.test:${port}`, skipsVerification: false } };
  const unnamed = { upstream: { url: `https://${address}:${port}`, skipsVerification: true } };
  const requestHeaders = [{ name: "host", value: "nas.test" }];
  const routes = [
    withRules(plain("nas.test", "out"), named),
    withRules(plain("first.test", "out"), named),
    withRules(plain("files.test", "out"), { ...named, requestHeaders }),
    ...["shop.test", "blog.test"].map((host) => withRules(plain(host, "out"), unnamed)),
    withRules(plain("photos.test", "out"), { ...unnamed, requestHeaders }),
    plain("task.test", "web"),
  ];
  const servers = { web: [{ taskId: "apache", address, port, isH2c: false, isTls: true }] };
  const proxy = await RunningHaproxy.start(t, { routes, servers }, { resolve: async () => [address] });
  const siteOf = async (host: string) => {
    const { status, body } = await send(proxy, `http://${host}/site`);
    return status === 200 ? body : status;
  };
  await until("Apache answers", async () => (await siteOf("nas.test")) !== 503);
  const sites = [];
  for (const { host } of routes) sites.push(await siteOf(host));
  t.deepEqual(sites, ["nas.test", 421, "nas.test", "shop.test", "blog.test", "nas.test", "task.test"]);
});
