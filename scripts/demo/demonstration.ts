/** The steps of the demo, in order. Each shows the commands as a user would type them, and checks their effect. */
import { formCluster } from "./formation.js";
import { killReplica } from "./kill.js";
import { loseLeader } from "./leader-loss.js";
import { askByName, askEveryHost, createServices } from "./services.js";
import type { Shop } from "./shop.js";
import { deployStack } from "./stack.js";
import { tamper } from "./tampering.js";
import { updateUnderLoad } from "./update.js";
import { keepRows } from "./volume.js";

const STEPS: readonly ((shop: Shop) => void | Promise<void>)[] = [
  formCluster,
  createServices,
  askEveryHost,
  askByName,
  deployStack,
  killReplica,
  updateUnderLoad,
  loseLeader,
  tamper,
  keepRows,
];

export async function demonstrate(shop: Shop): Promise<void> {
  for (const step of STEPS) {
    shop.signal.throwIfAborted();
    await step(shop);
  }
}
