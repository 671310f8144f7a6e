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
    .option("--entrypoint <command>", "instead of the image's own, split into words as a shell does")
    .option("--args <command>", "the arguments, as one text that is split so");
  addPullFlag(command);
  addRegistryFlags(command);
  addNamedValueFlags(command, of, "container-label", "key=value", "label of the containers");
  addSwitch(command, of, "init", "run an init in each container that forwards signals and collects orphans");
  if (of === "create") command.option("--no-init", "none, also where the engine's configuration wants it");
  addSwitch(command, of, "tty", "give the containers a terminal", "-t, ");
  addSwitch(command, of, "read-only", "let the containers write to mounts alone");
  addNamedValueFlags(command, of, "sysctl", "name=value", "kernel setting of the containers");
  command.option("--oom-score-adj <number>", "sooner killed when memory runs out, or later: -1000 to 1000");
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
    labels: extraRights(labels(container.labels, "label of its containers")),
    sysctls: sysctls(container.sysctls, "kernel setting"),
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
    `${flag}: ${name} is a setting of the whole host, or none: containers have net.*, fs.mqueue.* and those of IPC`,
  );
}

function parseOomScore(text: string, flag: string): number {
  const score = /^-?\d{1,4}$/.test(text) ? Number(text) : Number.NaN;
  if (!(Math.abs(score) <= MAX_OOM_SCORE)) {
    throw new UsageError(`${flag}: "${text}" is not a whole number from -${MAX_OOM_SCORE} to ${MAX_OOM_SCORE}`);
  }
  return score;
}
