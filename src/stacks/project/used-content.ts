/** Cuts a project's merged file down to some services and what they use, as `docker compose config` does. */

type Section = Readonly<Record<string, unknown>>;

const KINDS = ["networks", "volumes", "secrets", "configs"] as const;

/** What is left out may hold passwords, such as the variables of another profile and the content of its configs. */
export function usedContent(content: object, services: readonly string[]): Readonly<Record<string, unknown>> {
  const whole = content as Section;
  const only = (section: unknown, names: readonly unknown[]): Section =>
    Object.fromEntries(Object.entries(section ?? {}).filter(([name]) => names.includes(name)));
  const kept = only(whole.services, services);
  const sections = KINDS.flatMap((kind) => {
    const names = Object.values(kept).flatMap((service) => usedNames(service as Section, kind));
    const section = only(whole[kind], names);
    return Object.keys(section).length > 0 ? [[kind, section] as const] : [];
  });
  const others = Object.entries(whole).filter(([key]) => !KINDS.some((kind) => kind === key));
  return { ...Object.fromEntries(others), services: kept, ...Object.fromEntries(sections) };
}

export function usedNames(service: Section, kind: (typeof KINDS)[number]): readonly string[] {
  const written = service[kind] ?? [];
  const entries: readonly unknown[] = Array.isArray(written) ? written : Object.keys(written);
  const names = entries.map((one) =>
    typeof one === "string" ? one.split(":", 1)[0]! : String((one as Section).source),
  );
  if (kind === "networks") return names.length > 0 || service.network_mode ? names : ["default"];
  const { build } = service;
  return kind === "secrets" && build instanceof Object ? [...names, ...usedNames(build as Section, kind)] : names;
}
