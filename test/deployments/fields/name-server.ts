/** A program that answers every DNS query over UDP with one address. Its arguments are where it listens, the port, and that address. */
import { createSocket } from "node:dgram";

const [host, port, address] = process.argv.slice(2) as [string, string, string];
const HEADER_BYTES = 12;
/** The flags of a response without an error, and the counts of one question and one answer. */
const HEADER = [0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0];
/** A pointer to the question's name, the type A, the class IN, no time to live, and the address. */
const ANSWER = [0xc0, HEADER_BYTES, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, ...address.split(".").map(Number)];

const socket = createSocket("udp4", (query, client) => {
  // The name ends with a zero, and its type and class follow.
  const question = query.subarray(HEADER_BYTES, query.indexOf(0, HEADER_BYTES) + 5);
  const response = Buffer.from([...query.subarray(0, 2), ...HEADER, ...question, ...ANSWER]);
  socket.send(response, client.port, client.address);
});
socket.bind(Number(port), host);
