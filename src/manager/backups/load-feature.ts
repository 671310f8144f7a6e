/** The label that names the command which loads a dump. A manager that does not know it would stop the backups of its volumes. */
import { BACKUP_LABEL, usesLoadLabel } from "../../model/backups/labels.js";
import { harmful } from "../../model/docker-limits.js";
import type { Feature } from "../feature.js";

const LOADS = harmful("manager", `the label ${BACKUP_LABEL.load}`, "Docker restores no backups");

export const DUMP_LOADS: Feature = {
  use: { capability: "dump-loads", byService: ({ spec }) => usesLoadLabel(spec) && LOADS },
};
