/**
 * Makes the OCI runtime `tswarm` hand containers on to the engine's `default-runtime`, which is how a host gives all its containers GPUs or
 * a sandboxed kernel. The runtime executes the file that this module writes in place of runc, if it exists.
 */

import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { OCI_RUNTIME } from "../../../model/nodes/oci-runtime.js";
import { replaceFileSync } from "../../../security/at-rest/replace-file.js";
import type { EngineInfo } from "../../engine/engine-types.js";
import { runtimePath } from "../../engine/oci-runtime.js";
import { quote } from "../../shell.js";

export type DefaultRuntime =
  /** A program with the command line of runc, and its first arguments. */
  | { readonly command: readonly string[] }
  /** Why the runtime cannot be called. */
  | { readonly problem: string };

const RUNC = "runc";
/** The file in a container's bundle that calls the runtime which created the container. */
const CREATOR = "tswarm-runtime";

/** Reads the engine's default runtime. The function is pure. */
export function defaultRuntime({ DefaultRuntime: name = RUNC, Runtimes: runtimes = {} }: EngineInfo): DefaultRuntime {
  const { path = "", runtimeArgs } = (Object.hasOwn(runtimes, name) && runtimes[name]) || {};
  // The runtime tswarm, under any name, would call itself.
  if (name === RUNC || name === OCI_RUNTIME || path === runtimes[OCI_RUNTIME]?.path) return { command: [RUNC] };
  if (path === "") {
    return {
      problem: `the Docker Engine's default runtime ${name} is a containerd shim; tswarm cannot attach containers of such a runtime to its networks; in daemon.json, define the runtime with "path" instead of "runtimeType"`,
    };
  }
  // The engine splits the arguments at spaces too, because it writes them into a script without quotes.
  return { command: [path, ...(runtimeArgs ?? []).flatMap((one) => one.split(/\s+/).filter(Boolean))] };
}

/** Writes the file. A host that has never had another runtime than runc needs none. @throws Error of the file system */
export function followDefaultRuntime(stateDir: string, runtime: DefaultRuntime): void {
  const path = join(dirname(runtimePath(stateDir)), "next");
  const isPlain = "command" in runtime && runtime.command.join(" ") === RUNC;
  const text = script(runtime);
  if (existsSync(path) ? readFileSync(path, "utf8") !== text : !isPlain) replaceFileSync(path, text, { mode: 0o700 });
}

/**
 * A container stays with the runtime that created it, since no other can signal or delete it. The call of that runtime is kept in the container's
 * bundle, where every command about the container has its `--log`. A container without one is older than this file, and so is runc's.
 */
function script(runtime: DefaultRuntime): string {
  const call = `exec ${("command" in runtime ? runtime.command : [RUNC]).map(quote).join(" ")} "$@"`;
  const create =
    "command" in runtime
      ? `printf '%s\\n' ${quote(call)} >"$creator"`
      : `printf '%s\\n' ${quote(JSON.stringify({ level: "error", msg: `tswarm: ${runtime.problem}` }))} >>"$log"; exit 1`;
  return `#!/bin/sh
# Written by tswarmd: the default runtime of the Docker Engine.
set -eu
log= create= previous=
for word in "$@"; do
  [ "$previous" != --log ] || log=$word
  [ "$word" != create ] || create=yes
  previous=$word
done
[ -n "$log" ] || ${call}
creator=\${log%/*}/${CREATOR}
if [ -n "$create" ]; then
  ${create}
fi
[ ! -e "$creator" ] || . "$creator"
exec ${RUNC} "$@"
`;
}
