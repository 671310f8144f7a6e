/** Reads the settings that only a container has. */
import type { Command } from "commander";
import type { ContainerSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { addSwitch } from "../../command-maker.js";
import { UsageError } from "../../failure.js";
import type { FlagReader } from "../../flag-reader.js";
import { parseWords } from "../../values/shell-words.js";
import { addExtraRightsFlags, addPullFlag, readExtraRights } from "./extra-rights.js";
import { addImageFlag, addRegistryFlags } from "./image.js";
import { addLogDriverFlags } from "./log-driver.js";
import { addNamedValueFlags, readNamedValues } from "./named-values.js";
import { addSecurityOptionFlag, readPrivileges } from "./privileges.js";

export type ContainerEdit = (container: ContainerSpec) => ContainerSpec;

/** The bound of oom_score_adj in both directions; see proc(5). */
const MAX_OOM_SCORE = 1000;
/** Matches the kernel settings that each container has for itself; the others belong to the host, and every engine rejects them. */
const NAMESPACED_SYSCTLS =
  /^(?:net\..+|fs\.mqueue\..+|kernel\.(?:msgmax|msgmnb|msgmni|sem|shmall|shmmax|shmmni|shm_rmid_forced))$/;

/** Adds to `create` or `update` the flags that only apply to containers: Docker's, and some that users have long asked for in a swarm. */
export function addContainerFlags(command: Command, of: "create" | "update"): void {
  command.optionsGroup("Containers:");
  addImageFlag(command, of);
  command
    .option("--entrypoint <command>", "Overwrite the image's ENTRYPOINT, split into words as in a shell")
    .option("--args <command>", "Command arguments as one string, split into words as in a shell");
  addPullFlag(command);
  addRegistryFlags(command);
  addNamedValueFlags(command, of, "container-label", "key=value", "container label");
  addSwitch(command, of, "init", "Use an init inside each container to forward signals and reap processes");
  if (of === "create") command.option("--no-init", "Do not use an init, even if the engine does by default");
  addSwitch(command, of, "tty", "Allocate a pseudo-TTY", "-t, ");
  addSwitch(command, of, "read-only", "Mount the container's root filesystem as read-only");
  addNamedValueFlags(command, of, "sysctl", "name=value", "sysctl");
  command.option("--oom-score-adj <number>", "Tune the host's OOM preferences (-1000 to 1000)");
  addSecurityOptionFlag(command);
  addLogDriverFlags(command);
  addExtraRightsFlags(command, of);
}

/** Reads the flags. @throws UsageError */
export function readContainerEdit(flags: FlagReader): ContainerEdit {
  const command = flags.value("--entrypoint", parseWords);
  const args = flags.value("--args", parseWords);
  const labels = readNamedValues(flags, "--container-label");
  const extraRights = readExtraRights(flags);
  const sysctls = readNamedValues(flags, "--sysctl", checkSysctl);
  const privileges = readPrivileges(flags);
  const oomScoreAdj = flags.value("--oom-score-adj", parseOomScore);
  const readOnly = flags.switched("--read-only");
  const tty = flags.switched("--tty");
  const init = flags.switched("--init");
  return (container) => ({
    ...container,
    command: command ?? container.command,
    args: args ?? container.args,
    labels: extraRights(labels(container.labels, "container label")),
    sysctls: sysctls(container.sysctls, "sysctl"),
    privileges: privileges(container.privileges),
    oomScoreAdj: oomScoreAdj ?? container.oomScoreAdj,
    readOnly: readOnly ?? container.readOnly,
    tty: tty ?? container.tty,
    init: init ?? container.init,
  });
}

function checkSysctl(name: string, flag: string): void {
  if (NAMESPACED_SYSCTLS.test(name)) return;
  throw new UsageError(
    `${flag}: ${name} is not a namespaced sysctl: containers support net.*, fs.mqueue.* and the IPC parameters`,
  );
}

function parseOomScore(text: string, flag: string): number {
  const score = /^-?\d{1,4}$/.test(text) ? Number(text) : Number.NaN;
  if (!(Math.abs(score) <= MAX_OOM_SCORE)) {
    throw new UsageError(`${flag}: "${text}" is not an integer between -${MAX_OOM_SCORE} and ${MAX_OOM_SCORE}`);
  }
  return score;
}
