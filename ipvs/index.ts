/** Balances the load of services: choose a driver once, then create an instance for each network namespace. */
export {
  chooseLoadBalancer,
  type LoadBalancerChoice,
  type LoadBalancerName,
  type RefusedDriver,
} from "./choose.js";
export { closePending } from "./deferred-close.js";
export { LoadBalancerWriteError, WantedServiceError, type WantedServiceProblems } from "./errors.js";
export {
  ALGORITHMS,
  type Algorithm,
  type ApplyResult,
  type BackendTraffic,
  type Destination,
  type DestinationDrift,
  type LoadBalancer,
  MARK_MAX,
  MARK_MIN,
  type TrafficCounter,
  type TrafficCounts,
  type VirtualService,
} from "./load-balancer.js";
