/** Runs `tswarmd engine-setup` for the agent, whose own unit may not write the engine's configuration. */
import { execFile } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { Semaphore } from "../../agent/concurrency.js";
import { outsideSandbox } from "../../agent/daemon-unit.js";
import { chosenEngine, hasRuntime } from "../../agent/engine/oci-runtime.js";
import type { LoopbackRemedy } from "../../agent/images/loopback-access.js";
import { BUILD } from "../../host/installation.js";
import { DEFAULT_ENGINE_SOCKET, findEngine } from "../../host/installed-engines.js";
import { readIfExists } from "../../host/missing-file.js";
import { LIST_IS_FLAG, SETUP_IS_OFF } from "../../model/images/insecure-registries.js";

const OWN_SOCKETS = [DEFAULT_ENGINE_SOCKET, "/run/docker.sock"];
const TIMEOUT_S = 60;
/** The limit on the output that goes into a label of the node. */
const MAX_OUTPUT_LENGTH = 400;
/** Two set-ups at once would overwrite each other's change. */
const TURNS = new Semaphore(1);

/**
 * Returns the flags that repeat the node's set-up.
 * @returns undefined if the operator has forbidden that, has never set the engine up or has undone it, or if the
 * engine at the socket may be another than the one that would be changed
 */
export function setupFlags(stateDir: string, socket: string, env: NodeJS.ProcessEnv): readonly string[] | undefined {
  if (env.TSWARM_ENGINE_SETUP === "no" || !hasRuntime(stateDir)) return undefined;
  const chosen = chosenEngine(stateDir);
  if (chosen) return ["--state-dir", stateDir, "--pid-file", chosen.pidFile, "--config-file", chosen.configFile];
  return OWN_SOCKETS.includes(socket) ? ["--state-dir", stateDir] : undefined;
}

/** Says how the node can let its engine pull the cluster's images, or why it must not. */
export function loopbackRemedy(
  stateDir: string,
  socket: string,
  runDir: string,
  env: NodeJS.ProcessEnv,
): LoopbackRemedy {
  const chosen = chosenEngine(stateDir);
  const isKnown = chosen !== undefined || OWN_SOCKETS.includes(socket);
  if (isKnown && findEngine(chosen?.pidFile)?.hasRegistryFlag) return { obstacle: LIST_IS_FLAG };
  const flags = setupFlags(stateDir, socket, env);
  return flags ? { apply: () => runEngineSetup([...flags, "--allow-loopback"], runDir) } : { obstacle: SETUP_IS_OFF };
}

/** @returns the line that the command has printed @throws Error with that line */
export function runEngineSetup(flags: readonly string[], runDir: string): Promise<string> {
  return TURNS.run(() => runInTurn(flags, runDir));
}

async function runInTurn(flags: readonly string[], runDir: string): Promise<string> {
  // A unit passes no output to the one who has started it.
  const outputFile = join(runDir, "engine-setup.out");
  const setup = [process.execPath, join(BUILD, "src/daemon/main.js"), "engine-setup", ...flags];
  const command = ["/bin/sh", "-c", 'exec "$@" >"$0" 2>&1', outputFile, ...setup];
  const [program, ...args] = outsideSandbox(command, "set up the Docker Engine", TIMEOUT_S);
  const failure = await promisify(execFile)(program!, args, { timeout: TIMEOUT_S * 1000, killSignal: "SIGKILL" }).then(
    () => undefined,
    (error: Error & { readonly stderr?: string }) => error.stderr || error.message,
  );
  const output = readIfExists(outputFile) || failure || "";
  rmSync(outputFile, { force: true });
  const line = output
    .replace(/^tswarmd: /, "")
    .replaceAll(/\s+/g, " ")
    .trim()
    .slice(0, MAX_OUTPUT_LENGTH);
  if (failure !== undefined) throw new Error(line);
  return line;
}
