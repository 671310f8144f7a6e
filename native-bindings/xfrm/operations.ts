/** Changes of associations and policies, as values that can be collected, described and sent, alone or with others. */
import type { MessageWriter } from "../netlink/message-writer.js";
import { type Association, type AssociationId, writeAssociation, writeAssociationId } from "./association.js";
import * as xfrm from "./constants.js";
import { type Policy, type PolicyId, writePolicy, writePolicyId } from "./policy.js";
import type { Mark } from "./structures.js";

export interface XfrmOperation {
  /** Describes the change in words, without a key: `add association 0x7f1366db from 192.0.2.1 to 192.0.2.2`. */
  readonly describe: () => string;
  /** Writes exactly one message. @throws RangeError for text that is not an address */
  readonly write: (writer: MessageWriter) => void;
}

/** Adds an association. The kernel answers EEXIST when there is one with this SPI, destination and protocol. */
export function addAssociation(association: Association): XfrmOperation {
  return operation(
    () => `add association ${describeAssociation(association)}`,
    xfrm.XFRM_MSG_NEWSA,
    (writer) => writeAssociation(writer, association),
  );
}

/** Deletes an association. The kernel answers ESRCH when there is none. */
export function deleteAssociation(id: AssociationId & { readonly mark?: Mark }): XfrmOperation {
  return operation(
    () => `delete association ${describeAssociation(id)}`,
    xfrm.XFRM_MSG_DELSA,
    (writer) => writeAssociationId(writer, id),
  );
}

/** Adds a policy. The kernel answers EEXIST when there is one with this selector, direction and mark. */
export function addPolicy(policy: Policy): XfrmOperation {
  return operation(
    () => `add policy ${describePolicy(policy)}`,
    xfrm.XFRM_MSG_NEWPOLICY,
    (writer) => writePolicy(writer, policy),
  );
}

/** Adds a policy, or replaces the one with the same selector, direction and mark in one step. */
export function replacePolicy(policy: Policy): XfrmOperation {
  return operation(
    () => `set policy ${describePolicy(policy)}`,
    xfrm.XFRM_MSG_UPDPOLICY,
    (writer) => writePolicy(writer, policy),
  );
}

/** Deletes a policy. The kernel answers ENOENT when there is none. */
export function deletePolicy(id: PolicyId): XfrmOperation {
  return operation(
    () => `delete policy ${describePolicy(id)}`,
    xfrm.XFRM_MSG_DELPOLICY,
    (writer) => writePolicyId(writer, id),
  );
}

function describeAssociation({ source, destination, spi }: AssociationId): string {
  return `${formatSpi(spi)} from ${source} to ${destination}`;
}

function describePolicy({ selector }: PolicyId): string {
  const { source, destination, destinationPort } = selector;
  return `from ${source} to ${destination}${destinationPort === 0 ? "" : ` port ${destinationPort}`}`;
}

/** Formats an SPI as ip(8) does. */
export function formatSpi(spi: number): string {
  return `0x${spi.toString(16).padStart(8, "0")}`;
}

function operation(describe: () => string, type: number, write: (writer: MessageWriter) => void): XfrmOperation {
  return {
    describe,
    write(writer) {
      writer.begin(type, 0);
      write(writer);
      writer.end();
    },
  };
}
