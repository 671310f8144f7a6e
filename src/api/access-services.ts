/** The services of access.proto with faster codecs, since their streams carry much data: see stream-codec.ts. */
import { NodeCallsService, TaskAccessService } from "./generated/tswarm/v1/access.js";
import { type StreamMessage, streamCodec } from "./stream-codec.js";

interface StreamMethod<Request, Response> {
  readonly requestSerialize: (value: Request) => Buffer;
  readonly requestDeserialize: (bytes: Buffer) => Request;
  readonly responseSerialize: (value: Response) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => Response;
}

type Fields = Readonly<Record<string, number>>;

/** Returns the codecs of a method. @param rest the other fields of a request that carries bytes */
function fastCodecs<Request extends StreamMessage, Response extends StreamMessage>(
  method: StreamMethod<Request, Response>,
  requestFields: Fields,
  responseFields: Fields,
  rest: Omit<Request, "part">,
): StreamMethod<Request, Response> {
  const request = streamCodec({ write: method.requestSerialize, read: method.requestDeserialize }, requestFields, rest);
  const response = streamCodec(
    { write: method.responseSerialize, read: method.responseDeserialize },
    responseFields,
    {} as Omit<Response, "part">,
  );
  return {
    requestSerialize: request.write,
    requestDeserialize: request.read,
    responseSerialize: response.write,
    responseDeserialize: response.read,
  };
}

const { answer } = NodeCallsService;

export const NODE_CALLS = { answer: { ...answer, ...fastCodecs(answer, { message: 2 }, { message: 1 }, {}) } };

const { exec, forward, copy } = TaskAccessService;

export const TASK_ACCESS = {
  ...TaskAccessService,
  exec: { ...exec, ...fastCodecs(exec, { data: 3 }, { stdout: 2, stderr: 3 }, { nodeId: "" }) },
  forward: { ...forward, ...fastCodecs(forward, { data: 3 }, { data: 2 }, { nodeId: "" }) },
  copy: { ...copy, ...fastCodecs(copy, { data: 3 }, { data: 1 }, { nodeId: "" }) },
};
