/**
 * Writes the programs by which the kernel selects sockets for sock_diag(7). Each step is a struct inet_diag_bc_op, and
 * says how many bytes to go on if its condition holds, and how many if not. A socket is listed when a step leads
 * exactly to the end.
 */
import { AF_INET } from "./libc.js";

/** INET_DIAG_BC_* of include/uapi/linux/inet_diag.h. The condition of JUMP never holds. */
const JUMP = 1;
const PORT_AT_LEAST = 2;
const PORT_AT_MOST = 3;
const LOCAL_ADDRESS = 7;
const STEP_BYTES = 4;

function step(code: number, yes: number, no: number): number[] {
  return [code, yes, no & 0xff, no >> 8];
}

/** Selects the sockets in 127.0.0.0/8, also those of IPv6. The operand is a struct inet_diag_hostcond for any port. */
export const ON_LOOPBACK = Uint8Array.from(
  [step(LOCAL_ADDRESS, 16, 16 + STEP_BYTES), [AF_INET, 8, 0, 0], [0xff, 0xff, 0xff, 0xff], [127, 0, 0, 0]].flat(),
);

/** Selects the sockets whose ports are in none of up to 3,000 ranges. */
export function outsidePorts(ranges: readonly (readonly [first: number, last: number])[]): Uint8Array {
  const rangeBytes = 5 * STEP_BYTES;
  const steps = ranges.flatMap(([first, last], at) => [
    step(PORT_AT_LEAST, 2 * STEP_BYTES, rangeBytes),
    step(0, 0, first),
    step(PORT_AT_MOST, 2 * STEP_BYTES, 3 * STEP_BYTES),
    step(0, 0, last),
    step(JUMP, STEP_BYTES, (ranges.length - 1 - at) * rangeBytes + 2 * STEP_BYTES),
  ]);
  return Uint8Array.from(steps.flat());
}
