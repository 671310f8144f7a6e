/** Connects a caller to the command of a one-off task's container. */
import { posix } from "node:path";
import type { ContainerSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { pause } from "../../../async/timeout.js";
import type { EngineClient } from "../../engine/engine-client.js";
import type { EngineContainers } from "../../engine/engine-containers.js";
import type { ContainerDetails } from "../../engine/engine-types.js";
import type { ExecSession, ExecSpec } from "../contract.js";
import { isAlive, readStat } from "../process/process-identity.js";
import { inputOf, KILLED, outputsOf } from "./container-exec.js";

interface Engine {
  readonly client: EngineClient;
  readonly containers: EngineContainers;
}

const POLL_MS = 250;
/** Entrypoints that have to be process 1: s6-overlay's /init, tini, dumb-init and their like. */
const OWN_INIT = /^tini|init$/;

/** Attaches to a container that has not started yet. Closing the session does not end the container. @throws EngineError */
export async function attachToContainer(
  { client, containers }: Engine,
  id: string,
  { stdin, terminal }: ExecSpec,
): Promise<ExecSession> {
  const query = { stream: "1", stdin: stdin ? "1" : "0", stdout: "1", stderr: "1" };
  const connection = await client.hijack({ method: "POST", path: `/containers/${id}/attach`, query });
  const closed = new AbortController();
  // Two seconds after a container's end, the engine drops the output that nobody has taken. What it holds until then is a few megabytes.
  const urgent = new AbortController();
  void processEnd(containers, id, closed.signal).then(() => urgent.abort());
  const { stdout, stderr, ended } = outputsOf(connection, terminal !== undefined, closed.signal, urgent.signal);
  const hasExited = ({ State: state }: ContainerDetails) => !state.Running && state.Status !== "created";
  const exit = ended.then(() => containers.until(id, hasExited, closed.signal));
  return {
    stdin: inputOf(connection),
    stdout,
    stderr,
    exit: exit.then(
      ({ State: state }) => state.ExitCode,
      () => KILLED,
    ),
    async resize({ rows, columns }) {
      const size = { h: String(rows), w: String(columns) };
      // The engine refuses this once the container has ended.
      await client.json({ method: "POST", path: `/containers/${id}/resize`, query: size }).catch(() => {});
    },
    signal: (name) => containers.kill(id, name),
    close() {
      closed.abort();
      connection.destroy();
    },
  };
}

/** Resolves when the container's first process has ended, which the engine reports only after its output, or when the signal is aborted. */
async function processEnd(containers: EngineContainers, id: string, signal: AbortSignal): Promise<void> {
  const started = await containers.until(id, ({ State: state }) => state.Status !== "created", signal).catch(() => {});
  const first = started && readStat(started.State.Pid);
  while (first && isAlive(first) && !signal.aborted) await pause(POLL_MS, signal);
}

/**
 * Decides whether the command runs under the engine's init. As process 1, a program without signal handlers would ignore Ctrl-C.
 * @throws EngineError
 */
export async function needsInit(client: EngineClient, { init, command, image }: ContainerSpec): Promise<boolean> {
  if (init !== undefined) return init;
  type Info = { readonly InitCommit?: { readonly ID?: string } };
  type Image = { readonly Config?: { readonly Entrypoint?: readonly string[] | null } | null };
  // An engine that lacks the program reports this in place of its version.
  if ((await client.json<Info>({ path: "/info" })).InitCommit?.ID === "N/A") return false;
  const [program = ""] = command.length > 0 ? command : ((await client.image<Image>(image)).Config?.Entrypoint ?? []);
  return !OWN_INIT.test(posix.basename(program));
}
