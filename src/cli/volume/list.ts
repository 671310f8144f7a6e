import { viewerLabels } from "../../model/secrets/viewer-forms.js";
import { ANONYMOUS_NAME } from "../../model/volumes/unpinned-data.js";
import { pruneNeeds } from "../../model/volumes/volume-needs.js";
import { statusOfCopy, volumeStatuses } from "../../operations/backups/wording.js";
import { findKnownVolumes } from "../../operations/volumes/find-volumes.js";
import type { KnownVolume } from "../../operations/volumes/volume-states.js";
import { backupCell, backupProblemLines } from "../backup-target/status-text.js";
import type { CommandDefinition } from "../command-maker.js";
import { ExitCode } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { addFilterFlag, addListFlags, printList, printRemarks } from "../render/list.js";
import { cutTo } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { joinLabels } from "../values/pair.js";
import { askForBackups } from "./ask-for-backups.js";
import { readVolumeFilters } from "./filter.js";
import { knownVolumeJson, problemLines, sizeText, stateText } from "./state-text.js";

/** Implements `tsctl volume ls`. */
const listVolumes: Action = async (invocation) => {
  const flags = new FlagReader(invocation.flags);
  const fits = readVolumeFilters(flags.texts("--filter"));
  const connection = await invocation.connect();
  const isQuiet = flags.isSet("--quiet");
  const withFiles = flags.texts("--filter").some((text) => /^dangling=/i.test(text)) || undefined;
  const query = { node: flags.value("--node", nonEmpty), withUsage: !isQuiet, withFiles };
  const [{ volumes, problems, nodes, pins }, asked] = await Promise.all([
    findKnownVolumes(connection, query),
    isQuiet ? undefined : askForBackups(connection),
  ]);
  const backups = volumeStatuses(asked?.overview);
  const backupOf = (volume: KnownVolume) => statusOfCopy(backups, volume);
  const whyNeeded = pruneNeeds(pins);
  const isDangling = ({ users, kept, name, nodeId }: KnownVolume) =>
    users.length === 0 && !kept && !whyNeeded(name, nodeId);
  // Bare names are passed on to commands that act on volumes, so only those that exist are printed.
  const rows = volumes.filter((volume) => fits(volume, isDangling(volume)) && (volume.isListed || !isQuiet));
  const nowMs = invocation.terminal.now();
  const backupText = (volume: KnownVolume) => backupCell(backupOf(volume), nowMs);
  await printList(invocation, {
    rows,
    id: ({ name }) => name,
    columns: [
      { title: "DRIVER", priority: "low", value: ({ driver }) => driver },
      // Volumes without a name from a user have names of 64 characters.
      {
        title: "VOLUME NAME",
        value: ({ name }) => name,
        narrow: ({ name }, cells) => (ANONYMOUS_NAME.test(name) ? cutTo(name, cells) : name),
      },
      { title: "NODE", value: ({ node }) => node },
      { title: "SIZE", priority: "medium", value: sizeText, align: "right" },
      { title: "SERVICES", priority: "medium", holds: "list", value: servicesText },
      {
        title: "STATE",
        value: (volume) => stateText(volume, nowMs),
        narrow: (volume, cells) => shortStateText(volume, nowMs, cells),
      },
      ...(rows.some(backupOf) ? [{ title: "BACKUP", value: backupText }] : []),
    ],
    fields: {
      Name: ({ name }) => name,
      Backup: backupText,
      Scope: () => "local",
      Mountpoint: ({ mountpoint }) => mountpoint,
      Labels: ({ labels }) => joinLabels(viewerLabels(labels)),
    },
    json: (volume) => knownVolumeJson({ ...volume, labels: viewerLabels(volume.labels) }, backupOf(volume)),
  });
  printWarnings(invocation.terminal, [...problems, ...(asked?.warnings ?? [])]);
  const backupProblems = backupProblemLines([...new Set(rows.flatMap((volume) => backupOf(volume) ?? []))]);
  printRemarks(invocation, [...problemLines(rows, nowMs, asked?.overview), ...backupProblems], "tsctl volume ls");
  const nobodyAnswered =
    !volumes.some(({ isListed }) => isListed) && nodes.length > 0 && problems.length >= nodes.length;
  return nobodyAnswered ? ExitCode.failure : ExitCode.success;
};

function servicesText({ services }: KnownVolume): string {
  return services.join(",");
}

/** Leaves out the details of a state where they have no room. */
function shortStateText(volume: KnownVolume, nowMs: number, cells: number): string {
  const text = stateText(volume, nowMs);
  return text.length <= cells ? text : text.replace(/ \(.*\)$/, "");
}

/** Defines `tsctl volume ls` and its flags. */
export const VOLUME_LS_COMMAND: CommandDefinition = {
  configure(command) {
    addFilterFlag(
      addListFlags(command).option("--node <node>", "Only include this node"),
      "name, driver, label or dangling=true",
    );
  },
  run: listVolumes,
};
