/** Calls sendmsg(2) and recvmsg(2) with one buffer and one control message. */
import koffi from "koffi";

const libc = koffi.load("libc.so.6");
const msghdr = koffi.struct({
  name: "void *",
  nameLength: "unsigned int",
  parts: koffi.pointer(koffi.struct({ base: "void *", length: "size_t" })),
  partCount: "size_t",
  control: "void *",
  controlLength: "size_t",
  flags: "int",
});

/** struct cmsghdr has its length as a size_t, then the level and the type. The data follows it. */
const LEVEL_OFFSET = koffi.sizeof("size_t");
export const CONTROL_HEADER_BYTES = LEVEL_OFFSET + 8;

/** Returns the number of bytes, or -1 with the reason in `koffi.errno()`. */
type MessageCall = (fd: number, data: Buffer, control: Buffer, flags: number, peer?: Buffer) => number;

export const sendmsg = messageCall("sendmsg");
export const recvmsg = messageCall("recvmsg");

function messageCall(name: string): MessageCall {
  const call = libc.func(name, "long", ["int", koffi.pointer(msghdr), "int"]);
  return (fd, data, control, flags, peer) => {
    const header = {
      name: peer ?? null,
      nameLength: peer?.length ?? 0,
      parts: { base: data, length: data.length },
      partCount: 1,
      control,
      controlLength: control.length,
      flags: 0,
    };
    return call(fd, header, flags) as number;
  };
}

/** Returns a control message whose data is zeroes. */
export function controlMessage(level: number, type: number, dataBytes: number): Buffer {
  const control = Buffer.alloc(CONTROL_HEADER_BYTES + dataBytes);
  control.writeUInt32LE(control.length);
  control.writeInt32LE(level, LEVEL_OFFSET);
  control.writeInt32LE(type, LEVEL_OFFSET + 4);
  return control;
}
