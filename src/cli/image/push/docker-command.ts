/** Runs the user's own `docker`, so that its contexts, builders and logins work as always. */
import { spawn } from "node:child_process";
import { atEnd } from "../../../host/at-end.js";
import { ClientError } from "../../../operations/failure.js";

export type Environment = Readonly<Record<string, string | undefined>>;

export interface DockerOptions {
  readonly env: Environment;
  readonly input?: string | undefined;
  /** The file descriptors that get its outputs. An output without one is collected. */
  readonly stdout?: number;
  readonly stderr?: number;
  /** Gets each piece of the outputs that are collected. */
  readonly onOutput?: (text: string) => void;
}

/** Reports that docker has run and failed. The message is its last line. */
export class DockerError extends ClientError {}

const MAX_COLLECTED = 1 << 20;

/** @returns the standard output @throws DockerError, and ClientError when docker cannot be run */
export function runDocker(args: readonly string[], options: DockerOptions): Promise<string> {
  const { env, input, stdout, stderr, onOutput } = options;
  const child = spawn("docker", args, { env, stdio: ["pipe", stdout ?? "pipe", stderr ?? "pipe"] });
  const withdraw = atEnd(() => child.kill());
  const collected = { stdout: "", stderr: "" };
  for (const name of ["stdout", "stderr"] as const) {
    child[name]?.setEncoding("utf8").on("data", (text: string) => {
      collected[name] = (collected[name] + text).slice(-MAX_COLLECTED);
      onOutput?.(text);
    });
  }
  // Its exit status says why it has not read the input.
  child.stdin?.on("error", () => {}).end(input);
  return new Promise<string>((resolve, reject) => {
    child.on("error", ({ code, message }: NodeJS.ErrnoException) => {
      const reason = code === "ENOENT" ? "it is not in PATH; install Docker on this machine" : message;
      reject(new ClientError(`cannot run docker: ${reason}`));
    });
    child.on("close", (status, signal) => {
      if (status === 0) return resolve(collected.stdout);
      const lines = collected.stderr
        .split("\n")
        .filter((line) => !/^(?:\s*$|Usage:|Run 'docker|See 'docker)/.test(line));
      reject(new DockerError(lines.at(-1)?.trim() ?? `docker ended with ${signal ?? `status ${status}`}`));
    });
  }).finally(withdraw);
}
