/** Reads and removes the images of a Docker Engine, with either of its image stores. */
import { familiarText, parseImage } from "../../model/images/image-reference.js";
import type { EngineClient } from "../engine/engine-client.js";
import { ignoreGone } from "../engine/engine-error.js";
import { engineName, fromEngineName } from "./engine-names.js";

export interface EngineImage {
  readonly id: string;
  /** Its tags, and then its references with digests: "nginx:1.27", "nginx@sha256:…". */
  readonly names: readonly string[];
  readonly sizeBytes: number;
  /** The image that it was built on; empty for one that was pulled or loaded. */
  readonly parentId: string;
}

/** An image that a container was created from, or mounts. */
export interface ImageUse {
  /** An id or a reference. */
  readonly image: string;
  readonly hasEnded: boolean;
}

interface ImageAnswer {
  readonly Id: string;
  readonly ParentId?: string;
  readonly RepoTags?: readonly string[] | null;
  readonly RepoDigests?: readonly string[] | null;
  readonly Size?: number;
}

interface ContainerAnswer {
  readonly ImageID: string;
  readonly State: string;
  readonly Mounts?: readonly { readonly Type: string; readonly Name?: string }[] | null;
}

/** The timeout for removing an image, which may have a million files. */
const REMOVAL_TIMEOUT_MS = 300_000;

/** The images of the cluster have their names in the cluster here. All methods throw EngineError. */
export class EngineImages {
  readonly #client: EngineClient;

  constructor(client: EngineClient) {
    this.#client = client;
  }

  /** Lists all images, including the intermediate ones of builds. */
  async list(): Promise<readonly EngineImage[]> {
    return (await this.#client.json<readonly ImageAnswer[]>({ path: "/images/json", query: { all: "1" } })).map(read);
  }

  /** Finds an image by its id or a reference. */
  async find(image: string): Promise<EngineImage | undefined> {
    return this.#client.image<ImageAnswer>(engineName(image)).then(read, ignoreGone);
  }

  /** Lists the images of all containers, also of those that belong to no task. */
  async uses(): Promise<readonly ImageUse[]> {
    const request = { path: "/containers/json", query: { all: "1" } };
    const containers = await this.#client.json<readonly ContainerAnswer[]>(request);
    return containers.flatMap(({ ImageID: id, State: state, Mounts: mounts }) => {
      const mounted = (mounts ?? []).flatMap(({ Type: type, Name: name }) => (type === "image" && name ? [name] : []));
      return [id, ...mounted].map((image) => ({
        image: fromEngineName(image),
        hasEnded: state === "exited" || state === "dead",
      }));
    });
  }

  /**
   * Removes an image name by name, and never by force. So a tag that somebody adds meanwhile keeps the image, and so does a new container.
   * @returns whether the image is gone
   */
  async remove({ id, names }: EngineImage): Promise<boolean> {
    for (const name of names) {
      // Each removal may take other names with it, and a tag may belong to another image by now.
      const present = await this.find(id);
      if (!present) return true;
      if (present.names.some((one) => !names.includes(one))) return false;
      if (present.names.includes(name)) await this.removeName(name);
    }
    if ((await this.find(id))?.names.length === 0) await this.removeName(id);
    return (await this.find(id)) === undefined;
  }

  /** Gives an image another name. @returns false when the engine lacks the image */
  async tag(image: string, name: string): Promise<boolean> {
    const { domain, path, tag } = parseImage(engineName(name))!;
    const query = { repo: `${domain}/${path}`, tag };
    const request = { method: "POST", path: `/images/${encodeURI(image)}/tag`, query } as const;
    return (await this.#client.json(request).then(() => true, ignoreGone)) ?? false;
  }

  /** Removes a name, and with its last name the image. */
  async removeName(image: string): Promise<void> {
    const path = `/images/${encodeURI(engineName(image))}`;
    const request = { method: "DELETE", path, query: { noprune: "1" }, timeoutMs: REMOVAL_TIMEOUT_MS } as const;
    await this.#client.json(request).catch(ignoreGone);
  }
}

function read({
  Id: id,
  ParentId: parentId = "",
  RepoTags: tags,
  RepoDigests: digests,
  Size: size,
}: ImageAnswer): EngineImage {
  // An image without a name has "<none>:<none>" on older engines, which is no reference.
  const images = [...(tags ?? []), ...(digests ?? [])].flatMap((name) => parseImage(fromEngineName(name)) ?? []);
  return { id, names: [...new Set(images.map(familiarText))], sizeBytes: Math.max(0, size ?? 0), parentId };
}
