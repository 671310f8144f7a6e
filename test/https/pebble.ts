/** Runs Debian's pebble as an ACME CA, with its default faults and a name server of its own, on one address. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { until } from "../../scripts/fabric/poll.js";
import { newPrivateKey } from "../../src/security/pki/new-key.js";
import { makeRootCa } from "../../src/security/pki/root-ca.js";
import { issueServerCertificate } from "../../src/security/pki/server-certificate.js";
import { BACKDATE_MS } from "../../src/security/pki/sign-certificate.js";

export interface PebbleOptions {
  /** The name of a network namespace in /run/netns. Without it, `address` has to be a loopback address. */
  readonly namespace?: string;
  /** The IPv4 address on which everything listens. */
  readonly address: string;
  /** The IPv4 address of every name that has no addresses of its own; by default such names have none. */
  readonly defaultAddress?: string;
  /** The lifetime of certificates; by default years. */
  readonly validitySeconds?: number;
  /** The port at which challenges are fetched; by default 80. */
  readonly httpPort?: number;
  /** By default 53, so that a resolv.conf can name the server. */
  readonly dnsPort?: number;
  /** The name server that the CA asks instead of its own, as ADDRESS:PORT. */
  readonly resolver?: string;
  /** More of pebble's variables, such as PEBBLE_AUTHZREUSE. */
  readonly env?: Readonly<Record<string, string>>;
  /** More keys of pebble's configuration, such as domainBlocklist. */
  readonly config?: Readonly<Record<string, unknown>>;
}

const ACME_PORT = 14_000;
const MANAGEMENT_PORT = 15_000;
const NAMES_PORT = 8055;
const DAY_MS = 86_400_000;

/** Resolves when the CA and its name server answer. The caller stops them. */
export async function startPebble(options: PebbleOptions): Promise<Pebble> {
  const pebble = new Pebble(options);
  try {
    await pebble.start();
  } catch (error) {
    await pebble.stop();
    throw error;
  }
  return pebble;
}

export class Pebble {
  /** The URL of the ACME directory. */
  readonly directory: string;
  /** The name server, as ADDRESS:PORT. */
  readonly nameServer: string;
  /** The root of the directory's own TLS. */
  readonly rootsPem: string;
  readonly rootsFile: string;
  readonly #options: PebbleOptions;
  readonly #folder = mkdtempSync(join(tmpdir(), "tswarm-pebble-"));
  readonly #children: { readonly child: ChildProcess; readonly ended: Promise<unknown> }[] = [];

  constructor(options: PebbleOptions) {
    const { address, dnsPort = 53 } = options;
    this.#options = options;
    this.directory = `https://${address}:${ACME_PORT}/dir`;
    this.nameServer = `${address}:${dnsPort}`;
    const nowMs = Date.now();
    const ca = makeRootCa(nowMs, { commonName: "pebble's directory" });
    const key = newPrivateKey();
    const certificate = issueServerCertificate({
      ca,
      key,
      hosts: ["pebble.test"],
      addresses: [Uint8Array.from(address.split("."), Number)],
      notBeforeMs: nowMs - BACKDATE_MS,
      notAfterMs: nowMs + DAY_MS,
    });
    this.rootsPem = ca.certificatePem;
    this.rootsFile = this.#write("roots.pem", ca.certificatePem);
    this.#write("server.pem", certificate + key.export({ type: "pkcs8", format: "pem" }));
  }

