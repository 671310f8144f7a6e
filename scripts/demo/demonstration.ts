/** The steps of the demo, in order. Each shows the commands as a user would type them, and checks their effect. */
import { deployBrokenRelease } from "./broken-release.js";
import { formCluster } from "./formation.js";
import { createWeb, formIpvsCluster, showIpvs } from "./ipvs.js";
import { killReplica } from "./kill.js";
import { loseLeader } from "./leader-loss.js";
import { cutPower } from "./power-cut.js";
import { askByName, askEveryHost, createServices, inspectWeb } from "./services.js";
import type { Shop } from "./shop.js";
import { deployStack } from "./stack.js";
import { tamper } from "./tampering.js";
import { updateUnderLoad } from "./update.js";
import { keepRows } from "./volume.js";
import { findWrongPort } from "./wrong-port.js";

type Step = (shop: Shop) => void | Promise<void>;

export const STEPS: readonly Step[] = [
  formCluster,
  createServices,
  askEveryHost,
  askByName,
  inspectWeb,
  findWrongPort,
  deployStack,
  killReplica,
  updateUnderLoad,
  deployBrokenRelease,
  loseLeader,
  tamper,
  keepRows,
  cutPower,
];

/** These are few, because they may run in User-Mode Linux. */
export const IPVS_STEPS: readonly Step[] = [formIpvsCluster, createWeb, showIpvs, cutPower];

export async function demonstrate(shop: Shop, steps: readonly Step[]): Promise<void> {
  for (const step of steps) {
    shop.signal.throwIfAborted();
    await step(shop);
  }
}
