/** Allocates VXLAN network identifiers, which are 24 bits wide. The first 4096 are left to VLAN-like uses. */
import { AllocationError } from "./allocation-error.js";
import { SparseBitmap } from "./sparse-bitmap.js";

/** The range of VXLAN ids that Docker's overlay driver allocates from. An id has 24 bits (RFC 7348). */
export const FIRST_VNI = 4096;
export const LAST_VNI = 2 ** 24 - 1;

export class VxlanIds {
  readonly #taken = new SparseBitmap(LAST_VNI + 1);
  #cursor = FIRST_VNI;

  /**
   * Allocates the next free VXLAN id.
   * @throws AllocationError when none is left
   */
  take(): number {
    const vni = this.#taken.nextAbsent(this.#cursor, LAST_VNI + 1) ?? this.#taken.nextAbsent(FIRST_VNI, LAST_VNI + 1);
    if (vni === undefined) throw new AllocationError("no VXLAN ID is available");
    this.#taken.add(vni);
    this.#cursor = vni + 1;
    return vni;
  }

  /**
   * Reserves a VXLAN id that the user has chosen.
   * @throws AllocationError when it is taken
   */
  claim(vni: number): void {
    if (this.#taken.has(vni)) throw new AllocationError(`VXLAN ID ${vni} is already used by another network`);
    this.#taken.add(vni);
  }

  /**
   * Registers an id that was allocated earlier.
   * @throws AllocationError when it is taken
   */
  restore(vni: number): void {
    this.claim(vni);
    // The search continues behind this id, so that one that was released just before is not allocated again at once.
    if (vni >= FIRST_VNI) this.#cursor = Math.max(this.#cursor, vni + 1);
  }

  release(vni: number): void {
    this.#taken.delete(vni);
  }
}