  async start(): Promise<void> {
    const {
      address,
      defaultAddress = "",
      validitySeconds,
      httpPort = 80,
      resolver = this.nameServer,
      env,
      config,
    } = this.#options;
    const pebble = {
      listenAddress: `${address}:${ACME_PORT}`,
      managementListenAddress: `${address}:${MANAGEMENT_PORT}`,
      certificate: join(this.#folder, "server.pem"),
      privateKey: join(this.#folder, "server.pem"),
      httpPort,
      tlsPort: 443,
      certificateValidityPeriod: validitySeconds,
      // Later versions take the lifetime from a profile.
      profiles: { default: { description: "default", validityPeriod: validitySeconds } },
      ...config,
    };
    const file = this.#write("pebble.json", JSON.stringify({ pebble }));
    this.#spawn("names.log", [
      ...["pebble-challtestsrv", "-dns01", this.nameServer, "-management", `${address}:${NAMES_PORT}`],
      ...["-defaultIPv4", defaultAddress, "-defaultIPv6", "", "-http01", "", "-https01", "", "-tlsalpn01", ""],
    ]);
    const command = [process.env.TEST_PEBBLE ?? "pebble", "-config", file, "-dnsserver", resolver];
    this.#spawn("pebble.log", command, { PEBBLE_VA_NOSLEEP: "1", ...env });
    const answers = (call: Promise<unknown>) => call.then(Boolean, () => false);
    await until("pebble answers", async () => {
      if (this.#children.some(({ child }) => child.exitCode !== null)) {
        throw new Error(`pebble has ended: ${this.log()}${this.#read("names.log")}`);
      }
      if (!this.log().includes("ACME directory available")) return false;
      const calls = [this.#curl(this.directory), this.issuingRoot(), this.setAddresses("pebble.test", [address])];
      return answers(Promise.all(calls));
    });
  }

  /** Returns the root of the certificates that it issues, in PEM. It is new at each start. */
  issuingRoot(): Promise<string> {
    return this.manage("roots/0");
  }

  /** Calls pebble's management interface; with a body, by POST. */
  manage(path: string, body?: object): Promise<string> {
    return this.#curl(`https://${this.#options.address}:${MANAGEMENT_PORT}/${path}`, body);
  }

  /** Replaces the IPv4 and IPv6 addresses of a name. */
  async setAddresses(host: string, addresses: readonly string[]): Promise<void> {
    const url = `http://${this.#options.address}:${NAMES_PORT}`;
    for (const type of ["a", "aaaa"]) {
      const own = addresses.filter((address) => isIPv6(address) === (type === "aaaa"));
      await this.#curl(`${url}/clear-${type}`, { host });
      if (own.length > 0) await this.#curl(`${url}/add-${type}`, { host, addresses: own });
    }
  }

  /** Replaces the TXT records of a name. */
  async setTexts(name: string, values: readonly string[]): Promise<void> {
    const url = `http://${this.#options.address}:${NAMES_PORT}`;
    const host = `${name}.`;
    await this.#curl(`${url}/clear-txt`, { host });
    for (const value of values) await this.#curl(`${url}/set-txt`, { host, value });
  }

  /** Returns how many certificates it has issued. */
  issued(): number {
    return this.log().split("Issued certificate serial").length - 1;
  }

  orders(): number {
    return this.log().split("Added order").length - 1;
  }

  /** Returns pebble's output, which has a line for each request. */
  log(): string {
    return this.#read("pebble.log");
  }

  async stop(): Promise<void> {
    for (const { child } of this.#children) child.kill("SIGKILL");
    await Promise.all(this.#children.map(({ ended }) => ended));
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #spawn(logName: string, command: readonly string[], env: Readonly<Record<string, string>> = {}): void {
    // The kernel ends it when the test's process dies before its teardown.
    const [program, ...args] = this.#inside(["setpriv", "--pdeathsig", "KILL", ...command]);
    const output = openSync(join(this.#folder, logName), "a");
    const child = spawn(program!, args, { env: { PATH: process.env.PATH, ...env }, stdio: ["ignore", output, output] });
    closeSync(output);
    this.#children.push({ child, ended: new Promise((resolve) => child.once("exit", resolve).once("error", resolve)) });
  }

  async #curl(url: string, body?: object): Promise<string> {
    const flags = ["-fsS", "--noproxy", "*", "--max-time", "30", "--cacert", this.rootsFile];
    const [program, ...args] = this.#inside(["curl", ...flags, ...(body ? ["-d", JSON.stringify(body)] : []), url]);
    return (await promisify(execFile)(program!, args)).stdout;
  }

  #inside(command: readonly string[]): readonly string[] {
    const { namespace } = this.#options;
    return namespace === undefined ? command : inNamespaceCommand(namespace, command);
  }

  #write(name: string, text: string): string {
    const path = join(this.#folder, name);
    writeFileSync(path, text, { mode: 0o600 });
    return path;
  }

  #read(name: string): string {
    return readFileSync(join(this.#folder, name), "utf8");
  }
}
