/** A node with an engine and a registry, on which rows of the table become services in each of the three ways. */
import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { askEngine } from "../../../scripts/fabric/engine-api.js";
import { REGISTRY_USER } from "../../../scripts/fabric/registry.js";
import type { RegistryCluster } from "../../../scripts/fabric/registry-cluster.js";
import { localSockets } from "../../../src/model/nodes/local-sockets.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { SECCOMP } from "./container-rows.js";
import {
  BUSYBOX,
  type ContainerState,
  NETWORKS,
  type NetworkKind,
  type Row,
  type Seen,
  type Setting,
  WAYS,
  type Way,
} from "./row.js";

export const HOST = "host1";
export const PASSWORD = "first secret";
const WAIT_MS = 45_000;
const NAME_SERVER = [process.execPath, join(import.meta.dirname, "name-server.js")];
const SERVE = `#!/bin/sh
trap exit TERM USR1
printf '%s|%s' "$1" "$2" >/dev/shm/arguments
[ -z "$PORT" ] || httpd -p "$PORT" -h /
sleep 100000 &
wait
`;

export interface Outcome {
  readonly isAccepted: boolean;
  readonly message: string;
}

export class FieldBed {
  readonly #cluster: Cluster;
  readonly #bed: RegistryCluster;
  readonly #common: Omit<Setting, "way" | "network" | "tag" | "port">;

  private constructor(bed: RegistryCluster, common: Omit<Setting, "way" | "network" | "tag" | "port">) {
    this.#bed = bed;
    this.#cluster = bed.cluster;
    this.#common = common;
  }

