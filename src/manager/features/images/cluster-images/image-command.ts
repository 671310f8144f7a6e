/** Reads what an image runs from its configuration, which only the holders have. */
import { buffer } from "node:stream/consumers";
import { gunzipSync } from "node:zlib";
import type { Blob } from "../../../../api/generated/tswarm/v1/cluster_images.js";
import { attempt } from "../../../../async/attempt.js";
import type { ImageCommand } from "../../../../model/volumes/database-programs.js";
import type { Store } from "../../../../store/store.js";
import type { BlobReplicator } from "./blob-replicator.js";
import { sourcesOf } from "./copy-plan.js";

interface Configuration {
  readonly config?: Readonly<Record<string, unknown>> | null;
}

/** Bound the time that a huge configuration can take from the leader. */
const MAX_WORDS = 200;
const MAX_WORD_LENGTH = 1000;

/** A configuration that no engine could read has no command. @throws StatusError (UNAVAILABLE) */
export async function readCommand(replicator: BlobReplicator, store: Store, blob: Blob): Promise<ImageCommand> {
  const sources = store.view((read) => sourcesOf(replicator.where(read), blob.digest));
  const compressed = await buffer(replicator.nodes.read(sources, blob));
  const config = attempt(() => {
    const text = String(gunzipSync(compressed, { maxOutputLength: blob.sizeBytes }));
    return (JSON.parse(text) as Configuration).config;
  });
  return { entrypoint: wordsOf(config?.Entrypoint), args: wordsOf(config?.Cmd), env: wordsOf(config?.Env) };
}

function wordsOf(value: unknown): readonly string[] {
  const words: readonly unknown[] = Array.isArray(value) ? value.slice(0, MAX_WORDS) : [];
  return words.flatMap((word) => (typeof word === "string" ? word.slice(0, MAX_WORD_LENGTH) : []));
}
