/**
 * Stands in for tswarmd in its unit: moves a volume from an engine to a node's folder, and back.
 *
 *   volume-move-child.js ENGINE_SOCKET VOLUME
 */
import { isUnitProcess } from "../../src/agent/daemon-unit.js";
import { BedMove, BedNode, type BedOwner } from "../agent/volumes/transfer-bed.js";

const [socket, name] = process.argv.slice(2) as [string, string];
const removals: (() => Promise<void>)[] = [];
const owner: BedOwner = { log: console.error, teardown: (remove) => removals.push(remove) };
const withEngine = new BedNode(owner, { nodeId: "engine", socket });
const withFolder = new BedNode(owner);
for (const node of [withEngine, withFolder]) await node.restart({ isUnit: isUnitProcess(), runDir: "/run/tswarm" });
for (const [source, target] of [
  [withEngine, withFolder],
  [withFolder, withEngine],
] as const) {
  const move = new BedMove(source, target, name, "");
  process.once("SIGUSR2", () => void move.discard().then(() => process.exit(0)));
  try {
    await move.begin();
    await move.copy("live");
    await move.complete();
    await move.retire();
    if (source.logged.length > 0) throw new Error("the move has logged a warning");
  } catch (error) {
    if (!/was stopped|has already finished or was cancelled/.test((error as Error).message)) throw error;
    await new Promise(() => {});
  }
}
for (const remove of removals) await remove();
