/** Returns a proxy for `sound` with the members in `changed` overridden. */
export function instead<T extends object>(sound: T, changed: Partial<T>): T {
  return new Proxy(sound, {
    get(target, name) {
      if (name in changed) return changed[name as keyof T];
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}
