/** Runs Debian's NSD as the authoritative name server of some zones. It follows CNAME records between them, so it also serves as the resolver. */
import { type ChildProcess, spawn } from "node:child_process";
import { Resolver } from "node:dns/promises";
import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../../scripts/fabric/poll.js";

export const DNS_PORT = 8054;

export interface DnsRecord {
  /** Without a final dot. */
  readonly name: string;
  readonly type: string;
  /** As in a zone file. */
  readonly data: string;
}

export class Nsd {
  readonly #folder = mkdtempSync(join(tmpdir(), "tswarm-nsd-"));
  #child: ChildProcess | undefined;
  #ended: Promise<unknown> | undefined;
  #serial = 0;
  #written: Promise<unknown> = Promise.resolve();

  /** @param address a loopback address */
  constructor(
    readonly address: string,
    readonly zones: readonly string[],
  ) {}

  /** Starts the server, or replaces its records. Resolves when it answers with them. */
  serve(records: readonly DnsRecord[]): Promise<unknown> {
    this.#written = this.#written.then(() => this.#serve(records));
    return this.#written;
  }

  async stop(): Promise<void> {
    await this.#written.catch(() => undefined);
    this.#child?.kill();
    await this.#ended;
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #serve(records: readonly DnsRecord[]): Promise<void> {
    const serial = ++this.#serial;
    for (const zone of this.zones) {
      const own = records.filter(({ name }) => `.${name}`.endsWith(`.${zone}`));
      const soa = { name: zone, type: "SOA", data: `ns.${zone}. admin.${zone}. ${serial} 60 60 60 60` };
      const lines = [soa, ...own].map(({ name, type, data }) => `${name}. 60 IN ${type} ${data}\n`);
      writeFileSync(join(this.#folder, "next"), lines.join(""));
      renameSync(join(this.#folder, "next"), join(this.#folder, zone));
    }
    if (this.#child) this.#child.kill("SIGHUP");
    else this.#start();
    const resolver = new Resolver({ timeout: 1000, tries: 1 });
    resolver.setServers([`${this.address}:${DNS_PORT}`]);
    await until("NSD has the records", async () => {
      const answers = await Promise.all(this.zones.map((zone) => resolver.resolveSoa(zone).catch(() => undefined)));
      return answers.every((soa) => soa?.serial === serial);
    });
  }

  #start(): void {
    const server = {
      "ip-address": this.address,
      port: DNS_PORT,
      zonesdir: this.#folder,
      xfrdir: this.#folder,
      username: "",
      database: "",
      pidfile: "",
      xfrdfile: "",
      zonelistfile: "list",
      logfile: "log",
      "rrl-ratelimit": 0,
    };
    const config = [
      "server:",
      ...Object.entries(server).map(([key, value]) => `  ${key}: ${JSON.stringify(value)}`),
      "remote-control:\n  control-enable: no",
      ...this.zones.map((zone) => `zone:\n  name: ${zone}\n  zonefile: ${zone}`),
    ];
    writeFileSync(join(this.#folder, "nsd.conf"), `${config.join("\n")}\n`);
    // The kernel ends it when the test's process dies before its teardown.
    const child = spawn("setpriv", ["--pdeathsig", "TERM", "/usr/sbin/nsd", "-d", "-c", "nsd.conf"], {
      cwd: this.#folder,
      stdio: "ignore",
    });
    this.#child = child;
    this.#ended = new Promise((resolve) => child.once("exit", resolve).once("error", resolve));
  }
}
