/** The compliance suite of the load-balancer interface, for any driver. */
import type { kernelTest as KernelTest } from "../../kernel/kernel-test.js";
import { algorithmTests } from "./algorithms.js";
import { counterTests } from "./counters.js";
import type { Declare, DriverUnderTest } from "./driver.js";
import { failoverTests } from "./failover.js";
import { familyTests } from "./families.js";
import { FAMILY_FIXTURES } from "./family-fixture.js";
import { publishedTests } from "./published.js";
import { stateTests } from "./state.js";
import { trafficTests } from "./traffic.js";

/** Declares the suite for a driver. @param kernelTest must be imported by the test file itself, since the test bed selects files by that import */
export function complianceSuite(kernelTest: typeof KernelTest, driver: DriverUnderTest): void {
  // The tests run serially: each has its own namespaces, but they share the machine's two cores.
  for (const cast of Object.values(FAMILY_FIXTURES)) {
    const declare: Declare = (title, run) =>
      kernelTest.serial(
        `${driver.name}: ${cast.title}${title}`,
        { needs: driver.needs[cast.family], long: driver.isLong || cast.family === "ip6" },
        run,
      );
    trafficTests(declare, driver, cast);
    failoverTests(declare, driver, cast);
    algorithmTests(declare, driver, cast);
    publishedTests(declare, driver, cast);
    counterTests(declare, driver, cast);
    stateTests(declare, driver, cast);
  }
  familyTests((title, run) => {
    kernelTest.serial(
      `${driver.name}: both families: ${title}`,
      { needs: driver.needs.ip6, long: driver.isLong ?? false },
      run,
    );
  }, driver);
}
