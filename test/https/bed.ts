/**
 * A cluster for tests of HTTPS. Beside its nodes it has the host "ca", with pebble and the name server that all hosts ask, and the host "client". No host has
 * a default route, so nothing reaches a real CA or name server.
 */
import { execFile } from "node:child_process";
import type { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import { connectTcp, listenTcp, openNamespace } from "../../netns/index.js";
import { Cluster } from "../../scripts/fabric/cluster.js";
import type { ClusterOptions } from "../../scripts/fabric/cluster-options.js";
import { NAME_SERVER } from "../../scripts/fabric/engine-host.js";
import { Operator } from "../../scripts/fabric/operator.js";
import type { Outcome } from "../../scripts/fabric/tsctl.js";
import { IngressService, type IngressStatus } from "../../src/api/generated/tswarm/v1/ingress.js";
import type { CheckResult } from "../../src/api/generated/tswarm/v1/route_checks.js";
import { BUILD } from "../../src/host/installation.js";
import { checkResults } from "../../src/model/ingress/check-results.js";
import { callUnary, openChannel } from "../../src/rpc/client-call.js";
import { grpcTarget, skipVerifyCredentials } from "../../src/security/transport.js";
import { httpreqListener } from "./httpreq-server.js";
import { type Pebble, startPebble } from "./pebble.js";
import type { Echo } from "./programs/backend.js";

export const CA = "ca";
export const CLIENT = "client";
export const BACKEND: readonly string[] = [process.execPath, join(BUILD, "test/https/programs/backend.js")];

const TIMEOUT_MS = 60_000;
/** A poll that gets no answer in this time is only repeated. */
const POLL_TIMEOUT_MS = 3000;

export interface HttpsBedOptions extends Omit<ClusterOptions, "clients" | "ownMounts"> {
  /** The lifetime of pebble's certificates. */
  readonly validitySeconds?: number;
  /** The root that the client trusts, in PEM. Default: that of the bed's pebble. */
  readonly root?: string;
}

export interface AcmeDirectory {
  readonly directory: string;
  readonly rootsFile: string;
}

export interface RequestOptions {
  readonly path?: string;
  /** The root that is trusted, in PEM. Default: that of pebble. */
  readonly root?: string;
  readonly timeoutMs?: number;
}

export interface Answer {
  readonly status: number;
  readonly body: string;
  readonly certificate: X509Certificate;
}

export class HttpsBed {
  /** The root of pebble's certificates, as a file for clients. */
  readonly rootFile: string;
  /** The TXT records that the leader has asked for, and not removed again. */
  texts: readonly { readonly name: string; readonly value: string }[] = [];
  #closeHttpreq: (() => unknown) | undefined;

  private constructor(
    readonly cluster: Cluster,
    readonly pebble: Pebble,
    readonly root: string,
  ) {
    this.rootFile = join(cluster.directory, "issuing-root.pem");
    writeFileSync(this.rootFile, root);
  }

  /** Starts the cluster and pebble, but does not enable the ingress. On failure everything is removed. */
  static async start({ validitySeconds, root, ...options }: HttpsBedOptions): Promise<HttpsBed> {
    const cluster = await Cluster.start({
      timeoutMs: 120_000,
      ...options,
      clients: [CLIENT, CA],
      isClientInLan: true,
      ownMounts: true,
    });
    let pebble: Pebble | undefined;
    try {
      const ca = cluster.host(CA);
      cluster.run(CA, ["ip", "address", "add", NAME_SERVER, "dev", "lo"]);
      for (const name of [...options.hosts, CLIENT])
        cluster.run(name, ["ip", "route", "add", NAME_SERVER, "via", ca.address]);
      pebble = await startPebble({ namespace: ca.namespace, address: NAME_SERVER, validitySeconds });
      return new HttpsBed(cluster, pebble, root ?? (await pebble.issuingRoot()));
    } catch (error) {
      await pebble?.stop();
      await cluster.remove();
      throw error;
    }
  }

  get nodes(): readonly string[] {
    return this.cluster.hosts.map(({ name }) => name);
  }

  /** Runs tsctl without blocking this thread, and returns what it prints. @throws Error when it fails */
  async tsctl(...args: readonly string[]): Promise<string> {
    const { status, stdout, stderr } = await this.cluster.outcomeMeanwhile(args);
    if (status === 0) return stdout;
    throw Object.assign(new Error(`tsctl ${args.join(" ")} ended with status ${status}: ${stderr}`), { stderr });
  }

  /** Returns the flags of `ingress enable` that name the test's CA. */
  acmeFlags({ directory, rootsFile }: AcmeDirectory = this.pebble): readonly string[] {
    return ["--acme-directory", directory, "--acme-roots", rootsFile];
  }

  /** Returns the arguments of tsctl that enable the ingress. */
  enableArguments(ca?: AcmeDirectory): readonly string[] {
    return ["ingress", "enable", "--email", "admin@example.test", ...this.acmeFlags(ca)];
  }

  async enable(...flags: readonly string[]): Promise<void> {
    await this.tsctl(...this.enableArguments(), ...flags);
  }

  /** Starts a httpreq server for pebble's name server. @returns the flags of `ingress enable` that give the hosts below a domain a wildcard certificate */
  async dnsFlags(domain: string): Promise<readonly string[]> {
    let written = Promise.resolve();
    const server = createServer(
      httpreqListener((name, value, isPresent) => {
        this.texts = [...this.texts.filter((one) => one.value !== value), ...(isPresent ? [{ name, value }] : [])];
        const values = this.texts.filter((one) => one.name === name).map((one) => one.value);
        written = written.then(() => this.pebble.setTexts(name, values));
        return written;
      }),
    );
    const { namespace: name, address } = this.cluster.host(CA);
    using namespace = openNamespace(name);
    const listener = await listenTcp(namespace, { address, port: 8080 }, (socket) => server.emit("connection", socket));
    this.#closeHttpreq = () => listener.close();
    return ["--dns-provider", "httpreq", "--dns-endpoint", `http://${address}:8080`, "--dns-domain", domain];
  }

  /** Makes a name resolve to hosts, by default to all nodes. */
  async point(name: string, hosts: readonly string[] = this.nodes): Promise<void> {
    const addresses = hosts.map((host) => this.cluster.host(host).address);
    await this.pebble.setAddresses(name, addresses);
  }

  /**
   * Creates a service that listens on port 8000, and waits for its tasks.
   * @param route its labels without "tswarm.http.", such as {host: "shop.example.test"}
   */
  async createService(
    name: string,
    route: Readonly<Record<string, string>>,
    flags: readonly string[] = [],
    command: readonly string[] = BACKEND,
  ): Promise<void> {
    const labels = Object.entries({ port: "8000", ...route }).map(([key, value]) => `tswarm.http.${key}=${value}`);
    await this.tsctl(
      ...["service", "create", "--name", name, ...labels.flatMap((label) => ["--label", label])],
      ...["--env", `SERVICE=${name}`, "--env", "NODE={{.Node.Hostname}}", "--env", "VERSION=1"],
      ...["--update-monitor", "200ms", ...flags, "--", ...command],
    );
  }

  /** Changes one of a service's labels "tswarm.http.*", and does not wait for the effect. */
  async setLabel(service: string, key: string, value: string): Promise<void> {
    await this.tsctl("service", "update", "--detach", "--label-add", `tswarm.http.${key}=${value}`, service);
  }

  async status(): Promise<IngressStatus> {
    const channel = openChannel(grpcTarget(this.cluster.socket), skipVerifyCredentials(), true);
    try {
      return await callUnary(channel, IngressService.getIngress, {}, { timeoutMs: TIMEOUT_MS });
    } finally {
      channel.close();
    }
  }

  /** Returns the results of the route checks of a service's running tasks. */
  async checkResults(service: string): Promise<readonly CheckResult[]> {
    const serviceId = (await this.tsctl("service", "inspect", "--format", "{{.ID}}", service)).trim();
    const operator = Operator.of(this.cluster);
    return (await operator.tasks(serviceId).finally(() => operator.close())).flatMap(checkResults);
  }

  /** Runs a command on a host without blocking this thread. */
  run(host: string, command: readonly string[]): Promise<Outcome> {
    const [program, ...args] = this.cluster.engines.command(this.cluster.host(host), command);
    return new Promise((resolve) => {
      const child = execFile(program!, args, (_, stdout, stderr) =>
        resolve({ status: child.exitCode, stdout, stderr }),
      );
      child.stdin!.end();
    });
  }

  /** Runs curl on the client, which trusts pebble's root alone. @returns the output, followed by any error */
  async curl(...args: readonly string[]): Promise<string> {
    const fixed = ["--disable", "--noproxy", "*", "--silent", "--show-error", "--max-time", "120"];
    const { stdout, stderr } = await this.run(CLIENT, ["curl", ...fixed, "--cacert", this.rootFile, ...args]);
    return stdout + stderr;
  }

  /** Returns the flags with which curl connects to one node, whatever the URL's name. */
  via(node: string): readonly string[] {
    return ["--connect-to", `::${this.cluster.host(node).address}:`];
  }

  /** Sends a request from the client to a node, on a new connection. @throws Error also when the certificate is not valid for the name */
  async request(node: string, name: string, options: RequestOptions = {}): Promise<Answer> {
    const { path = "/", root = this.root, timeoutMs = TIMEOUT_MS } = options;
    using namespace = openNamespace(this.cluster.host(CLIENT).namespace);
    const plain = connectTcp(namespace, { address: this.cluster.host(node).address, port: 443 });
    const socket = connectTls({ socket: plain, servername: name, ca: root });
    const timer = setTimeout(() => socket.destroy(new Error("no answer")), timeoutMs);
    try {
      await once(socket, "secureConnect");
      const certificate = socket.getPeerX509Certificate()!;
      const call = request({ createConnection: () => socket, path, headers: { host: name } }).end();
      const [response] = (await once(call, "response")) as [IncomingMessage];
      return { status: response.statusCode!, body: await text(response), certificate };
    } finally {
      clearTimeout(timer);
      socket.destroy();
    }
  }

  /** As {@link request}, to a {@link BACKEND}. @throws Error for any status but 200 */
  async echo(node: string, name: string, options?: RequestOptions): Promise<Echo> {
    const { status, body } = await this.request(node, name, options);
    if (status !== 200) throw new Error(`${name} at ${node}: status ${status}: ${body}`);
    return JSON.parse(body) as Echo;
  }

  /** Waits until each node answers a name with a valid certificate, and by default with status 200. @returns the answers, in the order of the nodes */
  untilServed(
    name: string,
    options: RequestOptions & { readonly nodes?: readonly string[]; readonly holds?: (answer: Answer) => boolean } = {},
  ): Promise<readonly Answer[]> {
    const { nodes = this.nodes, holds = ({ status }) => status === 200 } = options;
    const untilAt = async (node: string) => {
      let last: Answer | Error | undefined;
      const isServed = async () => {
        last = await this.request(node, name, { timeoutMs: POLL_TIMEOUT_MS, ...options }).catch(
          (error: Error) => error,
        );
        return !(last instanceof Error) && holds(last);
      };
      await this.cluster.until(`${node} serves ${name}`, isServed).catch((error: Error) => {
        throw new Error(`${error.message}: ${last instanceof Error ? last.message : `${last?.status} ${last?.body}`}`);
      });
      return last as Answer;
    };
    return Promise.all(nodes.map(untilAt));
  }

  async remove(): Promise<void> {
    void this.#closeHttpreq?.();
    await this.pebble.stop();
    await this.cluster.remove();
  }
}
