/**
 * Checks that a history is linearizable: that its operations can be ordered, each between its call and its response, so that a sequential
 * object gives the same responses (Herlihy and Wing, Linearizability, 1990). The search is Wing and Gong's, with Lowe's cache of visited
 * configurations. A configuration (`Place`) is the set of linearized operations and the state (Lowe, Testing for linearizability, 2017).
 *
 * An operation with an unknown outcome may take effect at any time after its call, or never. It is tried only when the others lead to a dead end.
 * Two rules prune the search. An operation that changes nothing and matches the current state is linearized at once. An operation with an
 * unknown outcome is linearized only if it makes a difference to the operation right after it.
 *
 *     const verdict = checkLinearizable(registerModel, readHistory(text));
 *     if (!verdict.ok) console.log(verdict.text);
 */
import type { Operation } from "./history.js";
import type { Model } from "./model.js";

export type Verdict<Input, Output> = Linearizable | NotLinearizable<Input, Output>;

export interface Linearizable {
  readonly ok: true;
  readonly operations: number;
  readonly keys: number;
  /** The number of configurations that the search visited. */
  readonly places: number;
}

export interface NotLinearizable<Input, Output> {
  readonly ok: false;
  /** "undecided": the search was given up after {@link CheckLimits.maxPlaces}. */
  readonly kind: "violation" | "undecided";
  readonly key: string;
  /** The operation with the earliest response that no order explains. Undefined when undecided. */
  readonly offender: Operation<Input, Output> | undefined;
  /** The operations concurrent with the offender, including itself. */
  readonly window: readonly Operation<Input, Output>[];
  /** One of the orders that explain all answers before the offender's. */
  readonly before: readonly Operation<Input, Output>[];
  /** The verdict as readable lines. */
  readonly text: string;
}

export interface CheckLimits {
  /** The maximum number of configurations to visit per key. */
  readonly maxPlaces: number;
}

const LIMITS: CheckLimits = { maxPlaces: 1_000_000 };
/** How many operations before the offender are printed. */
const PRINTED_BEFORE = 8;

/** Checks each key of the history separately. @returns the verdict of the first key that fails, if any does */
export function checkLinearizable<State, Input, Output>(
  model: Model<State, Input, Output>,
  history: readonly Operation<Input, Output>[],
  limits: CheckLimits = LIMITS,
): Verdict<Input, Output> {
  const byKey = new Map<string, Operation<Input, Output>[]>();
  for (const operation of history) {
    if (operation.answeredAt === undefined && model.changesNothing(operation.input, undefined)) continue;
    const list = byKey.get(operation.key);
    if (list) list.push(operation);
    else byKey.set(operation.key, [operation]);
  }
  let places = 0;
  for (const [key, operations] of byKey) {
    const search = new Search(model, operations, limits.maxPlaces);
    const outcome = search.run();
    places += search.places;
    if (outcome !== "linearizable") return refusal(model, key, outcome, search);
  }
  return { ok: true, operations: history.length, keys: byKey.size, places };
}

/** A configuration on the search path, with the operation linearized last and the candidates for the next one. */
interface Place<State> {
  readonly state: State;
  /** The operation that led here; -1 at the beginning. */
  readonly operation: number;
  /** If an operation with an unknown outcome led here, the state before it. Used to check that the next operation depends on it. */
  readonly without: State | undefined;
  /** The answered operations that are linearized although one with an earlier response is not yet, in ascending order. */
  readonly ahead: readonly number[];
  /** The linearized operations with an unknown outcome, in ascending order. */
  readonly taken: readonly number[];
  readonly next: readonly number[];
  tried: number;
}

class Search<State, Input, Output> {
  readonly operations: readonly Operation<Input, Output>[];
  places = 0;
  /** The operation whose response blocked the search at its farthest point. `way` is the order that led there. */
  stuckAt = -1;
  stuckState: State;
  way: readonly number[] = [];

  readonly #model: Model<State, Input, Output>;
  readonly #maxPlaces: number;
  /** A linked list of calls and responses in time order, without those of linearized operations. A call is operation*2, its response operation*2+1. */
  readonly #next: Int32Array;
  readonly #previous: Int32Array;
  /** The position of each operation's response in time order. */
  readonly #answerRank: Int32Array;
  readonly #head: number;
  #open = 0;
  #farthest = -1;

