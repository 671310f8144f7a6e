/** Finds the VOLUMEs of the image that a service is about to run, wherever that image is. */
import { ResolveImages } from "../../api/generated/tswarm/v1/service_images.js";
import { SuccessorsService } from "../../api/generated/tswarm/v1/successors.js";
import { clusterDigest, isClusterImage } from "../../model/images/cluster-images.js";
import { shortReference } from "../../model/images/image-reference.js";
import { PULL_LABEL } from "../../model/labels/spec-labels.js";
import { containerOf } from "../../model/workload.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { credentialsFor } from "../../operations/image/credentials.js";
import { readDeclaredVolumes } from "../../operations/image/declared-volumes.js";
import { engineSocket } from "../../operations/image/look-up.js";
import type { ServicePlan } from "../../rollout/plan/plan.js";
import { knownImages } from "../image/push/known-images.js";
import type { Invocation } from "../invocation.js";
import { visible } from "../render/table.js";
import { checkPull, specToPull } from "./find-images.js";

/** How long a pull may take without --timeout. */
const PULL_LIMIT_MS = 600_000;

/**
 * "unpulled": no node has the image. "unasked": the leader runs Docker, or the client may not ask. "no-engine": no
 * engine that could run the service has answered, which the deployment reports.
 */
export type Unknown = "unpulled" | "unasked" | "no-engine";

/** It may have a node pull the image, as its task would a moment later. @throws ClientError */
export async function findDeclaredVolumes(
  invocation: Invocation,
  connection: Connection,
  { wanted, live }: ServicePlan,
): Promise<readonly string[] | Unknown> {
  const { terminal, flags, settings } = invocation;
  const { image, labels, pullOptions } = containerOf(wanted.spec.task)!;
  const built =
    isClusterImage(image) && knownImages(terminal.env).find(({ digest }) => digest === clusterDigest(image));
  if (built) return built.volumes ?? [];
  const use = { service: wanted, present: live };
  const pinned = { image, platforms: wanted.spec.task!.placement?.platforms ?? [] };
  const askNodes = async (): Promise<readonly string[] | Unknown> => {
    const answer = await checkPull(invocation, connection, use, pinned, true);
    if (!answer) return "unasked";
    return answer.volumes?.paths ?? (answer.lacking.length > 0 ? "unpulled" : "no-engine");
  };
  const onNodes = await askNodes();
  if (typeof onNodes !== "string" || onNodes === "no-engine") return onNodes;
  // This machine's engine may have another image under a tag, but not under a digest.
  const here = image.includes("@") ? await askHere(invocation, image) : undefined;
  const mayPull = !flags.dryRun && flags.pull !== "never" && labels[PULL_LABEL] !== "never";
  if (here || onNodes === "unasked" || !mayPull) return here ?? onNodes;

  if (!flags.quiet) terminal.writeError(`${visible(`${wanted.name}: pulling ${shortReference(image)}`)}\n`);
  const spec = specToPull(use, pinned, pullOptions?.registryAuth || undefined);
  const value = { serviceId: live?.id ?? "", serviceVersion: undefined, spec, resolve: ResolveImages.WHEN_NEW };
  const request = { successor: { $case: "write", value }, withoutServiceIds: [] } as const;
  const late = AbortSignal.timeout(Math.ceil(settings.waitTimeoutMs ?? PULL_LIMIT_MS));
  try {
    for await (const _progress of connection.stream(SuccessorsService.prepare, request, late));
  } catch (error) {
    // The task will fail in the same way, and say why.
    if (!late.aborted && !(error instanceof ClientError)) throw error;
  }
  return askNodes();
}

function askHere({ terminal: { env }, flags }: Invocation, image: string): Promise<readonly string[] | undefined> {
  const asksRegistry = flags.resolveImage !== "never" && flags.pull !== "never";
  const socket = asksRegistry ? engineSocket(env.DOCKER_HOST) : undefined;
  return readDeclaredVolumes(image, {
    engineSockets: socket ? [socket] : [],
    asksRegistry,
    credentials: (domain) => credentialsFor(domain, env).catch(() => undefined),
  });
}
