/** Steady load on services, with requests that last five seconds among it, and a server for it that makes no allowance for updates. */
import { once } from "node:events";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { sandboxOfTask } from "../../scripts/demo/task-process.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { running } from "../cluster/with-cluster.js";

const PROGRAM = resolve(import.meta.dirname, "../../../test/deployments/request-load.mjs");

/** Returns the files of the server's folder, by their paths in it. */
export function site(version: string): Readonly<Record<string, string>> {
  return {
    "index.html": `${version}\n`,
    "cgi-bin/slow": `#!/bin/sh\nsleep 5\nprintf 'Content-Type: text/plain\\r\\n\\r\\n${version}\\n'\n`,
  };
}

/** Returns a script for a server that listens on port 80 only some seconds after its start, and drops its connections on SIGTERM. */
export function carelessServer(folder: string, delaySeconds = 1, httpd = "httpd"): string {
  return `trap exit TERM; sleep ${delaySeconds}; ${httpd} -f -h ${folder} & wait`;
}

/** Where requests come from: a host, and the start of a command line that enters another namespace than the host's. */
export interface Origin {
  readonly host: string;
  readonly within: readonly string[];
}

/** Returns the origin in the sandbox of a service's first task. */
export function inTaskOf(cluster: Cluster, service: string): Origin {
  const [task] = running(cluster, service);
  return { host: task!.node, within: ["nsenter", `--net=/run/netns/${sandboxOfTask(task!.id)}`] };
}

/** Returns a service's virtual IP on its last network. */
export function virtualIp(cluster: Cluster, service: string): string {
  const [{ endpoint }] = JSON.parse(cluster.control(["service", "inspect", service, "--format", "json"])) as [
    { readonly endpoint: { readonly virtualIps: readonly { readonly addr: string }[] } },
  ];
  return endpoint.virtualIps.at(-1)!.addr.split("/")[0]!;
}

export class RequestLoad {
  /** One line for each request that failed. */
  readonly failures: string[] = [];
  /** The requests that have ended, including those that failed. */
  counts = { quick: 0, slow: 0 };
  readonly stop: () => Promise<void>;

  /** Starts the load. @param urls of servers with a {@link site}, which get the quick requests in turn */
  constructor(cluster: Cluster, { host, within }: Origin, perSecond: number, urls: readonly string[]) {
    const client = cluster.spawn(host, [...within, process.execPath, PROGRAM, String(perSecond), ...urls]);
    createInterface({ input: client.stdout! }).on("line", (line) => {
      const { counts = this.counts, failure } = JSON.parse(line) as {
        counts?: RequestLoad["counts"];
        failure?: string;
      };
      this.counts = counts;
      if (failure !== undefined) this.failures.push(failure);
    });
    const ended = once(client, "close");
    this.stop = async () => {
      client.kill("SIGTERM");
      const [status, signal] = await ended;
      if (status !== 0) this.failures.push(`the client ended with ${status ?? signal}`);
    };
  }

  get total(): number {
    return this.counts.quick + this.counts.slow;
  }
}
