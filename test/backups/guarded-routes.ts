/** A stack with two HTTP routes that are open at first, and are later guarded by a password and by an allow list. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { passwordLine } from "../simulation-deployments/application.js";

/** The clients that the cluster needs. Only the friend has the password, and is on the allow list. */
export const [STRANGER, FRIEND] = ["client", "client2"] as const;
/** The services of the stack, by the nodes that they run on. */
const NODES = { vault: "host2", office: "host3" } as const;
const ROUTES = Object.keys(NODES);
const SERVER = 'require("node:http").createServer((_, response) => response.end()).listen(80)';

export class GuardedRoutes {
  constructor(
    readonly cluster: Cluster,
    readonly hosts: readonly string[],
  ) {}

  /** Writes the files of the stack `site`. @returns the words of tsctl that deploy them */
  deployment(access: "open" | "guarded"): readonly string[] {
    const [file, users] = [join(this.cluster.directory, "site.yaml"), join(this.cluster.directory, "users")];
    const isGuarded = access === "guarded";
    const service = (name: keyof typeof NODES, guard: Readonly<Record<string, string>>): object => ({
      "x-tswarm-process": true,
      command: [process.execPath, "-e", SERVER],
      deploy: {
        placement: { constraints: [`node.hostname==${NODES[name]}`] },
        labels: {
          "tswarm.http.host": `${name}.test`,
          "tswarm.http.port": "80",
          "tswarm.http.certificate": "none",
          ...(isGuarded && guard),
        },
      },
    });
    const services = {
      vault: service("vault", { "tswarm.http.basic-auth": "secret:users" }),
      office: service("office", { "tswarm.http.allow": this.cluster.host(FRIEND).address }),
    };
    writeFileSync(users, `${passwordLine("sesame")}\n`);
    writeFileSync(file, JSON.stringify({ services, secrets: isGuarded ? { users: { file: users } } : {} }));
    return ["stack", "deploy", "--verify", "0s", "-c", file, "site"];
  }

  /** Returns the statuses that a client gets at a node, such as "401 403". The route with the password is first. */
  statuses(client: string, host: string): string {
    return ROUTES.map((route) => this.cluster.run(client, ["sh", "-c", this.#request(client, host, route)])).join(" ");
  }

  /** Waits until a client gets the same statuses at all nodes. */
  async untilAll(client: string, wanted: string): Promise<void> {
    for (const host of this.hosts)
      await this.cluster.until(`${client} gets ${wanted} at ${host}`, () => this.statuses(client, host) === wanted);
  }

  /** Lets the stranger try each route at each node until it is stopped. @returns lines such as "host2 vault 401" */
  besiege(): { readonly seen: ReadonlySet<string>; readonly stop: () => void } {
    const round = this.hosts.flatMap((host) =>
      ROUTES.map((route) => `echo ${host} ${route} $(${this.#request(STRANGER, host, route)})`),
    );
    const loop = this.cluster.spawn(STRANGER, ["sh", "-c", `while sleep 0.2; do ${round.join("; ")}; done`]);
    const seen = new Set<string>();
    createInterface({ input: loop.stdout! }).on("line", (line) => seen.add(line));
    return { seen, stop: () => void loop.kill() };
  }

  #request(client: string, host: string, route: string): string {
    const flags = `-H 'Host: ${route}.test' ${client === FRIEND ? "-u ada:sesame" : ""}`;
    return `curl -so /dev/null -m 5 -w '%{http_code}' ${flags} ${this.cluster.host(host).address} || true`;
  }
}
