/** Puts the features of the previous release to use, with that release's own tsctl. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeImage } from "../../../scripts/fabric/image.js";
import type { Outcome } from "../../../scripts/fabric/tsctl.js";
import { HASHES } from "../../agent/ingress/haproxy/access.js";
import { address6 } from "../../agent/mesh/native-web.js";
import { release } from "../../deployments/registry-bed.js";
import { BACKEND, CA, CLIENT, type HttpsBed } from "../../https/bed.js";

export const HOSTS = ["host1", "host2", "host3"];
export const SHOP = "shop.example.test";
/** The host whose addresses the lists admit, and one that they do not. */
export const OFFICE = CLIENT;
export const STRANGER = CA;
/** The port of the office's web server, which also receives the notifications. */
export const OUTSIDE_PORT = 9000;

const LOGIN = `require("http").createServer(({ headers }, response) =>
  response.writeHead(headers.cookie === "session=ann" ? 200 : 401).end()).listen(8000)`;

/** The number of a network is in its subnets. */
export const NETWORKS = { front: 1, back: 2, other: 3 } as const;

function stackFile(firstAddress: string, directory: string): object {
  const on = (host: string) => ({ placement: { constraints: [`node.hostname==${host}`] } });
  const network = (number: number) => ({
    enable_ipv6: true,
    ipam: { config: [{ subnet: `10.201.${number}.0/24` }, { subnet: `fd00:201:${number}::/64` }] },
  });
  const image = "web:1";
  return {
    services: {
      web: {
        image,
        networks: ["front"],
        ports: ["8080:80", "127.0.0.1:8081:80", `${firstAddress}:8082:80`],
        pre_start: [{ command: "sh -c 'echo step >>/steps/log'" }],
        volumes: [`${directory}/steps:/steps`],
        deploy: { replicas: 2 },
      },
      app: {
        image,
        networks: ["front", "back"],
        ports: [{ target: 80, published: 8083, mode: "host", host_ip: "127.0.0.1" }],
        healthcheck: { test: "wget -qO- 127.0.0.1", interval: "5s", timeout: "1m" },
        deploy: on("host2"),
      },
      db: {
        image,
        networks: ["back"],
        volumes: ["data:/data"],
        secrets: ["password"],
        labels: { "com.tswarm.secret-env.PASSWORD": "password" },
        deploy: { labels: { "tswarm.backup.schedule": "* * * * *", "tswarm.backup.dump": "cat /data/rows" } },
      },
      other: { image, networks: ["other"], deploy: on("host2") },
      report: {
        image,
        command: "sh -c 'date +%s >>/steps/reports'",
        networks: ["other"],
        volumes: [`${directory}/steps:/steps`],
        deploy: { mode: "replicated-job", labels: { "tswarm.schedule": "* * * * *" } },
      },
    },
    networks: {
      front: network(NETWORKS.front),
      back: { ...network(NETWORKS.back), internal: true },
      other: network(NETWORKS.other),
    },
    volumes: { data: {} },
    secrets: { password: { file: "password" } },
  };
}

export class OldCluster {
  /** @param build the release's build folder */
  constructor(
    readonly bed: HttpsBed,
    readonly build: string,
  ) {}

  /** Returns a path in the cluster's folder. */
  path(name: string): string {
    return join(this.bed.cluster.directory, name);
  }

  /** Runs the release's tsctl on a host. */
  outcome(host: string, args: readonly string[]): Promise<Outcome> {
    const { cluster } = this.bed;
    const env = [
      "env",
      `DOCKER_CONFIG=${cluster.directory}`,
      `DOCKER_HOST=unix://${cluster.engines.of("host1").socket}`,
    ];
    return this.bed.run(host, [...env, process.execPath, join(this.build, "src/cli/tsctl.cjs"), ...args]);
  }

  /** @throws Error unless it succeeds */
  async tsctl(...args: readonly string[]): Promise<void> {
    const { status, stdout, stderr } = await this.outcome("host1", ["-s", this.bed.cluster.socket, ...args]);
    if (status !== 0) throw new Error(`tsctl ${args.join(" ")} of the release: status ${status}: ${stdout}${stderr}`);
  }