  /** Provides what the rows refer to: images, networks, a secret, a config, and files and servers of the node. */
  static async prepare(bed: RegistryCluster): Promise<FieldBed> {
    const { cluster, registry } = bed;
    const folder = join(cluster.directory, "fields");
    const nodeAddress = cluster.host(HOST).address;
    mkdirSync(join(folder, "shared/below"), { recursive: true });
    const files = {
      "shared/file": "of the node\n",
      "seccomp.json": JSON.stringify(SECCOMP),
      key: "a key",
      site: "a site",
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
    // The mount is in the host's own mount namespace, and ends with it.
    cluster.run(HOST, ["sh", "-c", 'mount -t tmpfs none "$1" && echo below >"$1/file"', "-", `${folder}/shared/below`]);
    cluster.spawn(HOST, [BUSYBOX, "httpd", "-f", "-p", "81", "-h", join(folder, "shared")]);
    cluster.spawn(HOST, [...NAME_SERVER, nodeAddress, "53", "192.0.2.9"]);
    bed.logIn(PASSWORD);
    // Each way has an image of its own, so that none can use what another has pulled.
    for (const way of WAYS) {
      const own = { "/release": "from the registry\n", "/filled/way": way };
      await registry.push(`${way}:1`, { files: { ...own, "/bin/serve": SERVE }, config: { Cmd: ["/bin/serve"] } });
    }
    cluster.control(["network", "create", "overlay"]);
    cluster.control(["network", "create", "--internal", "internal"]);
    const secretId = cluster.control(["secret", "create", "key", join(folder, "key")]).trim();
    const configId = cluster.control(["config", "create", "site", join(folder, "site")]).trim();
    const { Version } = JSON.parse(await askEngine(cluster.engines.of(HOST).socket, "GET", "/version"));
    return new FieldBed(bed, { folder, nodeAddress, secretId, configId, engine: Number.parseInt(Version, 10) });
  }

  setting(way: Way, network: NetworkKind): Setting {
    const port = 8000 + 100 * WAYS.indexOf(way) + 10 * NETWORKS.indexOf(network);
    return { ...this.#common, way, network, tag: `${way}-${network}`, port };
  }

  /** Creates the service `STACK_s` with the settings of all the rows. */
  async create(stack: string, rows: readonly Row[], { way, network, folder }: Setting): Promise<Outcome> {
    const image = this.#bed.registry.image(`${way}:1`);
    const joins = network !== "none" && !rows.some((row) => row.joins);
    if (way === "api") {
      const TaskTemplate = { ContainerSpec: { Image: image }, Networks: joins ? [{ Target: network }] : [] };
      const body = rows.reduce((all, row) => merged(all, row.api), { Name: `${stack}_s`, TaskTemplate } as unknown);
      return this.#ask("POST", "/services/create", body);
    }
    let args = ["service", "create", "--name", `${stack}_s`, "--image", image];
    if (way === "tsctl") args.push(...(joins ? ["--network", network] : []), ...rows.flatMap((row) => row.tsctl!));
    else {
      const own = joins ? { networks: [network], $: { networks: { [network]: { external: true } } } } : {};
      const keys = rows.reduce((all, row) => merged(all, row.compose), { image, ...own } as unknown);
      const { $: root, ...service } = keys as { readonly $?: object };
      writeFileSync(join(folder, `${stack}.json`), JSON.stringify({ ...root, services: { s: service } }));
      args = ["stack", "deploy", "--compose-file", join(folder, `${stack}.json`), stack];
    }
    const { status, stderr } = await this.#cluster.outcomeMeanwhile([...args, "--detach", "--with-registry-auth"]);
    return { isAccepted: status === 0, message: oneLine(stderr) };
  }

  /** Returns the specification of a service as the Engine API shows it; undefined when there is no such service. */
  async stored(name: string): Promise<object | undefined> {
    const { isAccepted, message } = await this.#ask("GET", `/services/${name}`);
    return isAccepted ? JSON.parse(message).Spec : undefined;
  }

  /** Returns the status of each task of a service. */
  async tasks(name: string): Promise<readonly TaskStatus[]> {
    const { message } = await this.#ask("GET", `/tasks?filters=${encodeURIComponent(`{"service":["${name}"]}`)}`);
    return (JSON.parse(message) as readonly { readonly Status: TaskStatus }[]).map(({ Status }) => Status);
  }

  /** Runs commands in a container, in one shell. @returns what each has printed */
  async probe(containerId: string, commands: readonly string[]): Promise<readonly string[]> {
    const script = commands.map((command) => `(${command}) 2>&1`).join("; echo ~~~; ");
    const host = `unix://${this.#cluster.engines.of(HOST).socket}`;
    const { stdout } = await promisify(execFile)(
      "docker",
      ["-H", host, "exec", containerId, "sh", "-c", `${script}\ntrue`],
      {
        env: { PATH: process.env.PATH, DOCKER_CONFIG: this.#common.folder },
        timeout: WAIT_MS,
      },
    );
    return stdout.split("~~~").map((output) => output.trim());
  }

  seen(name: string): Seen {
    const cluster = this.#cluster;
    const engine = async <Answer>(path: string): Promise<Answer> =>
      JSON.parse(await askEngine(cluster.engines.of(HOST).socket, "GET", encodeURI(path)));
    return {
      name,
      engine,
      onNode: (...command) => cluster.run(HOST, command),
      until: (what, condition) => cluster.until(`${name}: ${what}`, condition, WAIT_MS),
      serveNames: (pid, port, address) =>
        cluster.spawn(HOST, ["nsenter", `--target=${pid}`, "--net", ...NAME_SERVER, "0.0.0.0", String(port), address]),
      async tsctl(...args) {
        const { status, stdout, stderr } = await cluster.outcomeMeanwhile(args);
        if (status !== 0) throw new Error(`tsctl ${args.join(" ")}: ${stderr}`);
        return stdout;
      },
      async containers() {
        const listed = await engine<{ Id: string; State: string }[]>(
          `/containers/json?all=1&filters={"name":["${name}"]}`,
        );
        // The engine lists a new container before it can be inspected.
        const found = listed
          .filter(({ State }) => State !== "created")
          .map(({ Id }) => engine<{ State: ContainerState }>(`/containers/${Id}/json`));
        const states = (await Promise.all(found)).map(({ State }) => State);
        return states.sort((a, b) => Date.parse(a.StartedAt) - Date.parse(b.StartedAt));
      },
    };
  }

  /** Calls the Engine API of the cluster. */
  #ask(method: string, path: string, body?: unknown): Promise<Outcome> {
    const auth = { username: REGISTRY_USER, password: PASSWORD, serveraddress: this.#bed.registry.address };
    const headers = { "content-type": "application/json", "x-registry-auth": btoa(JSON.stringify(auth)) };
    const socketPath = localSockets(this.#cluster.socket).docker;
    return new Promise((resolve, reject) => {
      const call = request(
        { socketPath, method, path, headers, agent: false, signal: AbortSignal.timeout(WAIT_MS) },
        (response) => {
          response.toArray().then((chunks) => {
            const text = Buffer.concat(chunks).toString();
            const isAccepted = response.statusCode! < 400;
            resolve({ isAccepted, message: isAccepted ? text : JSON.parse(text).message });
          }, reject);
        },
      );
      call.on("error", reject).end(body === undefined ? undefined : JSON.stringify(body));
    });
  }
}

export interface TaskStatus {
  readonly State: string;
  readonly Err?: string;
  readonly ContainerStatus?: { readonly ContainerID: string };
}

/** Merges objects by their keys, and joins lists. */
function merged(earlier: unknown, later: unknown): unknown {
  if (Array.isArray(earlier) && Array.isArray(later)) return [...earlier, ...later];
  if (typeof earlier !== "object" || typeof later !== "object" || !earlier || !later) return later;
  const before = earlier as Readonly<Record<string, unknown>>;
  return {
    ...before,
    ...Object.fromEntries(Object.entries(later).map(([key, value]) => [key, merged(before[key], value)])),
  };
}
