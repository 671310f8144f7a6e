/** An image in the user's Docker, which is exported when its content is needed. */

import { randomUUID } from "node:crypto";
import { constants, unlinkSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ClientError } from "../../../operations/failure.js";
import { dockerPlatform } from "../../../operations/image/node-platforms.js";
import { DockerError, type Environment, runDocker } from "./docker-command.js";
import { ImageArchive, type ImageDescription } from "./image-archive.js";
import { knownImages, rememberImage } from "./known-images.js";
import { OtherPlatformError } from "./other-platform.js";

export interface LocalOptions {
  readonly env: Environment;
  /** The platforms to take from the image, the preferred first, as Docker writes them. An image that has none of them yields its own. */
  readonly platforms: readonly string[];
  /** Called when the export begins. */
  exporting(): void;
}

/** Before Docker 28, neither the client nor the engine knows `docker save --platform`. */
const NO_PLATFORM_FLAG = /unknown flag|requires API version/;
/** Linux's flag for a file that never has a name. Node.js has no constant for it. */
const O_TMPFILE = 0o20000000 | constants.O_DIRECTORY;

/** Its methods throw ClientError. */
export class LocalImage {
  #archive: Promise<ImageArchive> | undefined;
  #spool: FileHandle | undefined;

  private constructor(
    readonly name: string,
    private readonly id: string,
    /** Those that the export may take. */
    private platforms: readonly string[],
    private readonly options: LocalOptions,
  ) {}

  static async find(name: string, options: LocalOptions): Promise<LocalImage> {
    const format = "--format={{.Id}} {{.Os}}/{{.Architecture}}";
    const answer = await runDocker(["image", "inspect", format, name], options).catch((error: unknown) => {
      if (!(error instanceof DockerError)) throw error;
      if (!/no such image/i.test(error.message)) throw new ClientError(`docker: ${error.message}`);
      throw new ClientError(`your Docker has no image ${name}; build or pull it first`);
    });
    const [id = "", own = ""] = answer.trim().split(" ");
    const { platforms } = options;
    return new LocalImage(name, id, platforms.length === 0 || platforms.includes(own) ? [own] : platforms, options);
  }

  async describe(): Promise<ImageDescription> {
    const known = knownImages(this.options.env);
    const [same] = this.platforms.flatMap((platform) => known.filter(({ key }) => key === `${this.id} ${platform}`));
    if (same) {
      this.platforms = [dockerPlatform(same.platform)];
      return same;
    }
    const sizes = new Map(
      known.flatMap(({ parts }) => parts.layers.map((one) => [one.digest, one.sizeBytes] as const)),
    );
    return (await this.#exported()).describe(sizes).catch((error) => this.#refuse(error));
  }

  /** Spares the next push of this image, and of those that share layers with it, some work. */
  remember(description: ImageDescription): void {
    rememberImage(this.options.env, { ...description, key: `${this.id} ${dockerPlatform(description.platform)}` });
  }

  /** Exports the image, unless that is done. @returns a function that yields the uncompressed content of a blob */
  async open(): Promise<(digest: string) => AsyncIterable<Buffer>> {
    const archive = await this.#exported();
    const refuse = (error: unknown) => this.#refuse(error);
    return async function* (digest) {
      try {
        yield* archive.content(digest);
      } catch (error) {
        refuse(error);
      }
    };
  }

  async close(): Promise<void> {
    await this.#spool?.close();
  }

  #exported(): Promise<ImageArchive> {
    this.#archive ??= this.#export();
    return this.#archive;
  }

  /**
   * The containerd store fails to export an image without its platform if the engine's own has not been pulled. Earlier releases refuse the flag, so
   * the last attempt is without it.
   */
  async #export(): Promise<ImageArchive> {
    this.options.exporting();
    const failures: string[] = [];
    for (const flags of [...this.platforms.map((platform) => [`--platform=${platform}`]), []]) {
      const failure = await this.#save(flags);
      if (failure === undefined) return ImageArchive.read(this.#spool!).catch((error) => this.#refuse(error));
      failures.push(failure);
    }
    const wanted = this.platforms[0]!;
    if (failures[0]!.includes("no suitable export target"))
      throw new OtherPlatformError(`your Docker does not have image ${this.name} for ${wanted}`, wanted);
    throw new ClientError(`cannot export image ${this.name}: ${exportFailure(failures)}`);
  }

  /**
   * The archive lists its files last, so it is written to a file. That has no name, and so goes with this process, however that ends.
   * @returns why Docker has refused
   */
  async #save(flags: readonly string[]): Promise<string | undefined> {
    const { env } = this.options;
    const folder = env.TMPDIR || tmpdir();
    try {
      await this.close();
      this.#spool = await openUnnamed(folder);
      await runDocker(["save", ...flags, this.id], { env, stdout: this.#spool.fd });
      return undefined;
    } catch (error) {
      const { message } = error as Error;
      if (error instanceof ClientError && !message.startsWith("write /dev/stdout")) return message;
      const advice = `set TMPDIR to a folder with more room than ${folder}`;
      throw new ClientError(`cannot export image ${this.name}: ${message}; ${advice}`);
    }
  }

  #refuse(error: unknown): never {
    const { message } = error as Error;
    const advice = message.includes("zstd") ? "" : `; remove the image with "docker rmi", and build or pull it again`;
    throw new ClientError(`cannot use Docker's export of image ${this.name}: ${message}${advice}`);
  }
}

/** @param failures Docker's messages, the last from the attempt without a platform */
function exportFailure(failures: readonly string[]): string {
  const first = failures[0]!;
  const last = failures.at(-1)!;
  if (!NO_PLATFORM_FLAG.test(first)) return first;
  return /content digest .*not found/.test(last)
    ? "only some of the image's platforms have been pulled; update your Docker to version 28 or later"
    : last;
}

async function openUnnamed(folder: string): Promise<FileHandle> {
  if (process.platform === "linux") {
    // Not every file system supports it.
    const file = await open(folder, O_TMPFILE | constants.O_RDWR, 0o600).catch(() => undefined);
    if (file) return file;
  }
  const path = join(folder, `tsctl-${randomUUID()}.tar`);
  const file = await open(path, "wx+", 0o600);
  unlinkSync(path);
  return file;
}
