/** The sequential model of an object, which the checker compares histories with. */
export interface Model<State, Input, Output> {
  readonly initial: State;
  /** Whether the operation leaves the state unchanged, because it is a read or was refused. `output` is undefined if the outcome is unknown. */
  changesNothing(input: Input, output: Output | undefined): boolean;
  /**
   * @returns the state after an operation with this answer; undefined when an object in `state` does not give it
   */
  step(state: State, input: Input, output: Output): State | undefined;
  /** @returns the state when an operation whose answer nobody saw takes effect here; undefined when it would change nothing */
  effect(state: State, input: Input): State | undefined;
  /** Returns a string that is equal for two states exactly when the states are equal. */
  fingerprint(state: State): string;
  describe(input: Input, output: Output | undefined): string;
  describeState(state: State): string;
}
