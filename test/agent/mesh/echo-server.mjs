// Answers with its name and the client's address: HTTP on TCP, plain datagrams on UDP. It returns the body of /echo, and datagrams that begin with "echo".
// usage: echo-server.mjs NAME PORT [ADDRESS [only]] — with "only", it leaves IPv4 to another server
import { createSocket } from "node:dgram";
import { createServer } from "node:http";

const [name, port, address = "0.0.0.0", only] = process.argv.slice(2);
const ipv6Only = only !== undefined;
const tcp = createServer((request, response) => {
  response.setHeader("connection", "close");
  if (request.url === "/echo") request.pipe(response);
  else response.end(`${name} ${request.socket.remoteAddress}\n`);
});
const udp = createSocket({ type: address.includes(":") ? "udp6" : "udp4", ipv6Only });
udp.on("message", (message, from) => {
  udp.send(String(message).startsWith("echo") ? message : `${name} ${from.address}`, from.port, from.address);
});
tcp.listen({ port: Number(port), host: address, ipv6Only }, () =>
  udp.bind(Number(port), address, () => console.log("serving")),
);
