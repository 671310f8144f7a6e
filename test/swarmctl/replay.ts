/**
 * Sends what the real swarmctl has sent. `frames.json` has the HTTP/2 frames of some commands, one connection each, recorded inside TLS from a swarmctl
 * with grpc-go 1.53.0, the version in SwarmKit 2.1.0. The cluster had a node "node-1", a secret "pw", a config "conf", and the service of
 * `tsctl service create --name web --env A=1 --stop-signal SIGINT sleep 1000`.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { connect, type TLSSocket } from "node:tls";
import { PROJECT } from "../sources.js";

export const PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
/** The socket in the recording, which swarmctl sends as TLS's server name and as the authority. */
export const RECORDED_SOCKET = "/tmp/node-1/swarm.sock";
const RECORDED_IDS = { node: "5fofbsm8dhfihwazeko6tosa1", service: "5n9k9rodo3y40fhytsk6ynmvo" };
const RECORDING: Record<string, string[]> = JSON.parse(
  readFileSync(join(PROJECT, "test/swarmctl/frames.json"), "utf8"),
);

const DATA = 0;
const HEADERS = 1;
const RST_STREAM = 3;
const SETTINGS = 4;
const GOAWAY = 7;
const END_STREAM = 1;
const HEAD_BYTES = 9;
const MESSAGE_HEAD_BYTES = 5;

export interface ReplayOptions {
  /** The ids that take the place of the recorded ones. */
  readonly ids?: Partial<typeof RECORDED_IDS>;
  /** Encoded fields for the end of the last request, where they override the recorded ones. */
  readonly override?: Uint8Array;
}

export function recordedFrames(command: string): readonly Buffer[] {
  return RECORDING[command]!.map((hex) => Buffer.from(hex, "hex"));
}

/**
 * Plays a command, and waits where swarmctl does: for the server's settings, and for the answer to each call.
 * @returns the response of each call; undefined for one that has failed
 * @throws Error when the server resets a stream or the connection
 */
export async function replay(
  path: string,
  command: string,
  { ids = {}, override }: ReplayOptions = {},
): Promise<readonly (Buffer | undefined)[]> {
  const frames = recordedFrames(command);
  const lastRequest = frames.findLast((frame) => frame[3] === DATA);
  const socket = connect({ path, servername: RECORDED_SOCKET, ALPNProtocols: ["h2"], rejectUnauthorized: false });
  const received = framesOf(socket);
  const responses: (Buffer | undefined)[] = [];
  try {
    socket.write(PREFACE);
    for (const frame of frames) {
      for (const [kind, id] of Object.entries(ids)) {
        const at = frame.indexOf(RECORDED_IDS[kind as keyof typeof ids]);
        if (at >= 0) frame.write(id, at);
      }
      socket.write(frame === lastRequest && override ? extended(frame, override) : frame);
      if (frame === frames[0]) await readUntil(received, (one) => one[3] === SETTINGS);
      if (frame[3] !== DATA) continue;
      const data = await readUntil(received, (one) => one[3] === HEADERS && (one[4]! & END_STREAM) !== 0);
      responses.push(data.length > 0 ? data.subarray(MESSAGE_HEAD_BYTES) : undefined);
    }
    return responses;
  } finally {
    socket.destroy();
  }
}

function extended(frame: Buffer, fields: Uint8Array): Buffer {
  const longer = Buffer.concat([frame, fields]);
  longer.writeUIntBE(longer.length - HEAD_BYTES, 0, 3);
  longer.writeUInt32BE(longer.length - HEAD_BYTES - MESSAGE_HEAD_BYTES, HEAD_BYTES + 1);
  return longer;
}

/** @returns the payloads of the DATA frames before the awaited frame */
async function readUntil(frames: AsyncIterator<Buffer>, isAwaited: (frame: Buffer) => boolean): Promise<Buffer> {
  const data: Buffer[] = [];
  for (let next = await frames.next(); !next.done; next = await frames.next()) {
    const frame = next.value;
    if (frame[3] === RST_STREAM || frame[3] === GOAWAY) throw new Error(`reset: ${frame.toString("hex")}`);
    if (isAwaited(frame)) return Buffer.concat(data);
    if (frame[3] === DATA) data.push(frame.subarray(HEAD_BYTES));
  }
  throw new Error("the server has closed the connection");
}

async function* framesOf(socket: TLSSocket): AsyncGenerator<Buffer> {
  let rest = Buffer.alloc(0);
  for await (const chunk of socket) {
    rest = Buffer.concat([rest, chunk as Buffer]);
    while (rest.length >= HEAD_BYTES && rest.length >= HEAD_BYTES + rest.readUIntBE(0, 3)) {
      const end = HEAD_BYTES + rest.readUIntBE(0, 3);
      yield rest.subarray(0, end);
      rest = rest.subarray(end);
    }
  }
}
