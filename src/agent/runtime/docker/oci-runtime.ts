/**
 * The OCI runtime `tswarm` of the node's engine: a shell script that adds the network namespace prepared by the agent to the container's
 * bundle, and leaves everything else to runc. So the container has its addresses before its first instruction. If anything fails, the
 * container does not start; it never runs in the host's network.
 */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { replaceFileSync } from "../../../security/at-rest/replace-file.js";
import { quote } from "../process/launch-scripts.js";

/** The folder of the script, in the node's state folder. The engine's configuration contains the script's path. */
const FOLDER = "runtime";
const SCRIPT = "tswarm";
/**
 * A symbolic link to the folder where the agent keeps the namespaces of its containers. That folder depends on the node's id, which is not
 * known at first.
 */
const LINK = "sandboxes";
/** The file that contains the path of the engine's socket. */
const ENGINE = "engine";
/** The folder in which the script asks for the network of a container of `docker run`. */
const ATTACHED = "attached";
/** A symbolic link to the agent's folder in /proc, which is there while the agent runs. */
const AGENT = "agent";

/**
 * How long the script waits for an agent that does not run, as while it is replaced by a newer one, in tenths of a second. It is short, because an engine
 * that starts before the agent is blocked meanwhile.
 */
const AGENT_TIMEOUT_TENTHS = 50;
/** How long the script waits for a network, in tenths of a second. It exceeds the minute for which released addresses are quarantined. */
const NETWORK_TIMEOUT_TENTHS = 900;

export function runtimePath(stateDir: string): string {
  return join(stateDir, FOLDER, SCRIPT);
}

/** The folder of the containers of `docker run`. */
export function attachedFolder(stateDir: string): string {
  return join(stateDir, FOLDER, ATTACHED);
}

/**
 * Returns the text of the script. Its arguments are those of runc, `--root DIR … create --bundle DIR --pid-file FILE ID`; only `create` is
 * handled specially.
 *
 * The agent starts the containers of tasks, and has prepared their networks before. Others are started by the engine whenever somebody asks it to,
 * or by itself, so the script asks the agent for their networks and waits. An engine that starts with its host waits for no agent that does not run.
 */
function runtimeScript(folder: string): string {
  return `#!/bin/sh
# Written by tswarmd: runc, with the network namespace that tswarm has prepared for the container.
set -eu
sandboxes=${quote(join(folder, LINK))}
attached=${quote(join(folder, ATTACHED))}
agent=${quote(join(folder, AGENT))}
bundle= log= create= previous= id=
for word in "$@"; do
  case $previous in
    --bundle | -b) bundle=$word ;;
    --log) log=$word ;;
  esac
  [ "$word" != create ] || create=yes
  previous=$word id=$word
done
[ -n "$create" ] || exec runc "$@"

fail() { # what the engine shows is the last error in this log
  [ -z "$log" ] || printf '{"level":"error","msg":"tswarm: %s"}\\n' "$1" >>"$log"
  echo "tswarm: $1" >&2
  exit 1
}
if [ ! -e "$sandboxes/$id" ] && [ -e "$attached/$id.json" ]; then
  rm -f "$attached/$id.refused"
  echo $$ >"$attached/$id.asking"
  mv "$attached/$id.asking" "$attached/$id.wanted"
  tenths=0
  until [ -e "$sandboxes/$id" ]; do
    if [ -e "$attached/$id.refused" ]; then
      read -r reason <"$attached/$id.refused"
      rm "$attached/$id.refused"
      fail "$reason"
    fi
    [ -e "$agent/" ] || [ $tenths -lt ${AGENT_TIMEOUT_TENTHS} ] || fail "no tswarmd of a cluster runs here: it starts this container when it does"
    if [ $tenths -ge ${NETWORK_TIMEOUT_TENTHS} ]; then
      rm -f "$attached/$id.wanted"
      fail "tswarmd has not prepared the network of this container in time"
    fi
    tenths=$((tenths + 1))
    sleep 0.1
  done
  rm -f "$attached/$id.wanted"
fi
[ -r "$sandboxes/$id" ] || fail "this container belongs to a task: tswarm alone starts it, once"
files=$(readlink "$sandboxes/$id")
files=\${files%/*}
read -r namespace <"$sandboxes/$id"
rm "$sandboxes/$id"
[ -e "$namespace" ] || fail "the network of this container is gone"
config=$bundle/config.json
# The engine mounts files of its own for the names, where nobody has mounted others.
sed -i -e 's|{"type":"network"}|{"type":"network","path":"'"$namespace"'"}|' \\
  -e 's|"[^"]*/containers/'"$id"'/resolv.conf"|"'"$files"'/resolv.conf"|' \\
  -e 's|"[^"]*/containers/'"$id"'/hosts"|"'"$files"'/hosts"|' "$config"
grep -qF '{"type":"network","path":"'"$namespace"'"}' "$config" || fail "the bundle has no network namespace of its own"
exec runc "$@"
`;
}

