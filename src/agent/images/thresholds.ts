/** When a node removes unused images. */
export interface ImageThresholds {
  /** Removal begins when the disk is so full; at 100, never. */
  readonly highPercent: number;
  /** Removal ends when the disk is no fuller than this. */
  readonly lowPercent: number;
}

/** The defaults are those of the kubelet. */
export const DEFAULT_IMAGE_THRESHOLDS: ImageThresholds = { highPercent: 85, lowPercent: 80 };
