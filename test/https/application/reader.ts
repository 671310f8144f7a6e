/** The application of examples/reader in a bed whose hosts have engines: its images, its folder, and its rows as a user of its API sees them. */
import { copyFileSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { IS_SOAK } from "../../soak.js";
import { PROJECT, sourceText } from "../../sources.js";
import type { HttpsBed } from "../bed.js";
import { minifluxImage, postgresImage } from "./images.js";

export const READER_PAGE = "docs/first-application.md";
export const READER_NAME = "reader.example.com";
/** The pause of a client that stores row after row. Each costs a run of bcrypt, so it would take a whole core. */
export const ROW_PAUSE_MS = 400;
const COMPOSE_FILE = "examples/reader/compose.yaml";

export class Reader {
  private constructor(
    readonly bed: HttpsBed,
    /** The folder of the Compose file, in which the page makes the secrets. */
    readonly folder: string,
  ) {}

  /**
   * Provides what the page expects: the images, the name in DNS, and the Compose file.
   * @param folder it may be that of an earlier bed
   * @param hasMiniflux false for hosts that have only the database's image
   */
  static async prepare(
    bed: HttpsBed,
    folder: string = join(bed.cluster.directory, "reader"),
    hasMiniflux = true,
  ): Promise<Reader> {
    const file = sourceText(COMPOSE_FILE);
    const tagOf = (pattern: RegExp, text: string) => pattern.exec(text)![1]!;
    const { engines } = bed.cluster;
    await engines.load(postgresImage(tagOf(/image: (postgres:\S+)/, file)));
    if (hasMiniflux) {
      await engines.load(minifluxImage(tagOf(/image: (miniflux\S+)/, file), "trixie"));
      const next = `miniflux/${tagOf(/sed -i s\/[^/]+\/([^/]+)\//, sourceText(READER_PAGE))}`;
      // Only Debian's testing release has a later version, and its packages change daily.
      await engines.load(IS_SOAK ? minifluxImage(next, "forky") : minifluxImage(next, "trixie", true));
    }
    await bed.point(READER_NAME);
    if (mkdirSync(folder, { recursive: true })) copyFileSync(join(PROJECT, COMPOSE_FILE), join(folder, "compose.yaml"));
    return new Reader(bed, folder);
  }

  /** Waits until the application answers at these nodes, and reaches its database. */
  async untilHealthy(nodes: readonly string[] = this.bed.nodes): Promise<void> {
    await this.bed.untilServed(READER_NAME, { nodes, path: "/healthcheck" });
  }

  /** Stores a row. @returns whether the application has confirmed it */
  async addCategory(node: string, title: string): Promise<boolean> {
    return (await this.failureOfAdding(node, title)) === undefined;
  }

  /** Stores a row. @returns the answer or curl's error, unless the application has confirmed the row */
  async failureOfAdding(node: string, title: string): Promise<string | undefined> {
    const answer = await this.#call(node, "categories", "--data", JSON.stringify({ title }));
    return answer.includes(`"title":"${title}"`) ? undefined : answer;
  }

  /** Returns the titles of the stored rows. */
  async categories(node: string): Promise<readonly string[]> {
    const answer = await this.#call(node, "categories");
    if (!answer.startsWith("[")) throw new Error(`the application has answered: ${answer}`);
    return (JSON.parse(answer) as readonly { readonly title: string }[]).map(({ title }) => title);
  }

  async version(node: string): Promise<string> {
    return (JSON.parse(await this.#call(node, "version")) as { readonly version: string }).version;
  }

  /** Returns the node on which the database runs. */
  async databaseNode(): Promise<string> {
    const filter = ["--filter", "desired-state=running", "--format", "{{.Node}}"];
    return (await this.bed.tsctl("service", "ps", ...filter, "reader_db")).trim();
  }

  #call(node: string, path: string, ...flags: readonly string[]): Promise<string> {
    const password = readFileSync(join(this.folder, "admin-password.txt"), "utf8").trim();
    const url = `https://${READER_NAME}/v1/${path}`;
    return this.bed.curl(...this.bed.via(node), "--user", `admin:${password}`, ...flags, url);
  }
}
