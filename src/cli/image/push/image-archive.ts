/**
 * Reads what `docker save` writes. Its three formats (before Docker 25, the classic store since, and the containerd store) all have `manifest.json`.
 * They differ in the paths of layers and in their compression, so a layer is known by the digest of its uncompressed content.
 */
import { createHash } from "node:crypto";
import type { FileHandle } from "node:fs/promises";
import { pipeline, Readable, type Transform } from "node:stream";
import zlib from "node:zlib";
import type { Platform } from "../../../api/generated/docker/swarmkit/v1/types.js";
import type { Blob, ImageParts } from "../../../api/generated/tswarm/v1/cluster_images.js";
import { readPlatform } from "../../../model/text/platform.js";
import { type Extent, indexTar, readExtent } from "./tar-index.js";

export interface ImageDescription {
  readonly parts: ImageParts;
  readonly platform: Platform;
  /** The paths that it declares with VOLUME. */
  readonly volumes: readonly string[];
}

interface Configuration {
  readonly os?: string;
  readonly architecture?: string;
  readonly variant?: string;
  readonly config?: { readonly Volumes?: object | null } | null;
  readonly rootfs?: { readonly diff_ids?: readonly string[] | null };
}

const MAX_JSON_BYTES = 8 << 20;
const CHUNK_BYTES = 1 << 20;
const GZIP = "1f8b08";
const ZSTD = "28b52ffd";

/** The archive of one image. Its methods throw an Error whose message says what is wrong with "it", the archive. */
export class ImageArchive {
  private constructor(
    private readonly file: FileHandle,
    private readonly config: Blob,
    private readonly configuration: Configuration,
    /** The blobs by their digests. The containerd store leaves out layers that it cannot export, and reports no error. */
    private readonly extents: ReadonlyMap<string, Extent | undefined>,
  ) {}

  static async read(file: FileHandle): Promise<ImageArchive> {
    const files = await indexTar(file);
    const small = (path: string) => {
      const extent = files.get(path);
      if (!extent) throw new Error(`it lacks ${path}`);
      if (extent.size > MAX_JSON_BYTES) throw new Error(`its ${path} is too large`);
      return readExtent(file, extent);
    };
    const manifests: { Config: string; Layers: string[] | null }[] | null = JSON.parse(
      String(await small("manifest.json")),
    );
    const [manifest] = manifests ?? [];
    if (!manifest) throw new Error("it has no image");
    const bytes = await small(manifest.Config);
    const config = { digest: `sha256:${createHash("sha256").update(bytes).digest("hex")}`, sizeBytes: bytes.length };
    const configuration: Configuration = JSON.parse(String(bytes));
    const layers = (configuration.rootfs?.diff_ids ?? []).map(
      (digest, at) => [digest, files.get(manifest.Layers?.[at] ?? "")] as const,
    );
    return new ImageArchive(
      file,
      config,
      configuration,
      new Map([...layers, [config.digest, files.get(manifest.Config)]]),
    );
  }

  /** @param sizes the sizes of layers that were checked before, by their digests. All others are read and checked now */
  async describe(sizes: ReadonlyMap<string, number>): Promise<ImageDescription> {
    const { os, architecture, variant, config, rootfs } = this.configuration;
    const platform = readPlatform(`${os}/${architecture}${architecture === "arm" && variant ? `/${variant}` : ""}`);
    if (!os || !architecture || !platform)
      throw new Error("the image's configuration has no valid operating system and architecture");
    const layers: Blob[] = [];
    for (const digest of rootfs?.diff_ids ?? []) {
      let sizeBytes = sizes.get(digest) ?? 0;
      if (sizeBytes === 0) for await (const chunk of this.content(digest)) sizeBytes += chunk.length;
      layers.push({ digest, sizeBytes });
    }
    return { parts: { config: this.config, layers }, platform, volumes: Object.keys(config?.Volumes ?? {}) };
  }

  /** Yields the uncompressed content of a blob, and fails at its end unless it matches the digest. */
  async *content(digest: string): AsyncGenerator<Buffer> {
    const extent = this.extents.get(digest);
    const name = `the layer ${digest.slice(0, 19)}`;
    if (!extent) throw new Error(`it lacks ${name}`);
    const magic = (await readExtent(this.file, { ...extent, size: Math.min(4, extent.size) })).toString("hex");
    const stored = this.#chunks(extent);
    const decoder = decoderFor(magic);
    const hash = createHash("sha256");
    for await (const chunk of decoder ? pipeline(Readable.from(stored), decoder, () => {}) : stored) {
      hash.update(chunk);
      yield chunk;
    }
    if (`sha256:${hash.digest("hex")}` !== digest) throw new Error(`${name} does not match its digest`);
  }

  async *#chunks({ start, size }: Extent): AsyncGenerator<Buffer> {
    for (let at = 0; at < size; at += CHUNK_BYTES) {
      yield await readExtent(this.file, { start: start + at, size: Math.min(CHUNK_BYTES, size - at) });
    }
  }
}

function decoderFor(magic: string): Transform | undefined {
  if (magic.startsWith(GZIP)) return zlib.createGunzip({ chunkSize: CHUNK_BYTES });
  return magic === ZSTD ? zlib.createZstdDecompress() : undefined;
}