  constructor(model: Model<State, Input, Output>, operations: readonly Operation<Input, Output>[], maxPlaces: number) {
    this.#model = model;
    this.#maxPlaces = maxPlaces;
    this.stuckState = model.initial;
    this.operations = [...operations].sort((a, b) => a.calledAt - b.calledAt);
    const events: number[] = [];
    for (const [index, operation] of this.operations.entries()) {
      events.push(index * 2);
      if (operation.answeredAt !== undefined) {
        events.push(index * 2 + 1);
        this.#open++;
      }
    }
    const timeOf = (event: number) => {
      const operation = this.operations[event >> 1]!;
      return event & 1 ? operation.answeredAt! : operation.calledAt;
    };
    // At equal times calls sort first, because operations whose intervals touch may have been concurrent.
    events.sort((a, b) => timeOf(a) - timeOf(b) || (a & 1) - (b & 1) || a - b);
    this.#head = this.operations.length * 2;
    this.#next = new Int32Array(this.#head + 1).fill(-1);
    this.#previous = new Int32Array(this.#head + 1).fill(-1);
    this.#answerRank = new Int32Array(this.operations.length).fill(-1);
    let last = this.#head;
    for (const [rank, event] of events.entries()) {
      this.#next[last] = event;
      this.#previous[event] = last;
      if (event & 1) this.#answerRank[event >> 1] = rank;
      last = event;
    }
  }

