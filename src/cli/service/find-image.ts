import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { isClusterImage } from "../../model/images/cluster-images.js";
import { familiarText, type ImageReference, parseImage, withDigest } from "../../model/images/image-reference.js";
import type { Connection } from "../../operations/connection.js";
import { credentialsFor, type RegistryCredentials, registryAuth } from "../../operations/image/credentials.js";
import type { ImageFacts } from "../../operations/image/image-facts.js";
import { engineSocket, lookUpImage } from "../../operations/image/look-up.js";
import { chooseByName, findByNames } from "../../operations/image/short-names.js";
import type { ResolvedImage } from "../../operations/services/service-edits.js";
import { CommandError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";
import type { ImageEdit } from "./spec/image.js";
import { platformText, runsOn } from "./spec/platforms.js";

interface Finding {
  readonly facts?: ImageFacts;
  readonly warning?: string;
}

const NOT_ASKED: Finding = {};

/**
 * Finds an image among those that the cluster keeps.
 * @param present the service's specification so far
 * @returns undefined for the image of a registry
 */
export async function findInCluster(
  { terminal, flags }: Invocation,
  connection: Connection,
  text: string,
  edit: Pick<ImageEdit, "image">,
  present: ServiceSpec | undefined,
): Promise<ResolvedImage | undefined> {
  // The leader resolves a full name, and sets the platform.
  if (isClusterImage(text)) return { image: text, platforms: undefined, registryAuth: undefined };
  if (edit.image === undefined) return undefined;
  const { found, note } = chooseByName(text, await findByNames(connection, [text]), present);
  if (note !== undefined && flags.quiet !== true) terminal.writeError(`${note}\n`);
  return found && { ...found, registryAuth: undefined };
}

/**
 * Finds the digest of an image, so that every node runs the same one, and the platforms that it runs on.
 * @param text the image
 * @throws CommandError when it does not run on a requested platform, or when credentials that the nodes need cannot be read
 */
export async function findImage(invocation: Invocation, text: string, edit: ImageEdit): Promise<ResolvedImage> {
  const image = parseImage(text);
  // An image that another client wrote in a different form stays as it is.
  if (!image) return { image: text, platforms: undefined, registryAuth: undefined };
  const credentials = await findCredentials(invocation, image.domain, edit.withAuth);
  // With only new credentials the image is not looked up: its tag may mean another image by now, which would replace the tasks.
  const isNew = edit.image !== undefined || edit.platforms !== undefined;
  const { facts, warning } = isNew && edit.isLookedUp ? await findFacts(invocation, image, credentials) : NOT_ASKED;
  refuseOtherPlatforms(text, facts, edit.platforms);
  return {
    image: facts ? familiarText(withDigest(image, facts.digest)) : text,
    platforms: isNew ? (facts?.platforms ?? []) : undefined,
    registryAuth: edit.withAuth && credentials ? registryAuth(credentials) : undefined,
    ...(warning === undefined ? {} : { warning }),
  };
}

/** @param isNeeded whether --with-registry-auth was given @throws CommandError */
export async function findCredentials(
  { terminal }: Invocation,
  domain: string,
  isNeeded: boolean,
): Promise<RegistryCredentials | undefined> {
  try {
    const credentials = await credentialsFor(domain, terminal.env);
    if (!credentials && isNeeded) {
      printWarnings(terminal, [`no credentials found for ${domain}; run "docker login ${domain}"`]);
    }
    return credentials;
  } catch (error) {
    if (isNeeded) throw new CommandError(`--with-registry-auth: ${(error as Error).message}`);
    // Most images are public; a registry that needs a password reports that.
    return undefined;
  }
}

/** Looks up the image. When that fails, the result is a warning in Docker's words. */
async function findFacts(
  { terminal, settings }: Invocation,
  image: ImageReference,
  credentials: RegistryCredentials | undefined,
): Promise<Finding> {
  const { timeoutMs } = settings;
  try {
    return {
      facts: await lookUpImage(image, { credentials, engineSocket: engineSocket(terminal.env.DOCKER_HOST), timeoutMs }),
    };
  } catch (error) {
    // With a digest all nodes run the same image, whatever the registry answers.
    if (image.digest !== undefined) return {};
    const name = familiarText(image);
    const warning =
      `image ${name} could not be accessed on a registry to record\n` +
      `its digest. Each node will access ${name} independently,\n` +
      "possibly leading to different nodes running different\n" +
      `versions of the image.\n(${(error as Error).message})\n`;
    return { warning };
  }
}

function refuseOtherPlatforms(image: string, facts: ImageFacts | undefined, wanted: ImageEdit["platforms"]): void {
  if (!facts || facts.platforms.length === 0 || wanted === undefined || wanted === "any") return;
  const missing = wanted.find((platform) => !runsOn(facts.platforms, platform));
  if (!missing) return;
  const has = facts.platforms.map(platformText).join(", ");
  throw new CommandError(`--platform: ${image} is not available for ${platformText(missing)}, only for ${has}`);
}