  async useAllFeatures(): Promise<void> {
    const { cluster } = this.bed;
    await this.#deployStack();
    await this.#addRoutes();
    const issue = (name: string, ...flags: readonly string[]) =>
      this.tsctl("cluster", "client-certificate", "--output", this.path(`${name}.pem`), ...flags, name);
    await issue("reader", "--read-only");
    await issue("pipeline", "--service", "site_other");
    await issue("revoked");
    await this.tsctl("cluster", "client-certificate", "--revoke", "revoked");
    await this.#createSecret("phone-url", `http://${cluster.host(OFFICE).address}:${OUTSIDE_PORT}/`);
    await this.tsctl("notify", "add", "phone", "--url-secret", "phone-url");
  }

  async #deployStack(): Promise<void> {
    const { cluster } = this.bed;
    for (const folder of ["backups", "steps"]) mkdirSync(this.path(folder));
    await this.#createSecret("recovery-key", "a recovery key of enough characters");
    const target = ["--repository", this.path("backups"), "--password-secret", "recovery-key"];
    await this.tsctl("backup-target", "create", "main", ...target);
    writeFileSync(this.path("web.tar"), makeImage({ tags: ["web:1"], ...release("1") }));
    const engine = `unix://${cluster.engines.of("host1").socket}`;
    cluster.run("host1", ["docker", "--host", engine, "load", "--input", this.path("web.tar")]);
    await this.tsctl("image", "push", "web:1");
    writeFileSync(this.path("password"), "of the database");
    writeFileSync(this.path("site.yaml"), JSON.stringify(stackFile(cluster.host("host1").address, cluster.directory)));
    await this.tsctl("stack", "deploy", "-c", this.path("site.yaml"), "site");
    await this.tsctl("exec", "site_db.1", "--", "sh", "-c", "echo 42 >/data/rows");
  }

  async #addRoutes(): Promise<void> {
    const { bed } = this;
    const office = bed.cluster.host(OFFICE);
    const allow = `${office.address},${address6(office)}`;
    await this.tsctl(...bed.enableArguments(), "--access-log");
    await bed.point(SHOP);
    await this.#createSecret("users", `ann:${HASHES.bcrypt}\n`);
    await this.tsctl("ingress", "policy", "set", "default", "hsts=365d", "compress=true");
    await this.tsctl("ingress", "policy", "set", "staff", `allow=${allow}`, "basic-auth=secret:users");
    const create = (name: string, labels: Readonly<Record<string, string>>, ...rest: readonly string[]) => {
      const all = Object.entries({ host: SHOP, port: "8000", ...labels });
      const flags = all.flatMap(([key, value]) => ["--label", `tswarm.http.${key}=${value}`]);
      return this.tsctl("service", "create", "--name", name, "--update-monitor", "200ms", ...flags, ...rest);
    };
    await create("login", { path: "/login" }, "--", process.execPath, "-e", LOGIN);
    const routes = {
      admin: { path: "/admin", "basic-auth": "secret:users" },
      office: { path: "/office", allow },
      staff: { path: "/staff", policy: "staff" },
      team: { path: "/team", "forward-auth": "http://login:8000/verify" },
      hooks: { path: "/team/hooks" },
      old: { path: "/old", redirect: "https://new.example.test" },
      limited: { path: "/limited", "rate-limit": "1/h" },
      nas: { path: "/nas", upstream: `http://${office.address}:${OUTSIDE_PORT}`, allow },
    };
    const labels = Object.entries(routes).flatMap(([name, route]) =>
      Object.entries(route).map(([key, value]) => [`routes.${name}.${key}`, value]),
    );
    await create("shop", Object.fromEntries(labels), "--replicas", "2", "--env", "VERSION=1", "--", ...BACKEND);
    await bed.untilServed(SHOP);
  }

  async #createSecret(name: string, value: string): Promise<void> {
    writeFileSync(this.path(name), value);
    await this.tsctl("secret", "create", name, this.path(name));
  }
}
