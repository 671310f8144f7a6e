/** The fixed phrases of stored sentences. Their readers look for them, so their writers take the words from here. */
export const PHRASE = {
  outOfMemory: "out of memory",
  volumeMissing: "is missing on this node",
  rivalContainer: "and a second server would corrupt the data",
  pullFailed: "cannot be pulled",
  pullDenied: "registry access denied",
  checkImageName: "check the image name",
  pullNever: "the pull policy is never",
  pushAgain: "push the image again",
  engineHangs: "has not responded",
  clonedNode: "has the identity of this node",
  moveCanceled: "the move was canceled",
} as const;

export function says(sentence: string | undefined, phrase: keyof typeof PHRASE): boolean {
  return sentence?.includes(PHRASE[phrase]) ?? false;
}

/** Reads what a Docker Engine has warned of. Another command line of the kernel brings a controller, but no swappiness in version 2 of cgroups. */
export function readEngineWarning(warning: string): {
  readonly isDiscarded: boolean;
  readonly lacksController: boolean;
} {
  return {
    isDiscarded: warning.includes("discarded"),
    lacksController: /(?:memory|memory soft|PIDs) limit capabilities/.test(warning),
  };
}
