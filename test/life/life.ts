/** A cluster at work under load, and the record of what has happened to it. It looks at the hosts through their engines and their kernel. */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Writable } from "node:stream";
import { until } from "../../scripts/fabric/poll.js";
import { quote } from "../../src/model/text/shell-quote.js";
import type { SshHost } from "../packaging/ssh-hosts.js";
import { connectVpn } from "./applications.js";
import type { Hosts } from "./hosts.js";
import { isAnswered } from "./judges/requests.js";
import { clock, type Fault, type Notice, type Request, type RequestKind, type Span } from "./record.js";

const LIMIT_MS = 240_000;
const COMMAND_LIMIT_S = 900;
const KINDS: readonly RequestKind[] = ["page", "admin", "stranger", "write", "vpn"];

const containersOf = (service: string) => `docker ps --quiet --filter name=^${service}\\\\.`;

export class Life {
  /** In the order in which they have ended. */
  readonly requests: Request[] = [];
  readonly notices: Notice[] = [];
  readonly faults: Fault[] = [];
  /** Each lasts until the cluster is whole again. */
  readonly powerLosses: Span[] = [];
  /** Each lasts until its host is empty. */
  readonly drains: Span[] = [];
  /** The drains that took the VPN's gateway from its host. */
  readonly gatewayMoves: Span[] = [];
  readonly #diary: string[] = [];
  #outside: Writable | undefined;
  #totalRequests: number | undefined;

  constructor(readonly hosts: Hosts) {}

  /** Starts the clients, which end with the laptop, and the notifications. */
  async begin(): Promise<void> {
    const { all, laptop } = this.hosts;
    await this.type("tsctl ingress ca >root.pem");
    for (const { address } of all) {
      await laptop.bed.until(`curl -f --cacert ~me/root.pem --connect-to ::${address}: https://shop.example.test`);
    }
    const args = ["/home/me/root.pem", await connectVpn(this.hosts), ...all.map(({ address }) => address)];
    // Real clients have processors of their own.
    const node = ["nice", "-n", "-15", process.execPath, join(import.meta.dirname, "outside.js")];
    const [program, ...words] = laptop.bed.command([...node, ...args]);
    const outside = spawn(program!, words, { stdio: ["pipe", "pipe", "inherit"] });
    this.#outside = outside.stdin;
    createInterface(outside.stdout).on("line", (line) => {
      const { request, notice, total } = JSON.parse(line) as { request?: Request; notice?: Notice; total?: number };
      if (request) this.requests.push(request);
      if (notice) {
        this.notices.push(notice);
        this.note(`  message: ${notice.status} ${notice.kind} ${notice.subject.name}: ${notice.summary}`);
      }
      this.#totalRequests ??= total;
    });
    await this.untilWhole();
    await this.type(`echo http://${laptop.address}:8000/ | tsctl secret create phone-url -
      tsctl notify add phone --url-secret phone-url`);
  }

  /** Resolves when all requests have ended. */
  async stopClients(): Promise<void> {
    this.#outside!.end();
    await this.until("all requests have ended", () => this.requests.length === this.#totalRequests);
  }

  /** Runs commands on the laptop. @returns their output @throws Error unless they succeed */
  type(script: string): Promise<string> {
    return this.hosts.laptop.run(`timeout ${COMMAND_LIMIT_S} bash -ec ${quote(script)}`);
  }

  /** Runs a command in the member of the database on a host. */
  inMember({ bed }: SshHost, command: string): Promise<string> {
    return bed.run(`docker exec $(${containersOf("pg_db")}) ${command}`);
  }

  async runs({ bed }: SshHost, service: string): Promise<boolean> {
    return (await bed.run(containersOf(service))) !== "";
  }

  /** Waits until each host has its two healthy members and its manager, the database could lose its primary, and all clients get answers. */
  async untilWhole(): Promise<void> {
    const { all } = this.hosts;
    for (const { name, bed } of all) {
      await this.until(`the members on ${name} are healthy`, async () => {
        const healthy = await bed.run("docker ps --quiet --filter name=^pg_ --filter health=healthy | wc -l");
        return Number(healthy) === 2;
      });
    }
    await this.until("the database has a synchronous standby", async () =>
      (await this.inMember(all[0]!, "curl -s localhost:8008/cluster").catch(String)).includes("sync_standby"),
    );
    await this.until("all managers are reachable", async () => {
      const nodes = await this.type("tsctl node ls").catch(String);
      return nodes.match(/Ready +Active +(Leader|Reachable)/g)?.length === all.length;
    });
    const sinceMs = Date.now();
    for (const kind of KINDS) {
      await this.until(`a request of the kind "${kind}" is answered`, () =>
        this.requests.some((one) => one.fromMs > sinceMs && one.kind === kind && isAnswered(one)),
      );
    }
  }

  until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    return until(what, holds, { limitMs: LIMIT_MS, intervalMs: 2000 });
  }

  note(text: string): void {
    const line = `${clock(Date.now())} ${text}`;
    this.#diary.push(line);
    console.log(line);
  }

  /** Returns the steps with their times, and the logs of the hosts that are on. */
  async report(): Promise<string> {
    const views = "tsctl why; tsctl stack ps --no-trunc shop; tsctl stack ps --no-trunc pg";
    const { stdout, stderr } = await this.hosts.laptop.attempt(`timeout 60 sh -c '${views}'`);
    const logs = this.hosts.all.map(({ bed }) =>
      bed.run("journalctl --lines 300 --output short-precise --unit 'tswarm*'").catch(String),
    );
    return [...this.#diary, stdout, stderr, ...(await Promise.all(logs))].join("\n");
  }
}
