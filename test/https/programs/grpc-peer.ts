/**
 * A gRPC server without TLS on port 8000, and its client, which prints what each kind of call returns as JSON.
 *
 * usage: grpc-peer.js server | grpc-peer.js client NAME ROOT_FILE
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import * as grpc from "@grpc/grpc-js";

const serialize = (message: string) => Buffer.from(message);
const deserialize = (bytes: Buffer) => bytes.toString();

function method(name: string, requestStream: boolean, responseStream: boolean): grpc.MethodDefinition<string, string> {
  return {
    path: `/test.Words/${name}`,
    requestStream,
    responseStream,
    requestSerialize: serialize,
    requestDeserialize: deserialize,
    responseSerialize: serialize,
    responseDeserialize: deserialize,
  };
}

const WORDS = {
  upper: method("Upper", false, false),
  split: method("Split", false, true),
  chat: method("Chat", true, true),
};

function serve(): void {
  const server = new grpc.Server();
  server.addService(WORDS, {
    upper({ request }: grpc.ServerUnaryCall<string, string>, answer: grpc.sendUnaryData<string>) {
      if (request === "?") answer({ code: grpc.status.INVALID_ARGUMENT, details: "no word" });
      else answer(null, request.toUpperCase());
    },
    split(call: grpc.ServerWritableStream<string, string>) {
      for (const word of call.request.split(" ")) call.write(word);
      call.end();
    },
    chat(call: grpc.ServerDuplexStream<string, string>) {
      call.on("data", (word: string) => call.write(`${word}!`)).on("end", () => call.end());
    },
  });
  server.bindAsync("0.0.0.0:8000", grpc.ServerCredentials.createInsecure(), (error) => {
    if (error) throw error;
  });
  process.once("SIGTERM", () => process.exit(0));
}

async function call(name: string, rootFile: string): Promise<object> {
  const client = new grpc.Client(`${name}:443`, grpc.credentials.createSsl(readFileSync(rootFile)));
  const upper = (word: string) =>
    new Promise((resolve) => {
      client.makeUnaryRequest(WORDS.upper.path, serialize, deserialize, word, (error, answer) =>
        resolve(error ? `${grpc.status[error.code]}: ${error.details}` : answer),
      );
    });
  const unary = await upper("one");
  const refused = await upper("?");
  const split = await client.makeServerStreamRequest(WORDS.split.path, serialize, deserialize, "a b c").toArray();
  // Each message waits for the answer to the one before, which a proxy that buffers would withhold.
  const stream = client.makeBidiStreamRequest(WORDS.chat.path, serialize, deserialize);
  const chat: string[] = [];
  for (const word of ["x", "y", "z"]) {
    stream.write(word);
    chat.push(...((await once(stream, "data")) as [string]));
  }
  const [{ code }] = (await once(stream.end().resume(), "status")) as [grpc.StatusObject];
  client.close();
  return { unary, refused, split, chat, chatStatus: grpc.status[code] };
}

const [role, name = "", rootFile = ""] = process.argv.slice(2);
if (role === "server") serve();
else console.log(JSON.stringify(await call(name, rootFile)));
