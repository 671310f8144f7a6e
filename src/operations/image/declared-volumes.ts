/** Finds the paths that an image declares with VOLUME. */
import { send } from "../../http/redirected-request.js";
import { CLUSTER_DOMAIN } from "../../model/images/cluster-images.js";
import { type ImageReference, normalizedText, parseImage, withDefaultTag } from "../../model/images/image-reference.js";
import type { RegistryCredentials } from "./credentials.js";
import { readRegistryConfig } from "./registry.js";

/** Where an image's configuration may be read. */
export interface ImageSources {
  /** The sockets of this host's engines, which know the images that they have. */
  readonly engineSockets: readonly string[];
  /** Whether the registry may be asked. It is asked only about an image with a digest, which shows that it has answered. */
  readonly asksRegistry: boolean;
  credentials(domain: string): Promise<RegistryCredentials | undefined>;
}

/** The time limit of each source. It is short, because no command depends on an answer. */
const TIMEOUT_MS = 5000;

/** Returns the paths of an image's volumes; none when no source knows the image. */
export async function declaredVolumes(text: string, sources: ImageSources): Promise<readonly string[]> {
  return (await readDeclaredVolumes(text, sources)) ?? [];
}

/** @returns undefined when no source knows the image */
export async function readDeclaredVolumes(text: string, sources: ImageSources): Promise<readonly string[] | undefined> {
  const parsed = parseImage(text);
  if (!parsed) return undefined;
  const image = withDefaultTag(parsed);
  const readers = [...new Set(sources.engineSockets)].map((socket) => () => readEngineConfig(image, socket));
  if (sources.asksRegistry && image.digest !== undefined && image.domain !== CLUSTER_DOMAIN) {
    readers.push(async () =>
      readRegistryConfig(image, await sources.credentials(image.domain), AbortSignal.timeout(TIMEOUT_MS)),
    );
  }
  for (const read of readers) {
    // A source that fails is reported where the image is resolved or pulled.
    const config = await read().catch(() => undefined);
    if (config !== undefined)
      return Object.keys((config as { readonly Volumes?: object | null } | null)?.Volumes ?? {});
  }
  return undefined;
}

async function readEngineConfig(image: ImageReference, socketPath: string): Promise<unknown> {
  const url = new URL(`http://docker/images/${normalizedText(image)}/json`);
  const { status, body } = await send({ url, socketPath, signal: AbortSignal.timeout(TIMEOUT_MS) });
  return status === 200 ? (JSON.parse(body.toString("utf8")) as { readonly Config?: unknown }).Config : undefined;
}
