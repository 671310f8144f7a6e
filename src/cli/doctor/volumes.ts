/** Checks whether this host can move volumes, and which of the cluster's volumes need the operator. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { ClientError } from "../../client/failure.js";
import { findKnownVolumes, type KnownListing } from "../../client/volumes/find-volumes.js";
import { listPins, type Pins } from "../../client/volumes/pins.js";
import { AT_MOST_ONE_LABEL } from "../../model/volumes/volume-use.js";
import type { Invocation } from "../invocation.js";
import { problemLines } from "../volume/state-text.js";
import type { SecurityResult } from "./security/probe.js";

/** Where the agent looks for rsync and restic. */
export const AGENT_PATH = "/usr/sbin:/usr/bin:/sbin:/bin";
/** How many findings of one kind are listed; `tsctl volume ls` has the others. */
const MAX_LISTED = 10;

/** Runs the checks, none of which makes the host unusable. @param hasManager whether the cluster can be asked from here */
export async function checkVolumes(invocation: Invocation, hasManager: boolean): Promise<readonly SecurityResult[]> {
  const rsync = checkRsync(AGENT_PATH);
  if (!hasManager) return [rsync];
  try {
    const connection = await invocation.connect();
    const pins = await listPins(connection);
    const listing = pins.pins.length > 0 ? await findKnownVolumes(connection, { withUsage: false }) : undefined;
    const ofPins = listing ? checkPins(listing, invocation.terminal.now()) : [];
    return [rsync, ...ofPins, ...checkManagers(pins), ...checkStartFirst(pins)];
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return [rsync, { ...PINS, state: "unknown", reason: error.message, remedy: "" }];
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
export function checkRsync(path: string): SecurityResult {
  const found = findProgram(path, "rsync");
  const about = { name: "rsync", describe: "volumes are moved with rsync", remedy: "apt install rsync" };
  if (found) return { ...about, state: "pass", reason: found };
  return { ...about, state: "warn", reason: "not installed, so no volume can move to or from this host" };
}

const PINS = { name: "pinned volumes", describe: "each pinned volume is on a node that accepts tasks" };

function checkPins({ volumes, nodes, pins }: KnownListing, nowMs: number): readonly SecurityResult[] {
  const drained = new Set(nodes.filter(({ spec }) => spec?.availability === Availability.DRAIN).map(({ id }) => id));
  const wanted = new Set(pins.uses.filter(({ isPinned }) => isPinned).map(({ volume }) => volume));
  const stranded = volumes.filter(
    ({ state, nodeId, name }) => state === "pinned" && drained.has(nodeId) && wanted.has(name),
  );
  const lines = [
    ...problemLines(volumes, nowMs),
    ...stranded.map(
      ({ name, node }) =>
        `volume ${name} is on node ${node}, which is drained: "tsctl volume move ${name} --to NODE", or "tsctl node update --availability active ${node}"`,
    ),
  ];
  if (lines.length === 0) return [{ ...PINS, state: "pass", reason: "all are on their nodes", remedy: "" }];
  const more = lines.length - MAX_LISTED;
  return [...lines.slice(0, MAX_LISTED), ...(more > 0 ? [`${more} more have problems: tsctl volume ls`] : [])].map(
    (line) => ({ ...PINS, state: "warn", reason: line.split(": ", 1)[0]!, remedy: line }),
  );
}

/** No check keeps an older release from joining with the manager token, or from being installed on a manager. */
function checkManagers({ outdatedManagers }: Pins): readonly SecurityResult[] {
  if (outdatedManagers.length === 0) return [];
  const names = outdatedManagers.join(", ");
  return [
    {
      name: "managers",
      describe: "every manager runs this release",
      state: "warn",
      reason: `running an older release, which as the leader ignores pins, schedules, backups, routes and the addresses of ports: ${names}`,
      remedy: `upgrade tswarm on ${names}`,
    },
  ];
}

function checkStartFirst({ startFirstServices }: Pins): readonly SecurityResult[] {
  return startFirstServices.map((service) => ({
    name: "start-first",
    describe: "no update runs two tasks on one writable volume",
    state: "warn",
    reason: `an update of ${service} runs two tasks on one volume`,
    remedy: `"tsctl service update --update-order stop-first ${service}", or allow it with "--label-add ${AT_MOST_ONE_LABEL}=false"; in a stack, set deploy.update_config.order or deploy.labels in the Compose file`,
  }));
}
