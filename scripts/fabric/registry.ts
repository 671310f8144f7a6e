/** Runs Debian's docker-registry on a host of the fabric, and pushes images to it. The registry can be stopped, slowed down and made to hang. */
import { type ChildProcess, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { selfSignedCertificate } from "../../src/security/pki/self-signed.js";
import { type FabricHost, inNamespaceCommand } from "./host-fabric.js";
import { type ImageOptions, imageParts } from "./image.js";
import { until } from "./poll.js";
import type { GatewayState } from "./registry-gateway.js";

export interface RegistryOptions {
  /** Whether the registry uses TLS with a self-signed {@link Registry.certificate}. Default: plain HTTP. */
  readonly tls?: boolean;
  /** The password of {@link REGISTRY_USER}. Default: no login is needed. */
  readonly password?: RegistryPassword;
}

export const REGISTRY_USER = "ann";
const REGISTRY_PORT = 5000;

/** The registry accepts only bcrypt, which Node.js lacks, so the passwords are fixed. */
const PASSWORD_HASHES = {
  "first secret": "$2b$05$abcdefghijklmnopqrstuuLHHWMdJO/BeS0mmSoJZ79RSkjdCXdN6",
  "second secret": "$2b$05$abcdefghijklmnopqrstuuW11cL47eU8/FqY/1FPJkUwwSM8.DqtS",
} as const;
export type RegistryPassword = keyof typeof PASSWORD_HASHES;

const GATEWAY = join(import.meta.dirname, "registry-gateway.js");
const MANIFEST = "application/vnd.docker.distribution.manifest.v2+json";
const CONFIG = "application/vnd.docker.container.image.v1+json";
const LAYER = "application/vnd.docker.image.rootfs.diff.tar.gzip";

export class Registry {
  /** The address for image names, such as "192.168.99.13:5000". */
  readonly address: string;
  /** The certificate in PEM, if the registry uses TLS. */
  readonly certificate: string | undefined;
  readonly #folder: string;
  readonly #registry: ChildProcess;
  readonly #gateway: ChildProcess;
  #password: RegistryPassword | undefined;

  private constructor(host: FabricHost, folder: string, { tls, password }: RegistryOptions) {
    this.address = `${host.address}:${REGISTRY_PORT}`;
    this.#folder = folder;
    mkdirSync(folder, { recursive: true });
    if (password) this.setPassword(password);
    const config = {
      version: "0.1",
      log: { level: "error" },
      storage: { filesystem: { rootdirectory: join(folder, "data") } },
      http: { net: "unix", addr: this.#socket, secret: "one" },
      ...(password ? { auth: { htpasswd: { realm: "test", path: join(folder, "htpasswd") } } } : {}),
    };
    writeFileSync(join(folder, "config.yml"), JSON.stringify(config));
    const log = openSync(join(folder, "access.log"), "a");
    // The registry ends with this process, as the gateway does.
    const serve = ["--pdeathsig", "KILL", "docker-registry", "serve", join(folder, "config.yml")];
    this.#registry = spawn("setpriv", serve, { stdio: ["ignore", log, "ignore"] });
    closeSync(log);
    const gateway = [process.execPath, GATEWAY, host.address, String(REGISTRY_PORT), this.#socket];
    if (tls) {
      const names = { organization: "test", organizationalUnit: "registry", commonName: host.name };
      const addresses = [Uint8Array.from(host.address.split(".").map(Number))];
      const { certificatePem, keyPem } = selfSignedCertificate(
        { ...names, dnsNames: [host.name], addresses },
        Date.now(),
      );
      writeFileSync(join(folder, "tls.pem"), keyPem + certificatePem);
      gateway.push(join(folder, "tls.pem"));
      this.certificate = certificatePem;
    }
    const [program, ...args] = inNamespaceCommand(host.namespace, gateway);
    this.#gateway = spawn(program!, args, { stdio: ["ignore", "ignore", "inherit", "ipc"] });
  }

  /** @param folder the folder for the registry's files, which {@link remove} removes */
  static async start(host: FabricHost, folder: string, options: RegistryOptions = {}): Promise<Registry> {
    const registry = new Registry(host, folder, options);
    try {
      await registry.serve();
      await until("the registry listens", () => existsSync(registry.#socket));
      return registry;
    } catch (error) {
      await registry.remove();
      throw error;
    }
  }

  /** Returns the full name of an image. @param name such as "app:latest" */
  image(name: string): string {
    return `${this.address}/${name}`;
  }

  /**
   * Pushes busybox with additional files. This works in every state of the registry.
   * @param name such as "app:latest"
   * @returns the digest that the tag now stands for
   */
  async push(name: string, content: Omit<ImageOptions, "tags"> = {}): Promise<string> {
    const [path, tag = "latest"] = name.split(":") as [string, string?];
    const parts = imageParts(content);
    const config = await this.#pushBlob(path, CONFIG, Buffer.from(parts.description));
    const layers: object[] = [];
    for (const layer of parts.layers) layers.push(await this.#pushBlob(path, LAYER, gzipSync(layer, { level: 1 })));
    const manifest = Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType: MANIFEST, config, layers }));
    await this.#send("PUT", `/v2/${path}/manifests/${tag}`, manifest, MANIFEST);
    return digestOf(manifest);
  }

  /** Serves as usual, or at a limited rate for all connections together. */
  serve(bytesPerSecond?: number): Promise<void> {
    return this.#change({ kind: "serving", ...(bytesPerSecond === undefined ? {} : { bytesPerSecond }) });
  }

  /** Closes all connections and refuses new ones, until {@link serve}. */
  stop(): Promise<void> {
    return this.#change({ kind: "stopped" });
  }

  /** Accepts connections and answers nothing, not even on those that are open, until {@link serve}. */
  hang(): Promise<void> {
    return this.#change({ kind: "hanging" });
  }

  /** Replaces the password of a registry that was started with one. */
  setPassword(password: RegistryPassword): void {
    this.#password = password;
    writeFileSync(join(this.#folder, "htpasswd"), `${REGISTRY_USER}:${PASSWORD_HASHES[password]}\n`);
  }

  /** Returns all requests so far, including pushes, as in "HEAD /v2/app/manifests/latest 200". */
  requests(): readonly string[] {
    const log = readFileSync(join(this.#folder, "access.log"), "utf8");
    return [...log.matchAll(/"(\w+ \S+) HTTP\S+" (\d+)/g)].map(([, what, status]) => `${what} ${status}`);
  }

  async remove(): Promise<void> {
    const running = [this.#gateway, this.#registry].filter((one) => one.exitCode === null && one.signalCode === null);
    const ended = running.map((one) => once(one, "exit"));
    for (const one of running) one.kill("SIGKILL");
    await Promise.all(ended);
    rmSync(this.#folder, { recursive: true, force: true });
  }

  get #socket(): string {
    return join(this.#folder, "registry.sock");
  }

  async #change(state: GatewayState): Promise<void> {
    this.#gateway.send(state);
    await once(this.#gateway, "message", { signal: AbortSignal.timeout(60_000) });
  }

  async #pushBlob(path: string, mediaType: string, content: Buffer): Promise<object> {
    const digest = digestOf(content);
    const begun = await this.#send("POST", `/v2/${path}/blobs/uploads/`, Buffer.alloc(0), "text/plain");
    const upload = new URL(begun.headers.location!, "http://registry");
    upload.searchParams.set("digest", digest);
    await this.#send("PUT", `${upload.pathname}${upload.search}`, content, "application/octet-stream");
    return { mediaType, digest, size: content.length };
  }

  async #send(method: string, path: string, body: Buffer, type: string): Promise<IncomingMessage> {
    const auth = this.#password ? { auth: `${REGISTRY_USER}:${this.#password}` } : {};
    const headers = { "content-type": type, "content-length": body.length };
    const call = request({ socketPath: this.#socket, method, path, headers, agent: false, ...auth }).end(body);
    const [answer] = (await once(call, "response")) as [IncomingMessage];
    const said = await text(answer);
    if (answer.statusCode! >= 400) throw new Error(`${method} ${path}: ${answer.statusCode} ${said}`);
    return answer;
  }
}

export function digestOf(content: Buffer | string): string {
  return `sha256:${createHash("sha256").update(content).digest("hex")}`;
}
