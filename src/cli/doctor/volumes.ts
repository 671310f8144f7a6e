/** Checks whether this host can move volumes, and which of the cluster's volumes need the operator. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { about, say } from "../../model/findings/finding.js";
import { AT_MOST_ONE_LABEL } from "../../model/volumes/volume-use.js";
import { ClientError } from "../../operations/failure.js";
import { findKnownVolumes, type KnownListing } from "../../operations/volumes/find-volumes.js";
import { listPins, type Pins } from "../../operations/volumes/pins.js";
import type { Invocation } from "../invocation.js";
import { volumeFindings } from "../volume/state-text.js";
import type { DoctorFinding } from "./json.js";

/** Where the agent looks for rsync and restic. */
export const AGENT_PATH = "/usr/sbin:/usr/bin:/sbin:/bin";
/** How many findings of one kind are listed; `tsctl volume ls` has the others. */
const MAX_LISTED = 10;

/** Runs the checks, none of which makes the host unusable. @param hasManager whether the cluster can be asked from here */
export async function checkVolumes(invocation: Invocation, hasManager: boolean): Promise<readonly DoctorFinding[]> {
  const rsync = checkRsync(AGENT_PATH);
  if (!hasManager) return [rsync];
  try {
    const connection = await invocation.connect();
    const pins = await listPins(connection);
    const listing = pins.pins.length > 0 ? await findKnownVolumes(connection, { withUsage: false }) : undefined;
    const ofPins = listing ? checkPins(listing, invocation.terminal.now()) : [];
    return [rsync, ...ofPins, ...checkStartFirst(pins)];
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return [rsync, PINS.unknown("no-answer", error.message)];
  }
}

/** @param path folders, as in PATH */
export function findProgram(path: string, name: string): string | undefined {
  return path
    .split(":")
    .filter((folder) => folder !== "")
    .map((folder) => join(folder, name))
    .find((file) => existsSync(file));
}

/** Looks for rsync. @param path folders, as in PATH */
export function checkRsync(path: string): DoctorFinding {
  const found = findProgram(path, "rsync");
  const { ok, warning } = about("rsync", { describe: "volumes are moved with rsync" });
  const advice = { command: "apt install rsync" };
  if (found) return ok("installed", found, advice);
  return warning("missing", "not installed, so no volume can move to or from this host", advice);
}

const PINS = about("pinned volumes", { describe: "each pinned volume is on a node that accepts tasks" });

function checkPins({ volumes, nodes, pins }: KnownListing, nowMs: number): readonly DoctorFinding[] {
  const drained = new Set(nodes.filter(({ spec }) => spec?.availability === Availability.DRAIN).map(({ id }) => id));
  const wanted = new Set(pins.uses.filter(({ isPinned }) => isPinned).map(({ volume }) => volume));
  const stranded = volumes.filter(
    ({ state, nodeId, name }) => state === "pinned" && drained.has(nodeId) && wanted.has(name),
  );
  const all = [
    ...volumeFindings(volumes, nowMs),
    ...stranded.map(({ name, node }) => {
      const advice = say`to move the volume, run "tsctl volume move ${name} --to NODE"; to use the node again, run "tsctl node update --availability active ${node}"`;
      return PINS.warning("drained", say`volume ${name} is on node ${node}, which is drained`, advice);
    }),
  ];
  if (all.length === 0) return [PINS.ok("in-place", "all are on their nodes")];
  const more = all.length - MAX_LISTED;
  const listed = all.slice(0, MAX_LISTED);
  if (more > 0) listed.push(PINS.warning("more", say`${more} more have problems`, { command: "tsctl volume ls" }));
  // The remedy is the whole line of `tsctl volume ls`.
  return listed.map(({ code, message, advice }) => PINS.warning(code, message, say`${message}: ${advice}`));
}

function checkStartFirst({ startFirstServices }: Pins): readonly DoctorFinding[] {
  const { warning } = about("start-first", { describe: "no update runs two tasks on one writable volume" });
  return startFirstServices.map((service) => {
    const advice = say`run "tsctl service update --update-order stop-first ${service}"; if two tasks may share the volume, use "--label-add ${AT_MOST_ONE_LABEL}=false" instead; in a stack, set deploy.update_config.order or deploy.labels in the Compose file`;
    return warning(
      "two-writers",
      say`an update of ${service} starts the new task before it stops the old one, so two tasks can write to one volume at the same time`,
      advice,
    );
  });
}
