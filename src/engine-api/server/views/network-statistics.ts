/** Adds the counters of the interfaces that the agent has given a container to the engine's statistics. */
import { readFile } from "node:fs/promises";
import type { Readable } from "node:stream";
import { jsonText, parseJson } from "../../json.js";
import type { Fields } from "../attached/container-json.js";

/** A sample has some kilobytes, and more with each CPU and disk of the host. */
const MAX_SAMPLE_LENGTH = 1024 * 1024;
/** The names of the counters by their columns in /proc/PID/net/dev. */
const COLUMNS = {
  rx_bytes: 0,
  rx_packets: 1,
  rx_errors: 2,
  rx_dropped: 3,
  tx_bytes: 8,
  tx_packets: 9,
  tx_errors: 10,
  tx_dropped: 11,
};

/** Reads the text of /proc/PID/net/dev. As in Docker, the loopback, tunnels and what the container has made itself do not count. */
export function interfaceCounters(text: string): Fields {
  return Object.fromEntries(
    [...text.matchAll(/^ *(eth\d+|ov\d+|ovgw): *([\d ]+)$/gm)].map(([, name, numbers]) => {
      const values = numbers!.split(/ +/);
      return [name, Object.fromEntries(Object.entries(COLUMNS).map(([key, at]) => [key, parseJson(values[at]!)]))];
    }),
  );
}

/**
 * Passes on the engine's samples, one line each, with the counters of the container's network namespace.
 * @param open starts the engine's stream
 * @param pid the container's first process; 0 while it does not run
 * @param findPid returns that of the container's next start
 */
export async function* withNetworkStatistics(
  open: () => Promise<Readable>,
  pid: number,
  findPid: () => Promise<number>,
): AsyncIterable<Uint8Array> {
  const read = () => readFile(`/proc/${pid}/net/dev`, "utf8").catch(() => undefined);
  let rest = "";
  for await (const part of (await open()).setEncoding("utf8") as AsyncIterable<string>) {
    const lines = (rest + part).split("\n");
    rest = lines.pop()!;
    if (rest.length > MAX_SAMPLE_LENGTH) throw new Error(`a sample is longer than ${MAX_SAMPLE_LENGTH} characters`);
    for (const line of lines) {
      const sample = parseJson(line) as { readonly read?: string; readonly networks?: Fields };
      // The samples of a container that does not run have Go's zero time.
      if (sample.read?.startsWith("0001-")) {
        pid = 0;
        yield Buffer.from(`${line}\n`);
        continue;
      }
      let text = await read();
      if (text === undefined) {
        pid = await findPid();
        text = await read();
      }
      const networks = { ...sample.networks, ...interfaceCounters(text ?? "") };
      yield Buffer.from(`${Object.keys(networks).length > 0 ? jsonText({ ...sample, networks }) : line}\n`);
    }
  }
}
