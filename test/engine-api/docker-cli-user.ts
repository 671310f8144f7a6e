/** Runs docker as a user does, and checks its output and exit code. */

import { execFile } from "node:child_process";
import type { ExecutionContext } from "ava";
import { untilSeen } from "../../scripts/fabric/poll.js";

interface Outcome {
  readonly status: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Additional inputs of a command. */
interface More {
  /** Trailing arguments that contain spaces. */
  readonly rest?: readonly string[];
  /** The command's standard input. */
  readonly input?: string;
}

const LIMIT_MS = 60_000;
const POLL_INTERVAL_MS = 200;

export class DockerCliUser {
  constructor(
    readonly t: ExecutionContext,
    private readonly env: NodeJS.ProcessEnv,
  ) {}

  /** Runs a command that has to succeed, and returns what it prints. */
  async docker(command: string, more?: More): Promise<string> {
    const { status, stdout, stderr } = await this.#run(command, more);
    this.t.is(status, 0, `docker ${command}: ${stderr}`);
    return stdout.trimEnd();
  }

  /** Runs a command that has to succeed, and returns what it prints to standard error. */
  async warnings(command: string): Promise<string> {
    const { status, stderr } = await this.#run(command);
    this.t.is(status, 0, `docker ${command}: ${stderr}`);
    return stderr;
  }

  /** Returns a user whose docker speaks this version of the API. */
  inVersion(version: string): DockerCliUser {
    return new DockerCliUser(this.t, { ...this.env, DOCKER_API_VERSION: version });
  }

  /** Runs a command that has to fail with this error from the daemon, or with output that matches the pattern. */
  async fails(command: string, words: string | RegExp, more?: More): Promise<void> {
    const { status, stderr } = await this.#run(command, more);
    this.t.is(status, 1, `docker ${command}`);
    if (typeof words === "string") this.t.is(stderr.trimEnd(), `Error response from daemon: ${words}`);
    else this.t.regex(stderr, words);
  }

  /** Runs a container that the daemon has to refuse with this message. */
  async refuses(command: string, words: string): Promise<void> {
    const { status, stderr } = await this.#run(command);
    this.t.is(status, 125, `docker ${command}`);
    this.t.true(stderr.startsWith(`docker: Error response from daemon: ${words}`), stderr);
  }

  async inspect<T>(kind: string, name: string): Promise<T> {
    return (JSON.parse(await this.docker(`${kind} inspect ${name}`)) as T[])[0]!;
  }

  /** Repeats a command until its output matches. */
  async until(command: string, wanted: RegExp): Promise<void> {
    const run = () => this.#run(command);
    await untilSeen(`docker ${command} prints ${wanted}`, run, ({ stdout }) => wanted.test(stdout), {
      intervalMs: POLL_INTERVAL_MS,
    });
  }

  #run(command: string, { rest = [], input = "" }: More = {}): Promise<Outcome> {
    return new Promise((resolve) => {
      const args = [...command.split(" "), ...rest];
      const child = execFile("docker", args, { env: this.env, timeout: LIMIT_MS }, (error, stdout, stderr) => {
        resolve({ status: error ? Number(error.code ?? -1) : 0, stdout, stderr });
      });
      // The command may exit without reading its input.
      child.stdin?.on("error", () => undefined).end(input);
    });
  }
}
