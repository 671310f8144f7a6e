/**
 * Node loads this into every thread of a daemon, by NODE_OPTIONS. It appends a line "KIND COUNT" to the file WORK_COUNTS_FILE for what the thread
 * sends to the kernel and the engine, and for the gRPC messages that it exchanges with managers.
 */
const { openSync, writeSync } = require("node:fs");
const http = require("node:http");
const http2 = require("node:http2");
const koffi = require("koffi");

const AF_NETLINK = 16;
const NFNL_MSG_BATCH_BEGIN = 0x10;
const NFNL_SUBSYS_NFTABLES = 10;
const IPCTNL_MSG_CT_GET = 0x101;

const file = openSync(process.env.WORK_COUNTS_FILE, "a");
const count = (kind, number = 1) => writeSync(file, `${kind} ${number}\n`);

function countNetlink(bytes) {
  let messages = 0;
  for (let offset = 0; offset < bytes.length; offset += (bytes.readUInt32LE(offset) + 3) & ~3) messages++;
  count("netlinkMessages", messages);
  const type = bytes.readUInt16LE(4);
  // Routing has a message with the same number.
  if (type === NFNL_MSG_BATCH_BEGIN && bytes.readUInt16BE(18) === NFNL_SUBSYS_NFTABLES) count("transactions");
  if (type === IPCTNL_MSG_CT_GET) count("connectionSearches");
}

const { load } = koffi;
koffi.load = (...names) => {
  const library = load(...names);
  const func = (...declaration) => {
    const call = library.func(...declaration);
    if (!declaration[0].includes(" sendto(")) return call;
    return (fd, data, length, flags, address, addressLength) => {
      if (address[0] === AF_NETLINK) countNetlink(Buffer.from(data.buffer, data.byteOffset, length));
      return call(fd, data, length, flags, address, addressLength);
    };
  };
  return { func };
};

const { request } = http;
http.request = (...parameters) => {
  count("engineCalls");
  return request(...parameters);
};

const { connect } = http2;
http2.connect = (...parameters) => {
  const session = connect(...parameters);
  const open = session.request.bind(session);
  session.request = (...headers) => {
    const stream = open(...headers);
    for (const method of ["write", "push"]) {
      const original = stream[method].bind(stream);
      stream[method] = (chunk, ...rest) => {
        if (chunk) count("rpcMessages");
        return original(chunk, ...rest);
      };
    }
    return stream;
  };
  return session;
};
