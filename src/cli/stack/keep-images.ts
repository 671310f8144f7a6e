/** Implements --keep-images: pulls a stack's images with the user's Docker, and pushes them to the cluster. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { parseImage } from "../../model/images/image-reference.js";
import { readPlatform } from "../../model/text/platform.js";
import type { Connection } from "../../operations/connection.js";
import { engineSocket, lookUpImage } from "../../operations/image/look-up.js";
import { pinned } from "../../operations/image/short-names.js";
import { listNodes } from "../../operations/objects.js";
import { possiblePlatforms } from "../../stacks/deploy/build-plan.js";
import type { RegistryImage } from "../../stacks/deploy/image-copies.js";
import type { ResolvePolicy } from "../../stacks/deploy/images.js";
import { CommandError } from "../failure.js";
import { DockerError, runDocker } from "../image/push/docker-command.js";
import { pushImage } from "../image/push-images.js";
import type { Invocation } from "../invocation.js";
import { findCredentials } from "../service/find-image.js";
import { runsOn } from "../service/spec/platforms.js";

/** @returns the images, each with its copy @throws ClientError */
export async function copyImages(
  invocation: Invocation,
  connection: Connection,
  images: readonly RegistryImage[],
  resolve: ResolvePolicy,
): Promise<readonly RegistryImage[]> {
  const nodes = await listNodes(connection);
  const wantsNewest = ({ service }: RegistryImage) => (service.resolve ?? resolve) === "always";
  const isDue = (image: RegistryImage) => wantsNewest(image) || !image.copy;
  // All platforms are chosen before the first pull, so that a refusal comes at once.
  const due: { readonly image: RegistryImage; readonly source: string; readonly platform: string }[] = [];
  for (const image of images.filter(isDue)) {
    const source = wantsNewest(image) ? image.text : image.resolved;
    due.push({ image, source, platform: await platformOf(invocation, image, source, nodes) });
  }
  const pushes = new Map<string, ReturnType<typeof pushImage>>();
  const copied = images.filter((image) => !isDue(image));
  for (const { image, source, platform } of due) {
    const sent = await getOrAdd(pushes, `${source} ${platform}`, async () => {
      await pull(invocation, source, platform);
      return pushImage(invocation, connection, nodes, { source, names: [image.pushName], platform });
    });
    copied.push({ ...image, copy: pinned(image.copyName, sent.image) });
  }
  return copied;
}

/** A copy has one platform. Choosing among several would take nodes from the service, so that is left to the user. */
async function platformOf(
  invocation: Invocation,
  { service }: RegistryImage,
  source: string,
  nodes: readonly Node[],
): Promise<string> {
  const ofNodes = [...new Set(possiblePlatforms(service, nodes))];
  if (ofNodes.length === 1) return ofNodes[0]!;
  const { terminal, settings } = invocation;
  const image = parseImage(source)!;
  const credentials = await findCredentials(invocation, image.domain, false);
  const options = { credentials, engineSocket: engineSocket(terminal.env.DOCKER_HOST), timeoutMs: settings.timeoutMs };
  const facts = await lookUpImage(image, options).catch((error: Error) => {
    throw new CommandError(`nothing was changed: cannot look up the platforms of ${source}; ${error.message}`);
  });
  const common = ofNodes.filter((one) => runsOn(facts.platforms, readPlatform(one)!));
  if (common.length === 1) return common[0]!;
  const reason =
    common.length === 0
      ? `has no node that can run ${source}; check the service's platform and its constraints`
      : `can run on ${common.join(" and ")}, but --keep-images copies only one platform; choose one with the key "platform" in the file`;
  throw new CommandError(`nothing was changed: service ${service.name} ${reason}`);
}

async function pull({ terminal, flags }: Invocation, source: string, platform: string): Promise<void> {
  if (flags.quiet !== true) terminal.writeError(`${source}: pulling for ${platform}\n`);
  try {
    await runDocker(["pull", "--quiet", `--platform=${platform}`, source], { env: terminal.env });
  } catch (error) {
    if (!(error instanceof DockerError)) throw error;
    throw new CommandError(`nothing was changed: your Docker cannot pull ${source}; ${error.message}`);
  }
}
