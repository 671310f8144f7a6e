/** The probabilities of events in a simulated world, per step. */
export interface EventRates {
  /** The probability that a running task fails. */
  readonly failure: number;
  /** The probability that a node is partitioned, loses power, comes back, is drained or is removed. */
  readonly node: number;
  /** The probability that a user creates, updates or removes a service. */
  readonly service: number;
  /** The probability of a leader change. */
  readonly leader: number;
}

export const CALM: EventRates = { failure: 0, node: 0, service: 0, leader: 0 };
