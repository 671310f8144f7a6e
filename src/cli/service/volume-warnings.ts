/** Says what a change of a service means for volumes, HTTP routes and restricted ports, before the change is made. */

import { clusterDigest, isClusterImage } from "../../model/images/cluster-images.js";
import { clientRefusals, labelsOfService } from "../../model/labels/label-faults.js";
import { listWarnings } from "../../model/network/listed-ports.js";
import { specWarnings } from "../../model/spec-warnings.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError, unlessFailed } from "../../operations/failure.js";
import {
  type CheckOptions,
  checkChange,
  networksToCheck,
  type ServiceChange,
} from "../../operations/volumes/check-service.js";
import { routeWarnings, tryChange } from "../../operations/warnings/route-warnings.js";
import type { Invocation } from "../invocation.js";
import { featureRefusals } from "../manager-features.js";
import { printWarnings } from "../render/warnings.js";

/** Prints the warnings about a change. @returns the warnings @throws ClientError when the change would be refused */
export async function warnOfVolumes(
  invocation: Invocation,
  connection: Connection,
  change: ServiceChange,
  isPlainRollback = false,
): Promise<readonly string[]> {
  const [pasted] = change.isRollback
    ? []
    : clientRefusals(labelsOfService(change.spec), labelsOfService(change.current?.spec));
  if (pasted !== undefined) throw new ClientError(pasted);
  const networks = await networksToCheck(connection, change.spec);
  const ofVolumes = checkChange(connection, change, checkOptions(invocation)).then(({ warnings }) => warnings);
  const found = [ofVolumes, routeWarnings(connection, change)];
  const own = specWarnings(change.current?.spec, change.spec, networks);
  const warnings = [...(await Promise.all(found)).flat(), ...own];
  const { current, spec } = change;
  const write = { spec, before: current?.spec, isRollback: isPlainRollback };
  const [unknown] = await featureRefusals(connection, () => [write]);
  if (unknown) throw new ClientError(unknown.reason);
  // A label that is going to be refused is named once, as the error. So is a port that would have opened.
  const [refusal] = own.length > 0 ? (await tryChange(connection, change)).refusals : [];
  const opensPort = listWarnings(current?.spec, spec).length > 0;
  if (refusal && (opensPort || own.includes(refusal.reason))) throw new ClientError(refusal.reason);
  printWarnings(invocation.terminal, warnings);
  return warnings;
}

/** Returns how one run of tsctl checks services. It looks each image up once. */
export function checkOptions(invocation: Invocation): CheckOptions {
  const found = new Map<string, Promise<readonly string[]>>();
  return {
    timeoutMs: invocation.settings.longTimeoutMs,
    declaredVolumes(image) {
      if (!found.has(image)) found.set(image, findDeclaredVolumes(invocation, image));
      return found.get(image)!;
    },
  };
}

/** Reads an image's volumes. The code is loaded only here, so that services that run processes are created faster. */
async function findDeclaredVolumes(invocation: Invocation, image: string): Promise<readonly string[]> {
  if (isClusterImage(image)) {
    const { knownImages } = await import("../image/push/known-images.js");
    return knownImages(invocation.terminal.env).find(({ digest }) => digest === clusterDigest(image))?.volumes ?? [];
  }
  const [{ declaredVolumes }, { engineSocket }, { credentialsFor }] = await Promise.all([
    import("../../operations/image/declared-volumes.js"),
    import("../../operations/image/look-up.js"),
    import("../../operations/image/credentials.js"),
  ]);
  const { flags, terminal } = invocation;
  // Services have --no-resolve-image, and stacks --resolve-image never.
  const isResolved = flags.resolveImage !== false && flags.resolveImage !== "never";
  const sockets = [await nodeEngine(invocation), isResolved ? engineSocket(terminal.env.DOCKER_HOST) : undefined];
  return declaredVolumes(image, {
    engineSockets: sockets.filter((socket) => socket !== undefined),
    asksRegistry: isResolved,
    credentials: (domain) => credentialsFor(domain, terminal.env).catch(() => undefined),
  });
}

/** Returns the socket of this node's engine; undefined without an engine, and when tsctl does not run on a node. */
async function nodeEngine(invocation: Invocation): Promise<string | undefined> {
  const socket = (await unlessFailed(invocation.nodeInfo()))?.engineSocket;
  return socket?.startsWith("/") ? socket : undefined;
}
