/** The flag by which the rollback of a service or of a stack may start on empty volumes. */

import type { Command } from "commander";
import { EMPTY_VOLUMES_FLAG } from "../model/stacks/releases.js";
import type { Invocation } from "./invocation.js";
import { markAnswers } from "./short-help.js";

export function addEmptyVolumesFlag(command: Command): void {
  command.option(EMPTY_VOLUMES_FLAG, "Roll back even if volumes were removed, and start with empty volumes instead");
  markAnswers(command, EMPTY_VOLUMES_FLAG);
}

export function allowsEmptyVolumes({ flags }: Invocation): true | undefined {
  return flags.allowEmptyVolumes === true || undefined;
}
