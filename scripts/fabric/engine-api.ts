/** Sends single requests to the Docker Engine of a test host. */
import { request } from "node:http";

/** @returns the body. @throws Error with the engine's message when it refuses the request */
export function askEngine(socketPath: string, method: string, path: string, body?: Buffer): Promise<string> {
  // The engine must not close the connection when it has answered: on a busy machine, the request's last, empty write may still be due.
  const headers = body
    ? { "content-type": "application/x-tar", "content-length": body.length, connection: "keep-alive" }
    : {};
  return new Promise((resolve, reject) => {
    const call = request({ socketPath, method, path, headers, agent: false }, (response) => {
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("error", reject);
      response.on("end", () => {
        const text = Buffer.concat(chunks).toString("utf8");
        if ((response.statusCode ?? 500) < 400) resolve(text);
        else reject(new Error(`${method} ${path}: ${response.statusCode} ${text.trim()}`));
      });
    });
    call.on("error", reject);
    call.end(body);
  });
}
