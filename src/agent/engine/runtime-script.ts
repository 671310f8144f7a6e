/**
 * The text of the OCI runtime `tswarm`, which gives a container its networks before its first instruction and leaves everything else to the engine's
 * default runtime. If anything fails, the container does not start; it never runs in the host's network.
 */
import { join } from "node:path";
import { NAMESPACE_FOLDER } from "../../../netns/namespace.js";
import { quote } from "../shell.js";

/**
 * A symbolic link to the folder where the agent keeps the namespaces of its containers. That folder depends on the node's id, which is not
 * known at first.
 */
export const LINK = "sandboxes";
/** The folder in which the script asks the agent for networks: see attachments/container-records.ts. */
export const ATTACHED = "attached";
/** A symbolic link to the agent's folder in /proc, which is there while the agent runs. */
export const AGENT = "agent";
/** A symbolic link to the engine's folder of containers, once a standalone container has used the script. */
export const ENGINE_CONTAINERS = "containers";

/** The end of the name of a link beside a container's sandbox, which points to its {@link variablesScript}. */
export const VARIABLES_SUFFIX = ".variables";

/** How often the script looks for the agent's answer in a second. */
const POLLS_PER_SECOND = 50;
/** How long it waits for an agent that does not run, as while that is upgraded. It is short, because an engine that starts first is blocked meanwhile. */
const AGENT_TIMEOUT_SECONDS = 5;
/** How long it waits for a network. This exceeds the minute for which released addresses are quarantined. */
const NETWORK_TIMEOUT_SECONDS = 90;
/** How long it waits for the end of a container's process that it has killed. */
const KILL_TIMEOUT_SECONDS = 5;

/**
 * Returns the script for `sed -n` that adds variables to a bundle's configuration, or to the description of a further command. Both are one line of JSON.
 * They go to the beginning of the list, so that `exec --env` overrides them. It prints nothing if it finds no list.
 */
export function variablesScript(variables: ReadonlyMap<string, string>): string {
  const entries = [...variables].map(([name, value]) => `${JSON.stringify(`${name}=${value}`)},`).join("");
  return `s|"env":\\[|&${entries.replace(/[\\&|]/g, "\\$&")}|p\n`;
}

/**
 * Returns the text of the script. Its arguments are those of runc, `--root DIR --log FILE … create --bundle DIR … ID`.
 *
 * The agent starts the containers of tasks, and has prepared their namespaces: `create` writes the path into the bundle. Other containers get a namespace
 * from the runtime, and `start` asks the agent to add to it and waits; by then every version of the engine has added its own networks. So do tasks in a
 * user namespace, which must own their network namespace.
 *
 * Variables from secrets are added at `create`, and at `exec --process FILE`, which is also how the engine runs health checks. The bundle and that file may be
 * on a disk, so each is replaced by a link to a copy in the task's folder in memory. The values are never in this shell's variables or in an argument.
 *
 * The engine calls the script several times for each container, so the usual paths start no program, except for two at the `create` of a task.
 * @param folder the folder of the script
 */
