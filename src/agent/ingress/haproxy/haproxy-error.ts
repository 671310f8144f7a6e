/** HAProxy cannot be used, does not answer, or has refused something. The message is one line. */
export class HaproxyError extends Error {
  override readonly name = "HaproxyError";
}
