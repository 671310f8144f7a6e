/** Words for the local directories that services have written to without pinning them. The module is pure. */
import { directoryVolumeName } from "./volume-directories.js";
import { PER_NODE, VOLUME_SCOPE_LABEL } from "./volume-use.js";

/** Says how a service gets away from the node of its directory. */
export function leavingAdvice(path: string): string {
  return (
    `to move the service, stop it, copy the files to another node, and run "tsctl volume pin ${directoryVolumeName(path)} --node NODE"; ` +
    `if the files do not matter, add the service label ${VOLUME_SCOPE_LABEL}=${PER_NODE}`
  );
}