export function runtimeScript(folder: string): string {
  return `#!/bin/sh
# Written by tswarmd: the engine's default runtime, with the networks of the cluster.
set -eu
sandboxes=${quote(join(folder, LINK))}
attached=${quote(join(folder, ATTACHED))}
agent=${quote(join(folder, AGENT))}
next=${quote(join(folder, "next"))}
[ -x "$next" ] || next=runc
root= bundle= log= process= verb= previous= id=
for word in "$@"; do
  case $previous in
    --root) root=$word ;;
    --bundle | -b) bundle=$word ;;
    --log) log=$word ;;
    --process) process=$word verb=exec ;;
  esac
  case $word in create | start) verb=$word ;; esac
  previous=$word id=$word
done
[ -n "$verb" ] || exec "$next" "$@"
# containerd keeps the log in the bundle, and only "create" names the bundle.
bundle=\${bundle:-\${log%/*}}
config=$bundle/config.json
variables=$bundle/tswarm-variables

fail() { # what the engine shows is the last error in this log
  [ -z "$log" ] || printf '{"level":"error","msg":"tswarm: %s"}\\n' "$1" >>"$log"
  echo "tswarm: $1" >&2
  [ $verb != start ] || kill_created
  exit 1
}
# Docker before 23 leaves the process of a failed start behind, and can then never start the container again. It must be gone before the engine looks.
kill_created() {
  init=$(cat "$bundle/init.pid") && "$next" \${root:+--root "$root"} kill "$id" KILL || return 0
  polls=0
  while [ -e "/proc/$init" ] && [ $polls -lt ${KILL_TIMEOUT_SECONDS * POLLS_PER_SECOND} ]; do
    polls=$((polls + 1))
    sleep ${1 / POLLS_PER_SECOND}
  done
}
add_variables() { # the file to read, and the name of the copy
  copy=$(readlink "$variables").$2
  (umask 077 && LC_ALL=C sed -n -f "$variables" "$1" >"$copy") && [ -s "$copy" ] || fail "cannot set the variables from this task's secrets"
}
find_engine_folder() {
  files=$(grep -o '"[^"]*/containers/'"$id"'/\\(hostname\\|hosts\\|resolv.conf\\)"' "$config" | head -n 1)
  files=\${files#?} files=\${files%/*}
}
ask() { # the id of the task, if it is one
  find_engine_folder
  rm -f "$attached/$id.granted" "$attached/$id.refused"
  printf '%s\\n' $$ "$(readlink "/proc/$(cat "$bundle/init.pid")/ns/net")" "$files" "$1" >"$attached/$id.asking"
  mv "$attached/$id.asking" "$attached/$id.wanted"
  polls=0
  until [ -e "$attached/$id.granted" ]; do
    if [ -e "$attached/$id.refused" ]; then
      read -r reason <"$attached/$id.refused"
      rm "$attached/$id.refused"
      fail "$reason"
    fi
    [ -e "$agent/" ] || [ $polls -lt ${AGENT_TIMEOUT_SECONDS * POLLS_PER_SECOND} ] || fail "tswarmd is not running or not in a cluster: it will start this container once it is"
    if [ $polls -ge ${NETWORK_TIMEOUT_SECONDS * POLLS_PER_SECOND} ]; then
      rm -f "$attached/$id.wanted"
      fail "timed out waiting for tswarmd to set up this container's network"
    fi
    polls=$((polls + 1))
    sleep ${1 / POLLS_PER_SECOND}
  done
  rm "$attached/$id.granted"
}

if [ $verb = exec ]; then
  if [ -L "$variables" ]; then
    add_variables "$process" $$
    # The copy lives as long as the runtime, which has this process id.
    exec 9<"$copy"
    rm "$copy"
    ln -sf /proc/$$/fd/9 "$process"
  fi
elif [ $verb = start ]; then
  if [ -e "$bundle/tswarm-task" ]; then
    ask "$(cat "$bundle/tswarm-task")"
  elif [ -e "$attached/$id.json" ] && grep -q '"target"' "$attached/$id.json"; then
    ask ""
  fi
elif [ -r "$sandboxes/$id" ]; then
  read -r namespace <"$sandboxes/$id"
  mv "$sandboxes/$id" "$bundle/tswarm-network"
  [ -e "$namespace" ] || fail "this container's network no longer exists"
  # The configuration is one line, which sed copies to the file tswarm-joined only if it has changed it.
  sed -i '/{"type":"user"/!s|{"type":"network"}|{"type":"network","path":"'"$namespace"'"}|w '"$bundle/tswarm-joined" "$config"
  if [ ! -s "$bundle/tswarm-joined" ]; then
    grep -qF '{"type":"user"' "$config" || fail "the bundle has no network namespace of its own"
    files=$(readlink "$bundle/tswarm-network")
    files=\${files%/*}
    case $namespace in ${NAMESPACE_FOLDER}/*) echo "\${files##*/}" >"$bundle/tswarm-task" ;; esac
  fi
elif [ ! -L "$sandboxes/$id${VARIABLES_SUFFIX}" ]; then
  # The containers of tasks have files from the folder beside that of the sandboxes.
  if tasks=$(readlink "$sandboxes") && grep -qF "\\"\${tasks%/*}/containers/" "$config"; then
    fail "this container belongs to a task and can only be started once, by tswarm"
  fi
  find_engine_folder
  [ -z "$files" ] || ln -sfn "\${files%/*}" ${quote(join(folder, ENGINE_CONTAINERS))} || :
fi
if [ $verb = create ] && [ -L "$sandboxes/$id${VARIABLES_SUFFIX}" ]; then
  mv "$sandboxes/$id${VARIABLES_SUFFIX}" "$variables"
  add_variables "$config" json
  ln -sf "$copy" "$config"
fi
exec "$next" "$@"
`;
}
