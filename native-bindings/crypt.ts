/** Calls the host's libxcrypt. A call takes as long as its hash is meant to, so it belongs in a Worker. */
import koffi from "koffi";

/** sizeof(struct crypt_data) */
const DATA_BYTES = 32_768;

let cryptRn: ((phrase: Buffer, setting: string, data: Buffer, size: number) => string | null) | undefined;

/** Hashes a password, which has no zero byte, with the method and salt of a hash. @returns undefined if the library refuses one of them */
export function crypt(password: Uint8Array, hash: string): string | undefined {
  cryptRn ??= load().func("const char *crypt_rn(const void *phrase, const char *setting, void *data, int size)");
  return cryptRn(Buffer.concat([password, Buffer.of(0)]), hash, Buffer.alloc(DATA_BYTES), DATA_BYTES) ?? undefined;
}

function load(): ReturnType<typeof koffi.load> {
  try {
    return koffi.load("libcrypt.so.1");
  } catch {
    // Its name in Fedora and RHEL.
    return koffi.load("libcrypt.so.2");
  }
}
