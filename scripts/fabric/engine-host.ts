/** Runs engine-host.sh, which provides the network, mounts and hostname that the daemons of a host with an engine share. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { resolve } from "node:path";
import { createInterface, type Interface } from "node:readline";
import { chosenCgroupDriver } from "./engine-choice.js";

const PROGRAM = resolve(import.meta.dirname, "../../../scripts/fabric/engine-host.sh");

/** The address in the hosts' resolv.conf. They have no route to it, unless a test adds one. */
export const NAME_SERVER = "203.0.113.53";

/** Names the cgroup of a host. In the name of a slice, a dash would stand for a level of the hierarchy. */
export function controlGroupOf(namespace: string): string {
  return chosenCgroupDriver() === "systemd" ? `${namespace.replaceAll("-", "_")}.slice` : namespace;
}

export class EngineHost {
  /** The name of the cgroup that contains those of the host's containers. */
  readonly controlGroup: string;
  readonly #holder: ChildProcess;
  readonly #lines: Interface;
  readonly #ended: Promise<unknown>;
  #errors = "";

  /** @param namespace the name in /run/netns of the host's network namespace */
  constructor(namespace: string, folder: string, name: string) {
    this.controlGroup = controlGroupOf(namespace);
    const unshare = ["unshare", "--mount", "--uts", "--propagation", "unchanged", "--"];
    // It has a session of its own, so that Ctrl-C in the terminal does not end it.
    this.#holder = spawn(
      "nsenter",
      [`--net=/run/netns/${namespace}`, "--", ...unshare, "bash", PROGRAM, folder, name, this.controlGroup],
      { detached: true },
    );
    this.#ended = once(this.#holder, "exit");
    this.#lines = createInterface({ input: this.#holder.stdout! });
    this.#holder.stderr!.on("data", (text: Buffer) => {
      this.#errors += text.toString();
    });
  }

  /** @throws Error when this machine does not permit such a host */
  async ready(): Promise<void> {
    await this.#nextLine();
  }

  /** Returns the command line that runs a command in the host's namespaces. */
  command(command: readonly string[]): readonly string[] {
    return ["nsenter", "--target", String(this.#holder.pid), "--mount", "--uts", "--net", "--", ...command];
  }

  /** Kills all processes of the host, including containers. */
  async endProcesses(): Promise<void> {
    this.#holder.stdin!.write("\n");
    await this.#nextLine();
  }

  /** Kills all processes of the host, and removes its folder. */
  async remove(): Promise<void> {
    this.#holder.stdin!.end();
    await this.#ended;
    if (this.#errors !== "") throw new Error(`an engine's host was not removed well: ${this.#errors.trim()}`);
  }

  async #nextLine(): Promise<void> {
    const told = once(this.#lines, "line").then(() => true);
    if (!(await Promise.race([told, this.#ended.then(() => false)]))) {
      throw new Error(`this machine has no place for an engine: ${this.#errors.trim()}`);
    }
  }
}
