/** Runs scripts on a host over one login, so that ssh and sudo ask the user at most once. */

import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { humanDuration } from "../../api/time.js";
import { temporaryFolder } from "../../host/temporary-folder.js";
import { oneLine } from "../../model/text/message-parts.js";
import { lastLine, SshError } from "./failure.js";
import type { SshHost } from "./host.js";
import { type RemoteScript, SSH_FAILED, type StartOptions, startScript } from "./start.js";

export interface RunOptions extends Pick<StartOptions, "args" | "asRoot" | "signal"> {
  readonly input?: string | Uint8Array | Readable;
  /** Gets both outputs as they arrive. */
  readonly onOutput?: (text: string, from: "stdout" | "stderr") => void;
  readonly timeoutMs?: number;
}

export interface ScriptResult {
  readonly status: number;
  /** Of a longer output than {@link MAX_OUTPUT_LENGTH}, this is the end. */
  readonly stdout: string;
  readonly stderr: string;
}

export interface SshLogin {
  readonly host: SshHost;
  /** Runs a script with sh, which must not exit with 255. @throws SshError when it cannot start, times out or loses the connection */
  run(script: string, options?: RunOptions): Promise<ScriptResult>;
  /** Returns the standard output of a script. @throws SshError also when it fails, with the last line of its errors */
  output(script: string, options?: RunOptions): Promise<string>;
  /** Starts a script whose streams the caller handles. @throws SshError */
  start(script: string, options?: StartOptions): Promise<RemoteScript>;
  close(): Promise<void>;
}

export type LoginOptions = Pick<StartOptions, "env" | "sudoPassword" | "connectTimeoutMs" | "signal">;

const RUN_TIMEOUT_MS = 600_000;
const MAX_OUTPUT_LENGTH = 16 * 1024 * 1024;
/** The limit of 104 bytes for a socket's path on macOS, less the names that are added here and by ssh. */
const MAX_FOLDER_BYTES = 60;

/** Logs in. Questions of several logins at once would be mixed on the terminal. @throws SshError */
export async function logIn(host: SshHost, options: LoginOptions = {}): Promise<SshLogin> {
  // ssh expands some characters in the path.
  const isUsable = /^[\w./-]+$/.test(tmpdir()) && tmpdir().length <= MAX_FOLDER_BYTES;
  const folder = temporaryFolder(join(isUsable ? tmpdir() : "/tmp", "tsctl-"));
  const shared = (master: string) => ["-S", join(folder.path, "ssh"), "-o", `ControlMaster=${master}`];
  // This ssh ends with its input, and so also when this process is killed. Should it end early, each script logs in by itself.
  const sshOptions = [...shared("yes"), "-o", "ControlPersist=no"];
  const master = await startScript(host, "read -r _", { ...options, sshOptions }).catch((error: unknown) => {
    folder.remove();
    throw error;
  });
  master.stdout.resume();
  master.stderr.resume();

  let password: Promise<string> | undefined;
  const ask = options.sudoPassword;
  const sudoPassword = ask && (() => (password ??= ask()));
  const common = { ...options, sudoPassword, sshOptions: shared("no") };
  const run: SshLogin["run"] = (script, more) => runScript(host, script, { ...common, ...more });
  return {
    host,
    run,
    start: (script, more) => startScript(host, script, { ...common, ...more }),
    async output(script, more) {
      const { status, stdout, stderr } = await run(script, more);
      if (status !== 0)
        throw new SshError(host, lastLine(oneLine(stderr)) || `a command failed with exit status ${status}`);
      return stdout;
    },
    async close() {
      master.stop();
      await master.ended;
      folder.remove();
    },
  };
}

async function runScript(host: SshHost, script: string, options: StartOptions & RunOptions): Promise<ScriptResult> {
  const { input = "", onOutput, signal, timeoutMs = RUN_TIMEOUT_MS } = options;
  const remote = await startScript(host, script, options);
  let failure: unknown;
  const fail = (error: unknown) => {
    failure ??= error;
    remote.stop();
    // The ssh that has logged in keeps the outputs open until the script ends.
    for (const stream of [remote.stdin, remote.stdout, remote.stderr]) stream.destroy();
  };
  const late = () => fail(new SshError(host, `a command did not finish within ${humanDuration(timeoutMs)}`));
  const abort = () => fail(signal?.reason);
  const timer = setTimeout(late, timeoutMs);
  signal?.addEventListener("abort", abort);
  if (typeof input === "string" || input instanceof Uint8Array) remote.stdin.end(input);
  else input.once("error", fail).pipe(remote.stdin);
  const read = async (from: "stdout" | "stderr") => {
    let text = "";
    try {
      for await (const part of remote[from].setEncoding("utf8")) {
        text = (text + part).slice(-MAX_OUTPUT_LENGTH);
        onOutput?.(part, from);
      }
    } catch (error) {
      fail(error);
    }
    return text;
  };
  const [stdout, stderr, status] = await Promise.all([read("stdout"), read("stderr"), remote.ended]);
  clearTimeout(timer);
  signal?.removeEventListener("abort", abort);
  if (failure !== undefined) throw failure;
  if (status === SSH_FAILED) throw new SshError(host, "the SSH connection was lost");
  return { status, stdout, stderr };
}
