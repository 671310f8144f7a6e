/** The section that `tsctl doctor` used to print about Docker Engine. */
import type { ContainerCheck, ContainerVerdict } from "../cli/doctor/containers.js";
import type { Section } from "../cli/render/sections.js";

export function containerSections({ checks }: ContainerVerdict): Section {
  const line = ({ found, remedy }: ContainerCheck) => (remedy === "" ? found : `${found}: ${remedy}`);
  const [first, ...others] = checks;
  if (first && others.length === 0) return ["Containers", line(first)];
  return ["Containers", checks.map((one) => [one.name, line(one)] as const)];
}
