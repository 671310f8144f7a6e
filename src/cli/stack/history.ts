/** Implements `tsctl stack history STACK`. */
import {
  Release_Doubt as Doubt,
  type Release,
  ReleaseOrigin,
  Release_State as State,
} from "../../api/generated/tswarm/v1/releases.js";
import { authorText } from "../../model/history/author.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import { hasConverged, isGood, keptReleases } from "../../model/stacks/releases.js";
import { unappliedText } from "../../model/stacks/unapplied.js";
import { formatEnum } from "../../model/text/format.js";
import { NotFoundError } from "../../operations/failure.js";
import { commitText, listReleases, messageText, SHORT_COMMIT } from "../../operations/history/releases.js";
import { listServices } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import type { Action } from "../invocation.js";
import { withTemplates } from "../leaf-command.js";
import { printList, printRemarks } from "../render/list.js";
import { timeAgo, timestampText } from "../render/time-ago.js";

const showHistory: Action = async (invocation) => {
  const [stack = ""] = invocation.args;
  const connection = await invocation.connect();
  const { releases, obstacles } = await listReleases(connection, stack);
  if (releases.length === 0 && (await listServices(connection, { labels: { [STACK_LABEL]: stack } })).length === 0)
    throw new NotFoundError(`no such stack: ${stack}`);
  const nowMs = invocation.terminal.now();
  await printList(invocation, {
    rows: releases,
    id: ({ number }) => String(number),
    columns: [
      { title: "RELEASE", value: ({ number }) => String(number) },
      { title: "CREATED", value: ({ time }) => timeAgo(time, nowMs) },
      { title: "AUTHOR", priority: "medium", value: ({ author }) => authorText(author) || "-" },
      { title: "COMMIT", priority: "high", value: (release) => commitText(release) || "-" },
      { title: "STATE", value: stateText },
      { title: "MESSAGE", holds: "sentence", value: messageText },
    ],
    fields: { CreatedAt: ({ time }) => timestampText(time) },
    json: (release) => releaseJson(release, obstacles[release.number]),
  });
  const kept = keptReleases(releases);
  const remarks = [
    ...(releases.length === 0
      ? ['no release yet: the next "tsctl stack deploy" that changes a service records a release']
      : []),
    ...(releases.find(isGood) !== kept[0] ? [`releases before ${kept[0]!.number} cannot be restored any more`] : []),
    ...kept.flatMap((release) => remarksOn(release, obstacles[release.number])),
  ];
  printRemarks(invocation, remarks, `tsctl stack history ${stack}`);
};

/** Defines `tsctl stack history` and its flags. */
export const STACK_HISTORY_COMMAND: CommandDefinition = {
  configure(command) {
    withTemplates(command)
      .option("-q, --quiet", "Only display release numbers")
      .option("--no-trunc", "Show all columns, and do not shorten values");
  },
  helpText: `
A + after a commit means that the working tree had changes. A release with the state "found" was not deployed by "tsctl up" or "tsctl stack deploy": it records what was running after other changes, such as "tsctl service update".

Example:
  tsctl stack history shop`,
  run: showHistory,
};

function remarksOn(release: Release, obstacle: string | undefined): readonly string[] {
  const { number, doubt, lostVolumes, origin } = release;
  return [
    obstacle && `cannot be restored: ${obstacle}`,
    lostVolumes.length > 0 && `has lost its data: volume ${lostVolumes.join(", ")} was removed`,
    doubt === Doubt.BROKEN && "did not converge",
    origin?.filesCommit &&
      `was deployed from commit ${origin.filesCommit.slice(0, SHORT_COMMIT)} without --build, so its images are older than that commit`,
    ...(origin?.unapplied ?? []).map(
      (one) => `was deployed with --images-only, and so did not apply ${unappliedText(one)}`,
    ),
  ].flatMap((text) => (text ? `release ${number} ${text}` : []));
}

function stateText({ state }: Release): string {
  return formatEnum(State, state);
}

function releaseJson(release: Release, obstacle: string | undefined): Record<string, unknown> {
  const { number, time, author, services, origin = ReleaseOrigin.fromPartial({}) } = release;
  return {
    release: number,
    created: timestampText(time),
    author: author ?? null,
    state: stateText(release),
    commit: origin.commit,
    modified: origin.isModified,
    message: origin.message,
    rollbackTo: origin.restores || null,
    obstacle: obstacle ?? null,
    converged: hasConverged(release),
    lostVolumes: release.lostVolumes,
    filesCommit: origin.filesCommit ?? origin.commit,
    unapplied: origin.unapplied,
    services: services.map(({ name, revision }) => ({ name, revision })),
  };
}
