/**
 * Sends the same requests to tswarm and to the Swarm mode of a Docker Engine, each on hosts of its own, and compares the answers.
 *
 * In a request, `{web}` stands for the value that each side has under that name, and `{web:12}` for its first twelve characters. Answers are compared
 * with these values replaced by their names. Known from the start are `{host}` and `{address}`, and for a second node `{host2}` and `{address2}`.
 */
import { request } from "node:http";
import { text } from "node:stream/consumers";
import type { ExecutionContext } from "ava";
import { Cluster } from "../../../scripts/fabric/cluster.js";
import { makeImage } from "../../../scripts/fabric/image.js";
import { localSockets } from "../../../src/model/nodes/local-sockets.js";
import { type Answer, answerDifferences, type Comparable, comparable } from "./differences.js";

/** An image that all engines have. Its registry is on the host's own loopback, where none answers. Its container prints a line on each stream, and runs until it is stopped. */
export const IMAGE = "127.0.0.1:5000/same:1";

export interface Ask {
  /** The method and the path with its query: "GET /services/{web}?insertDefaults=1". Without a version, the engine's newest is used. */
  readonly ask: string;
  readonly filters?: object;
  /** Sent as JSON; a string is sent as it is. */
  readonly body?: unknown;
  /** The node that is asked: 1 by default. */
  readonly node?: number;
}

export interface Row extends Ask {
  /** The path of an object whose present version is added to the query: "/services/web". */
  readonly versionOf?: string;
  /** Names for values of the answer, with their paths: `{ web: "ID" }`, `{ task: "0.ID" }`; "" is the whole body. */
  readonly keep?: Readonly<Record<string, string>>;
  /** Repeats the request on each side until the text of its answer matches. */
  readonly until?: RegExp;
  /** The paths that may differ in this answer. docs/reference/containers.md has the reasons. */
  readonly differs?: RegExp;
}

class Side {
  readonly names = new Map<string, string>();
  readonly #sockets: readonly string[];
  /** The minor version of the API in requests that name none. */
  version = 24;

  constructor(cluster: Cluster, hosts: readonly string[], socketOf: (host: string) => string) {
    this.#sockets = hosts.map(socketOf);
    for (const [at, host] of hosts.entries()) {
      const number = at === 0 ? "" : at + 1;
      this.names.set(`host${number}`, host).set(`address${number}`, cluster.host(host).address);
    }
  }

  send({ ask, filters, body, node = 1 }: Ask): Promise<Answer> {
    const [method, given = ""] = this.#filled(ask).split(" ");
    const versioned = given.startsWith("/v1.") ? given : `/v1.${this.version}${given}`;
    const path = filters ? withParameter(versioned, "filters", this.#filled(JSON.stringify(filters))) : versioned;
    const sent = body === undefined ? "" : this.#filled(typeof body === "string" ? body : JSON.stringify(body));
    const headers = { "content-type": "application/json", connection: "keep-alive" };
    return new Promise((resolve, reject) => {
      request({ socketPath: this.#sockets[node - 1], method, path, headers, agent: false }, (response) => {
        const head = { status: response.statusCode!, type: response.headers["content-type"] ?? "" };
        text(response).then((all) => resolve({ ...head, text: all }), reject);
      })
        .on("error", reject)
        .end(sent);
    });
  }

  #filled(template: string): string {
    return template.replace(/\{([a-z]\w*)(?::(\d+))?\}/g, (_, name: string, length?: string) => {
      const value = this.names.get(name);
      if (value === undefined) throw new Error(`no answer has given a value to {${name}}`);
      return length === undefined ? value : value.slice(0, Number(length));
    });
  }
}

export class Comparison {
  private constructor(
    readonly cluster: Cluster,
    readonly ours: Side,
    readonly dockers: Side,
    /** The paths that may differ in every answer. */
    private readonly differs: RegExp | undefined,
  ) {}

