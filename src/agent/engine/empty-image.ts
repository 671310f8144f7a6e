/** Makes images for containers that run a program of the host, so that no registry is needed. */
import { tarEnd } from "../../tar/write.js";
import type { EngineClient } from "./engine-client.js";
import { EngineError } from "./engine-error.js";

/** The folders that the host's sleep(1) needs. */
export const PROGRAM_FOLDERS = ["/bin", "/lib", "/lib64", "/usr"];

/** Creates an image without files. @param image such as "tswarm/volumes:latest" @throws EngineError */
export async function importEmptyImage(client: EngineClient, image: string): Promise<void> {
  const [repo, tag] = image.split(":");
  const messages = await client.lines<{
    readonly error?: string;
    readonly errorDetail?: { readonly message?: string };
  }>({
    method: "POST",
    path: "/images/create",
    query: { fromSrc: "-", repo, tag },
    archive: tarEnd(),
  });
  const failure = messages.map(({ error, errorDetail }) => errorDetail?.message ?? error).find(Boolean);
  if (failure !== undefined) throw new EngineError(failure, 500);
}