  run(): "linearizable" | "violation" | "undecided" {
    if (this.#open === 0) return "linearizable";
    const been = new Set<string>();
    const way: Place<State>[] = [this.#arrive(this.#model.initial, -1, undefined, [], [], [])];
    while (way.length > 0) {
      const place = way[way.length - 1]!;
      if (place.tried === place.next.length) {
        way.pop();
        if (place.operation !== -1) this.#putBack(place.operation);
        continue;
      }
      const operation = place.next[place.tried++]!;
      const state = this.#do(place.state, operation);
      if (state === undefined || this.#isNeedless(place, operation, state)) continue;
      this.#takeOut(operation);
      if (this.#open === 0) return "linearizable";
      const isKnown = this.#answerRank[operation] !== -1;
      const barrier = this.#answerRank[this.#firstAnswer()]!;
      const ahead = (isKnown ? withOne(place.ahead, operation) : place.ahead).filter(
        (one) => this.#answerRank[one]! > barrier,
      );
      const taken = isKnown ? place.taken : withOne(place.taken, operation);
      const name = `${barrier}|${ahead.join()}|${taken.join()}|${this.#model.fingerprint(state)}`;
      // After an operation with an unknown outcome only some successors are tried, so such a visit is cached under a key of its own.
      const seenAs = isKnown ? name : `${name}|${this.#model.fingerprint(place.state)}`;
      if (been.has(name) || been.has(seenAs)) {
        this.#putBack(operation);
        continue;
      }
      been.add(seenAs);
      if (been.size > this.#maxPlaces) return "undecided";
      way.push(this.#arrive(state, operation, isKnown ? undefined : place.state, ahead, taken, way));
    }
    return "violation";
  }

  #arrive(
    state: State,
    operation: number,
    without: State | undefined,
    ahead: readonly number[],
    taken: readonly number[],
    way: readonly Place<State>[],
  ): Place<State> {
    this.places++;
    const known: number[] = [];
    const unknown: number[] = [];
    let event = this.#next[this.#head]!;
    for (; event !== -1 && (event & 1) === 0; event = this.#next[event]!) {
      const candidate = event >> 1;
      (this.#answerRank[candidate] === -1 ? unknown : known).push(candidate);
    }
    const stuck = event >> 1;
    if (this.#answerRank[stuck]! > this.#farthest) {
      this.#farthest = this.#answerRank[stuck]!;
      this.stuckAt = stuck;
      this.stuckState = state;
      this.way = [...way.slice(1).map((one) => one.operation), ...(operation === -1 ? [] : [operation])];
    }
    const now = this.#model.fingerprint(state);
    const free = known.find((candidate) => {
      const { input, output } = this.operations[candidate]!;
      if (!this.#model.changesNothing(input, output)) return false;
      const then = this.#do(state, candidate);
      return then !== undefined && this.#model.fingerprint(then) === now;
    });
    // The operation with the earliest response is the likeliest to come first.
    known.sort((a, b) => this.#answerRank[a]! - this.#answerRank[b]!);
    const next = free !== undefined && without === undefined ? [free] : [...known, ...unknown];
    return { state, operation, without, ahead, taken, next, tried: 0 };
  }

  /** Whether the unknown operation that led to this place makes no difference to the one after it. */
  #isNeedless(place: Place<State>, operation: number, state: State): boolean {
    if (place.without === undefined) return false;
    const same = this.#do(place.without, operation);
    return same !== undefined && this.#model.fingerprint(same) === this.#model.fingerprint(state);
  }

  #do(state: State, index: number): State | undefined {
    const { input, output } = this.operations[index]!;
    return this.#answerRank[index] === -1
      ? this.#model.effect(state, input)
      : this.#model.step(state, input, output as Output);
  }

  /** The operation whose answer is the earliest that is not explained. */
  #firstAnswer(): number {
    let event = this.#next[this.#head]!;
    while ((event & 1) === 0) event = this.#next[event]!;
    return event >> 1;
  }

  #takeOut(operation: number): void {
    this.#unlink(operation * 2);
    if (this.#answerRank[operation] === -1) return;
    this.#unlink(operation * 2 + 1);
    this.#open--;
  }

  /** Undoes {@link #takeOut}. Calls must come in reverse order, so that the saved list neighbours are still valid. */
  #putBack(operation: number): void {
    if (this.#answerRank[operation] !== -1) {
      this.#link(operation * 2 + 1);
      this.#open++;
    }
    this.#link(operation * 2);
  }

  #unlink(event: number): void {
    const previous = this.#previous[event]!;
    const next = this.#next[event]!;
    this.#next[previous] = next;
    if (next !== -1) this.#previous[next] = previous;
  }

  #link(event: number): void {
    this.#next[this.#previous[event]!] = event;
    const next = this.#next[event]!;
    if (next !== -1) this.#previous[next] = event;
  }
}

function withOne(sorted: readonly number[], value: number): readonly number[] {
  return [...sorted, value].sort((a, b) => a - b);
}

function refusal<State, Input, Output>(
  model: Model<State, Input, Output>,
  key: string,
  kind: "violation" | "undecided",
  search: Search<State, Input, Output>,
): NotLinearizable<Input, Output> {
  const { operations, stuckAt } = search;
  const line = (operation: Operation<Input, Output>) =>
    `  ${operation.calledAt} – ${operation.answeredAt ?? "?"}  ${operation.client}  ${model.describe(operation.input, operation.output)}`;
  const before = search.way.map((index) => operations[index]!);
  if (kind === "undecided") {
    const text = `key ${key}: ${operations.length} operations, and no order found in ${search.places} places: given up`;
    return { ok: false, kind, key, offender: undefined, window: [], before, text };
  }
  const offender = operations[stuckAt]!;
  const done = new Set(before);
  const window = operations.filter(
    (one) =>
      one === offender ||
      (one.calledAt <= offender.answeredAt! && (one.answeredAt ?? Number.POSITIVE_INFINITY) >= offender.calledAt),
  );
  const text = [
    `key ${key}: no order of the operations explains the answer of`,
    line(offender),
    `One order of what was answered before it${before.length > PRINTED_BEFORE ? ` (the last ${PRINTED_BEFORE} of ${before.length})` : ""}:`,
    ...before.slice(-PRINTED_BEFORE).map(line),
    `  leads to: ${model.describeState(search.stuckState)}`,
    "What ran at the same time, or may have, and is not in it:",
    ...window.filter((one) => one !== offender && !done.has(one)).map(line),
  ].join("\n");
  return { ok: false, kind, key, offender, window, before, text };
}
