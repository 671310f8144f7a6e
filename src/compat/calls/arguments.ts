/**
 * The files of this directory adapt functions and classes that have kept their names. The built module that declares one imports its adapter and
 * calls it while it loads, so an adapter must be a function declaration, and may use its own imports only once the adapted export is called.
 */

type Callable = ((...args: never[]) => unknown) | (new (...args: never[]) => unknown);
type ArgumentsOf<T> = T extends (...args: infer A) => unknown
  ? A
  : T extends new (
        ...args: infer A
      ) => unknown
    ? A
    : never;

/** Returns the same function or class, except that its arguments pass through `convert`, which must leave today's unchanged. */
export function withArguments<T extends Callable, Released extends unknown[] = ArgumentsOf<T>>(
  current: T,
  convert: (...args: Released) => Readonly<ArgumentsOf<T>>,
): T {
  return new Proxy(current, {
    apply: (target, self, args) => Reflect.apply(target, self, convert(...(args as Released))),
    construct: (target, args, subclass) => Reflect.construct(target, convert(...(args as Released)), subclass),
  });
}

/** Returns a view of an object that has the defaults for the members that it lacks. Unlike a copy, it keeps methods and later changes. */
export function withDefaults<T extends object>(object: T, defaults: Partial<T>): T {
  if (Object.keys(defaults).every((key) => key in object)) return object;
  return new Proxy(Object.create(null) as T, {
    has: (_, key) => key in object || key in defaults,
    ownKeys: () => [...new Set([...Object.keys(defaults), ...Object.keys(object)])],
    getOwnPropertyDescriptor: () => ({ configurable: true, enumerable: true }),
    get(_, key) {
      const value: unknown = Reflect.get(key in object ? object : defaults, key);
      return typeof value === "function" ? value.bind(object) : value;
    },
  });
}
