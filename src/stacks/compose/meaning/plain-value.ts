/**
 * Compose reads an unquoted number or boolean as such and prints it again, so `012345` reaches a container as `5349`.
 * A database that was created with that password needs the same text here.
 */

const INTEGER = /^([-+]?)(0x[\da-f]+|0o[0-7]+|0b[01]+|0[0-7]*|[1-9]\d*)$/i;
const FRACTION = /^[-+]?(?:\.\d+|\d+(?:\.\d*)?)(?:e[-+]?\d+)?$/i;

/** Returns the text that Compose makes of an unquoted value. */
export function plainValue(written: string): string {
  if (/^(?:True|TRUE|False|FALSE)$/.test(written)) return written.toLowerCase();
  if (!/^[-+.\d]/.test(written) || written === "-0") return written;
  const text = written.replaceAll("_", "");
  const [, sign, digits] = INTEGER.exec(text) ?? [];
  if (digits !== undefined) {
    const whole = BigInt(digits.replace(/^0(?=\d)/, "0o")) * (sign === "-" ? -1n : 1n);
    if (whole >= -(2n ** 63n) && whole < 2n ** 64n) return String(whole);
  }
  const number = Number(text);
  if (!FRACTION.test(text) || !Number.isFinite(number)) return written;
  // Go prints other sizes with an exponent of at least two digits.
  const isShort = number === 0 || (Math.abs(number) >= 1e-4 && Math.abs(number) < 1e6);
  return isShort ? String(number) : number.toExponential().replace(/(?<=e[-+])\d$/, "0$&");
}
