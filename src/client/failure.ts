/** An expected error of a call to the cluster, whose message is one line for people. It names objects and fields, never the flags of a command. */
export class ClientError extends Error {
  override readonly name: string = "ClientError";
}

/** No object matches an argument. */
export class NotFoundError extends ClientError {}
