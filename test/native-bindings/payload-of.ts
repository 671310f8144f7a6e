import { parseMessages } from "../../native-bindings/netlink/message-reader.js";
import { MessageWriter } from "../../native-bindings/netlink/message-writer.js";

/** Returns the payload of a netlink message whose body is written by `write`. */
export function payloadOf(write: (writer: MessageWriter) => void): Buffer {
  const writer = new MessageWriter();
  writer.begin(1, 0);
  write(writer);
  writer.end();
  return Buffer.from(parseMessages(writer.bytes())[0]!.payload);
}