  /** Starts the engines and the daemons, which are in no swarm yet. The caller removes {@link cluster}. */
  static async start(tag: string, { nodes = 1, differs }: { nodes?: number; differs?: RegExp }): Promise<Comparison> {
    const named = (name: string) => Array.from({ length: nodes }, (_, at) => `${name}${at + 1}`);
    const ours = named("ours");
    const dockers = named("theirs");
    const cluster = Cluster.prepare({ tag, hosts: [...ours, ...dockers], engines: {} });
    try {
      await cluster.engines.start(cluster.hosts);
      const Cmd = ["sh", "-c", "trap exit TERM; echo out; echo err >&2; sleep 3600 & wait"];
      await cluster.engines.load(makeImage({ tags: [IMAGE], config: { Cmd } }));
      await Promise.all(ours.map((host) => cluster.startWaiting(host)));
      const sides = [
        new Side(cluster, ours, (host) => localSockets(cluster.socketOf(host)).docker),
        new Side(cluster, dockers, (host) => cluster.engines.of(host).socket),
      ] as const;
      sides[1].version = 41;
      const { ApiVersion } = JSON.parse((await sides[1].send({ ask: "GET /version" })).text) as { ApiVersion: string };
      for (const side of sides) side.version = Number(ApiVersion.split(".")[1]);
      return new Comparison(cluster, ...sides, differs);
    } catch (error) {
      await cluster.remove();
      throw error;
    }
  }

  /** The minor version of the engines' API: 41 for Docker 20.10. */
  get version(): number {
    return this.dockers.version;
  }

  /** Sends each request to both sides, and fails the test with a line for each difference. */
  async check(t: ExecutionContext, rows: readonly Row[]): Promise<void> {
    const lines: string[] = [];
    for (const row of rows) {
      const [ours, dockers] = await Promise.all([this.#play(this.ours, row), this.#play(this.dockers, row)]);
      const what = [row.ask, row.filters, row.body].map((part) => shown(part ?? "", 150)).join(" ");
      for (const { path, ...values } of answerDifferences(ours, dockers)) {
        if (row.differs?.test(path) || this.differs?.test(path)) continue;
        lines.push(`${what.trim()}: ${path} is ${shown(values.ours)}, in Docker ${shown(values.dockers)}`);
      }
    }
    t.true(lines.length === 0, [...new Set(lines)].join("\n"));
  }

  async #play(side: Side, row: Row): Promise<Comparable> {
    let answer!: Answer;
    await this.cluster.until(`${row.ask} on ${side.names.get("host")} answers ${row.until}`, async () => {
      if (row.versionOf === undefined) {
        answer = await side.send(row);
        return row.until?.test(answer.text) ?? true;
      }
      const version = valueAt(await side.send({ ask: `GET ${row.versionOf}` }), "Version.Index");
      answer = await side.send({ ...row, ask: withParameter(row.ask, "version", version) });
      // A swarm changes its objects, too.
      return !answer.text.includes("update out of sequence");
    });
    for (const [name, path] of Object.entries(row.keep ?? {})) side.names.set(name, valueAt(answer, path));
    return comparable(answer, side.names);
  }
}

/** Makes the first node of each side a manager, with the id `{node}`. Without a pool, tswarm's subnets are larger. */
export const INIT: Row = {
  ask: "POST /swarm/init",
  body: { ListenAddr: "0.0.0.0:2377", AdvertiseAddr: "{address}", DefaultAddrPool: ["10.0.0.0/8"], SubnetSize: 24 },
  keep: { node: "" },
};

/** Makes the second node of each side a worker, with the id `{node2}`. */
export const JOIN: readonly Row[] = [
  { ask: "GET /swarm", keep: { token: "JoinTokens.Worker" }, differs: /\.Labels\.tswarm\./ },
  {
    ask: "POST /swarm/join",
    body: { ListenAddr: "0.0.0.0:2377", RemoteAddrs: ["{address}:2377"], JoinToken: "{token}" },
    node: 2,
  },
  { ask: "GET /nodes/{host2}", until: /"State":"ready"/, keep: { node2: "ID" }, differs: /^body\./ },
];

function valueAt({ status, text: json }: Answer, path: string): string {
  const keys = path === "" ? [] : path.split(".");
  const value = keys.reduce((within, key) => within?.[key], JSON.parse(json)) as unknown;
  if (status >= 400 || value === undefined) throw new Error(`the answer has no "${path}": ${status} ${json}`);
  return String(value);
}

function withParameter(path: string, name: string, value: string): string {
  return `${path}${path.includes("?") ? "&" : "?"}${name}=${encodeURIComponent(value)}`;
}

function shown(value: unknown, length = 300): string {
  return (typeof value === "string" ? value : (JSON.stringify(value) ?? "missing")).slice(0, length);
}
