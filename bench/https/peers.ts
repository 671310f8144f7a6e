/**
 * The proxies that the ingress is compared with. Each gets the path of the node's own HAProxy: a listening socket of the host, and the tasks' addresses from
 * within the ingress sandbox.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { listenTcp, openNamespace } from "../../netns/index.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { selfSignedCertificate } from "../../src/security/pki/self-signed.js";

const HEADERS = { "x-frame-options": "DENY", "x-content-type-options": "nosniff", "referrer-policy": "same-origin" };
/** The labels of a route with headers and compression, without "tswarm.http.". */
export const RULES: Readonly<Record<string, string>> = {
  ...Object.fromEntries(Object.entries(HEADERS).map(([name, value]) => [`header.${name}`, value])),
  hsts: "365d",
  compress: "true",
};

export class Peers {
  readonly #cluster: Cluster;
  readonly #node: string;
  readonly #name: string;
  readonly #servers: readonly string[];
  readonly #certificate: string;
  readonly #children: ChildProcess[] = [];

  /** @param name the host name that is routed @param servers as ADDRESS:PORT */
  constructor(cluster: Cluster, node: string, name: string, servers: readonly string[]) {
    this.#cluster = cluster;
    this.#node = node;
    this.#name = name;
    this.#servers = servers;
    const subject = { organization: "bench", organizationalUnit: "peer", commonName: name, dnsNames: [name] };
    const { certificatePem, keyPem } = selfSignedCertificate(subject, Date.now());
    this.#certificate = this.#write("peer.pem", certificatePem + keyPem);
  }

  /** Starts HAProxy with the least that does the job. */
  startHaproxy(port: number): Promise<number> {
    const config = `defaults
  mode http
  timeout connect 5s
  timeout client 1m
  timeout server 1m
frontend https
  bind fd@3 ssl crt ${this.#certificate} alpn h2,http/1.1
  http-request set-header X-Forwarded-For %[src]
  http-request set-header X-Forwarded-Proto https
  use_backend web if { req.hdr(host),field(1,:) -i ${this.#name} }
backend web
  balance roundrobin
${this.#servers.map((server, at) => `  server s${at} ${server}\n`).join("")}`;
    return this.#start(port, ["haproxy", "-db", "-f", this.#write("by-hand.cfg", config)]);
  }

  /** Starts Traefik with its defaults, and without its calls home. @param hasRules whether it does what {@link RULES} and the access log do */
  startTraefik(program: string, port: number, hasRules = false): Promise<number> {
    const middlewares = {
      headers: { headers: { stsSeconds: 31_536_000, customResponseHeaders: HEADERS } },
      compress: { compress: {} },
    };
    const web = { rule: `Host(\`${this.#name}\`)`, service: "web", tls: {} };
    const routes = {
      http: {
        routers: { web: hasRules ? { ...web, middlewares: Object.keys(middlewares) } : web },
        middlewares,
        services: { web: { loadBalancer: { servers: this.#servers.map((server) => ({ url: `http://${server}` })) } } },
      },
      tls: { certificates: [{ certFile: this.#certificate, keyFile: this.#certificate }] },
    };
    const log = ["--accesslog.format=json", `--accesslog.filepath=${join(this.#cluster.directory, "traefik.log")}`];
    return this.#start(port, [
      ...["sh", "-c", 'LISTEN_PID=$$ LISTEN_FDS=1 LISTEN_FDNAMES=https exec "$@"', "activate", program],
      ...[
        `--entrypoints.https.address=:${port}`,
        "--global.checknewversion=false",
        "--global.sendanonymoususage=false",
      ],
      ...(hasRules ? log : []),
      `--providers.file.filename=${this.#write(`traefik-${port}.yml`, JSON.stringify(routes))}`,
    ]);
  }

  stop(): void {
    for (const child of this.#children) child.kill("SIGKILL");
  }

  /** @returns the process id */
  async #start(port: number, command: readonly string[]): Promise<number> {
    using host = openNamespace(this.#cluster.host(this.#node).namespace);
    const listener = await listenTcp(host, { address: "0.0.0.0", port }, (socket) => socket.destroy());
    const { fd } = (listener as unknown as { readonly _handle: { readonly fd: number } })._handle;
    const sandbox = `tsw-${this.#cluster.nodeId(this.#node).slice(0, 8)}-sbx-ingress`;
    const [program, ...args] = inNamespaceCommand(sandbox, ["setpriv", "--pdeathsig", "KILL", ...command]);
    // Linux shares the CPU among sessions, and the node's HAProxy has its own.
    this.#children.push(spawn(program!, args, { stdio: ["ignore", "ignore", "inherit", fd], detached: true }));
    listener.close();
    return this.#children.at(-1)!.pid!;
  }

  #write(name: string, text: string): string {
    const path = join(this.#cluster.directory, name);
    writeFileSync(path, text);
    return path;
  }
}