/** Writes the script to where the engine's configuration expects it. */
export function installRuntime(stateDir: string): void {
  const folder = join(stateDir, FOLDER);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const path = runtimePath(stateDir);
  const text = runtimeScript(folder);
  if (currentText(path) === text) return;
  // The script is replaced by a rename, because an engine may be running the old one at this moment.
  replaceFileSync(path, text, { mode: 0o700 });
}

/** Whether the script is installed. Without it, no engine has ever run a container of this node. */
export function hasRuntime(stateDir: string): boolean {
  return existsSync(runtimePath(stateDir));
}

export function removeRuntime(stateDir: string): void {
  rmSync(runtimePath(stateDir), { force: true });
}

/**
 * Tells the script where the sandboxes of this node's containers are, and records the engine's socket for a cleanup of the host while no
 * agent runs. A script of an earlier version is updated; a missing one is not installed, because that is decided when the engine is set up.
 */
export function linkNode(stateDir: string, sandboxes: string, engineSocket: string): void {
  if (existsSync(runtimePath(stateDir))) installRuntime(stateDir);
  mkdirSync(join(stateDir, FOLDER), { recursive: true, mode: 0o700 });
  writeFileSync(join(stateDir, FOLDER, ENGINE), `${engineSocket}\n`, { mode: 0o600 });
  const link = join(stateDir, FOLDER, LINK);
  rmSync(`${link}.new`, { force: true });
  symlinkSync(sandboxes, `${link}.new`);
  renameSync(`${link}.new`, link);
}

/** Tells the script that an agent runs, until this process ends. */
export function announceAgent(stateDir: string): void {
  // Before its first link a node may have no such folder yet.
  mkdirSync(join(stateDir, FOLDER), { recursive: true, mode: 0o700 });
  const link = join(stateDir, FOLDER, AGENT);
  rmSync(link, { force: true });
  symlinkSync(`/proc/${process.pid}`, link);
}

/**
 * Removes the links and the record of the engine's socket after the node has left its cluster. The script stays, because the engine's
 * configuration contains its path. So does what is known of containers that people have made: the node's next cluster may have such networks too.
 */
export function unlinkNode(stateDir: string): void {
  for (const name of [ENGINE, LINK, AGENT]) rmSync(join(stateDir, FOLDER, name), { force: true });
  const attached = attachedFolder(stateDir);
  if (existsSync(attached) && readdirSync(attached).length === 0) rmdirSync(attached);
  if (!existsSync(runtimePath(stateDir))) rmSync(join(stateDir, FOLDER), { recursive: true, force: true });
}

/** Returns the recorded path of the engine's socket; undefined when the node never had an engine. */
export function rememberedEngine(stateDir: string): string | undefined {
  return currentText(join(stateDir, FOLDER, ENGINE))?.trim();
}

function currentText(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}
