/** Prunes at a real engine's own socket. */
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";

/** Prunes an engine's containers, and then its volumes with and without names. @returns what docker has printed */
export function pruneAll(docker: (...args: string[]) => string): string {
  const minor = Number(docker("version", "--format", "{{.Client.APIVersion}}").split(".")[1]);
  // Before version 1.42 of the API there is no such flag, and a prune takes named volumes anyway.
  const all = minor >= 42 ? ["--all"] : [];
  return [docker("container", "prune", "--force"), docker("volume", "prune", "--force", ...all)].join("\n");
}

/** Prunes volumes without a pause, which is faster than any loop of docker commands. @returns what stops that */
export function pruneVolumesInLoop(socket: string): () => Promise<void> {
  let isStopped = false;
  const loop = async (): Promise<void> => {
    // This version of the API takes named volumes on every engine.
    const options = { socketPath: socket, method: "POST", path: "/v1.41/volumes/prune" };
    while (!isStopped) {
      const [response] = (await once(request(options).end(), "response")) as [IncomingMessage];
      const answer = await text(response);
      if (response.statusCode !== 200) throw new Error(`the prune has failed: ${answer}`);
    }
  };
  const ended = loop();
  return () => {
    isStopped = true;
    return ended;
  };
}
