/** Expands the LZW format of Go's compress/lzw as memberlist uses it: literals of 8 bits, and codes of 9 to 12 bits with the lowest bit first. */
import { WireError } from "./record.js";

const CLEAR = 256;
const END = 257;
const FIRST_WIDTH = 9;
const MAX_CODES = 4096;

/** A code stands for bytes that have been written before: these are their offset in the output and their length. */
const starts = new Uint32Array(MAX_CODES);
const lengths = new Uint16Array(MAX_CODES);

/** @throws WireError for damaged input, and for input that expands to more than `maxBytes` */
export function expandLzw(input: Uint8Array, maxBytes: number): Uint8Array {
  let output = new Uint8Array(Math.min(maxBytes, 4 * input.length));
  let size = 0;
  let width = FIRST_WIDTH;
  /** The highest code that is defined. */
  let highest = END;
  for (let bit = 0; bit + width <= 8 * input.length;) {
    const at = bit >> 3;
    const window = input[at]! | ((input[at + 1] ?? 0) << 8) | ((input[at + 2] ?? 0) << 16);
    const code = (window >> (bit & 7)) & ((1 << width) - 1);
    bit += width;
    if (code === END) return output.subarray(0, size);
    if (code === CLEAR) {
      width = FIRST_WIDTH;
      highest = END;
      continue;
    }
    if (code > highest) throw new WireError("invalid LZW code");
    const length = code < CLEAR ? 1 : lengths[code]!;
    if (size + length > maxBytes) throw new WireError(`a compressed message expands to more than ${maxBytes} bytes`);
    if (size + length > output.length) {
      const larger = new Uint8Array(Math.min(maxBytes, 2 * (size + length)));
      larger.set(output);
      output = larger;
    }
    if (code < CLEAR) output[size] = code;
    // Byte by byte, since the last byte of the newest code is the first that is written here.
    else for (let index = 0; index < length; index++) output[size + index] = output[starts[code]! + index]!;
    if (highest + 1 < MAX_CODES) {
      highest++;
      starts[highest] = size;
      lengths[highest] = length + 1;
      if (highest === 1 << width) width++;
    }
    size += length;
  }
  throw new WireError("a compressed message has no end");
}
