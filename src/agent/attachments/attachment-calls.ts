/** The calls by which a node attaches its containers to networks, and detaches them. */
import { type Client, type ServiceError, status } from "@grpc/grpc-js";
import { ResourceAllocatorService } from "../../api/generated/docker/swarmkit/v1/resource.js";
import { NetworkAttachmentConfig } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ContainerNetworksService } from "../../api/generated/tswarm/v1/attachment.js";
import { callUnary } from "../../rpc/client-call.js";
import { type AttachedContainer, aliasesOn } from "./attached-container.js";

export interface AttachmentCalls {
  /**
   * Asks a manager to attach the container to its networks.
   * @returns the id of the attachment, which is that of its task
   * @throws AttachmentError
   */
  attach(container: AttachedContainer): Promise<string>;
  /**
   * Asks a manager to remove an attachment; does nothing when it no longer exists.
   * @throws AttachmentError
   */
  detach(attachmentId: string): Promise<void>;
}

export class AttachmentError extends Error {
  override readonly name = "AttachmentError";
  constructor(
    message: string,
    /** Whether no manager has answered, so that the same call may succeed later. */
    readonly isTemporary: boolean,
  ) {
    super(message);
  }
}

/** The time limit of a call. It covers an election, because a manager waits for a leader before it answers. */
const TIMEOUT_MS = 15_000;
const TEMPORARY: readonly number[] = [status.UNAVAILABLE, status.DEADLINE_EXCEEDED, status.CANCELLED];

/**
 * Creates the gRPC client for attaching and detaching containers.
 * @param connect returns a connection to a manager
 * @throws Error when no manager is known
 */
export function attachmentCalls(
  connect: () => { readonly client: Client; readonly release: () => void },
): AttachmentCalls {
  const call = async <Result>(work: (client: Client) => Promise<Result>): Promise<Result> => {
    let connection: ReturnType<typeof connect>;
    try {
      connection = connect();
    } catch (error) {
      throw new AttachmentError((error as Error).message, true);
    }
    try {
      return await work(connection.client);
    } finally {
      connection.release();
    }
  };
  const settings = { timeoutMs: TIMEOUT_MS };
  return {
    async attach(container) {
      const networks = container.networks.map((network) => {
        const { target, addresses } = network;
        return NetworkAttachmentConfig.fromPartial({
          target,
          addresses: [...addresses],
          aliases: [...aliasesOn(container, network)],
        });
      });
      const names = networks.map(({ target }) => target).join(", ");
      const { id: containerId } = container;
      try {
        const { attachmentId } = await call((client) =>
          // Managers of SwarmKit know attachments of one network only.
          networks.length === 1
            ? callUnary(client, ResourceAllocatorService.attachNetwork, { config: networks[0], containerId }, settings)
            : callUnary(client, ContainerNetworksService.attachAll, { networks, containerId }, settings),
        );
        return attachmentId;
      } catch (error) {
        throw toAttachmentError(error, `Could not attach to network ${names}`);
      }
    },
    async detach(attachmentId) {
      try {
        await call((client) => callUnary(client, ResourceAllocatorService.detachNetwork, { attachmentId }, settings));
      } catch (error) {
        if ((error as Partial<ServiceError>).code !== status.NOT_FOUND) {
          throw toAttachmentError(error, `attachment ${attachmentId} cannot be removed`);
        }
      }
    },
  };
}

/** Formats an error as Docker's daemon does, which passes on the text of Go's gRPC library. */
function toAttachmentError(error: unknown, what: string): AttachmentError {
  if (error instanceof AttachmentError) return error;
  const { code = status.UNKNOWN, details, message } = error as ServiceError;
  const name = status[code].toLowerCase().replaceAll(/(?:^|_)(\w)/g, (_, letter: string) => letter.toUpperCase());
  return new AttachmentError(
    `${what}: rpc error: code = ${name} desc = ${details || message}`,
    TEMPORARY.includes(code),
  );
}
