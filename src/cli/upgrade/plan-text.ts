/** Formats the plan of an upgrade. Pure. */
import { about, type Finding } from "../../model/findings/finding.js";
import { isBeforeRelease, releaseOfLevel } from "../../model/nodes/levels.js";
import { compareVersions, releaseOf } from "../../packages/version.js";
import { WIDTH } from "../hosts/problems.js";
import { type Column, renderTable, visible } from "../render/table.js";
import { wrap } from "../render/wrap.js";
import type { UpgradeStep } from "./plan.js";

const ACTIONS: Readonly<Record<UpgradeStep["action"], string>> = {
  install: "upgrade",
  check: "has the version",
  none: "has the version",
  leave: "left out",
};

/** @param level the cluster's @param width that of the screen; absent for a file or a pipe */
export function planText(
  steps: readonly UpgradeStep[],
  version: string,
  level: number,
  hasAutolock: boolean,
  width?: number,
): string {
  const installs = steps.filter(({ action }) => action === "install");
  const isDowngrade = ({ node, action }: UpgradeStep) =>
    action === "install" && compareVersions(node.version, version) > 0;
  const columns: readonly Column<UpgradeStep>[] = [
    { title: "NODE", value: ({ node }) => node.name },
    { title: "HOST", priority: "low", value: ({ host }) => host?.label ?? "" },
    {
      title: "ROLE",
      priority: "medium",
      value: ({ node }) => (node.manager === "leader" ? "leader" : node.manager ? "manager" : "worker"),
    },
    { title: "VERSION", value: ({ node }) => releaseOf(node.version) },
    { title: "PLAN", value: (step) => (isDowngrade(step) ? "downgrade" : ACTIONS[step.action]) },
  ];
  const restartsManager = installs.some(({ node }) => node.manager);
  const oldest = releaseOfLevel(level);
  // A patch release has no level of its own.
  const mayRaiseLevel = isBeforeRelease(oldest, releaseOf(version).replace(/\d+$/, "0"));
  const notes = [
    installs.length > 0 && `Install tswarm ${version} on one host after another. Tasks keep running.`,
    installs.some(isDowngrade) && 'This is a downgrade: read "Downgrade" in docs/upgrade.md first.',
    mayRaiseLevel &&
      installs.some((step) => !isDowngrade(step)) &&
      `Once all managers and all ready workers are upgraded, the cluster's level rises with the first "tsctl up" or "tsctl stack deploy", or after a day. Until then, --allow-downgrade can take the cluster back to ${oldest}. Afterwards, the way back is a recovery from backups.`,
    restartsManager &&
      steps.filter(({ node }) => node.manager).length < 3 &&
      "With fewer than three managers, the cluster accepts no change and replaces no task while a manager restarts, which takes seconds.",
    restartsManager && hasAutolock && "Unlock each manager after its restart, with the cluster's current key.",
    // The upgrade may be what the proxy needs.
    ...installs.map(
      ({ node: { name, proxy } }) =>
        proxy?.problem &&
        `The HTTPS proxy on ${name} has a problem (${proxy.problem}). If the problem remains after that host's upgrade, the upgrade stops there.`,
    ),
  ];
  const list = notes.flatMap((note) => (note ? wrap(`- ${visible(note)}`, WIDTH) : []));
  return `${renderTable(columns, steps, { columns: width })}${list.length > 0 ? `\n${list.join("\n")}\n` : ""}`;
}

export function leftOut(steps: readonly UpgradeStep[]): Finding[] {
  return steps.flatMap(({ node, reason }) => (reason === undefined ? [] : about(node.name).note("left-out", reason)));
}
